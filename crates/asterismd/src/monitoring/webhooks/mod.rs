//! Posts the events of alarms to webhooks (ADR 54). Each webhook has a task, and nothing waits for it.
//!
//! The leader posts what the state lists, and then records that. Any controller posts its own lack of a
//! quorum.

mod message;
mod own_alarm;
mod post;

use std::{collections::BTreeMap, time::Duration};

use asterism_api::{convert, v1};
use asterism_model::{
    Backoff, Name, Operation, SecretOwner,
    alarms::{Delivery, Receiver, Webhook},
};
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep},
};
use tracing::{debug, warn};

pub use post::Url;

use crate::{
    base::consensus::Consensus,
    keys::{credentials::CredentialState, secrets::Keyring},
    leader::LeaderWatch,
    monitoring::status::isolation::Isolation,
};
use message::{MAX_EVENTS, Message, Size};
use own_alarm::OwnAlarm;
use post::Undelivered;

/// The shortest time between two messages. Chat services accept about one in a second.
const PACE: Duration = Duration::from_secs(1);
const RETRY: Backoff = Backoff { first: PACE, longest: Duration::from_secs(60) };
/// So many failures in a row raise an alarm.
const FAILING: u32 = 3;
/// A receiver that asks for such a pause raises the alarm at once. Shorter pauses are the usual rate limits.
const LONG_PAUSE: Duration = Duration::from_secs(10);
/// A connection that takes this long has lost its first packet, which TCP repeats after a second.
const LATE_CONNECTION: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct Courier {
    pub consensus: Consensus,
    pub credentials: watch::Receiver<CredentialState>,
    pub view: LeaderWatch,
    pub isolation: watch::Receiver<Isolation>,
}

impl Courier {
    /// A new URL gets a new task, which does not wait for the old one's retry.
    pub async fn run(self) {
        let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<Name, (Receiver, AbortHandle)>::new());
        loop {
            sleep(PACE).await;
            while tasks.try_join_next().is_some() {}
            let state = self.consensus.state();
            running.retain(|name, (receiver, task)| {
                let is_wanted = state.webhooks().get(name).is_some_and(|it| it.receiver == *receiver);
                if !is_wanted {
                    task.abort();
                }
                is_wanted && !task.is_finished()
            });
            for (name, webhook) in state.webhooks() {
                let start = || (webhook.receiver.clone(), tasks.spawn(self.clone().serve(name.clone())));
                running.entry(name.clone()).or_insert_with(start);
            }
        }
    }

    pub async fn test(&self, receiver: &Receiver) -> Result<(), String> {
        let text = format!("test from controller {}", self.consensus.node.0);
        let event = v1::Event {
            at_ms: self.consensus.clock.wall().0,
            kind: "test".into(),
            text,
            ..Default::default()
        };
        self.post(receiver, &self.message(&[event], 0, Size::Events(1))).await.map_err(|it| it.why)
    }

    pub fn keys(&self) -> Result<Keyring, String> {
        let keys = self.credentials.borrow().credentials.keys.clone();
        keys.ok_or_else(|| {
            "a webhook's URL needs the cluster key: set `[secrets] key` on every controller".into()
        })
    }

    pub fn url(&self, receiver: &Receiver) -> Result<Url, String> {
        let url = self.keys()?.open(SecretOwner::Webhook, &receiver.secret);
        Url::parse(&url.map_err(|error| format!("its URL can't be decrypted: {error}"))?)
    }

    async fn serve(self, name: Name) {
        let (mut own, mut accepted, mut failures) = (OwnAlarm::new(self.consensus.node), None, 0_u32);
        loop {
            let Some(webhook) = self.consensus.state().webhooks().get(&name).cloned() else { return };
            self.follow(&mut own);
            let result = if own.unsent.is_empty() {
                self.deliver(&name, &webhook, &mut accepted).await
            } else {
                self.deliver_own(&webhook.receiver, &mut own, failures > 0).await
            };
            failures = if result.is_ok() { 0 } else { failures.saturating_add(1) };
            let Err(Undelivered { why, retry_after, .. }) = result else {
                sleep(RETRY.pause(0, 0)).await;
                continue;
            };
            if failures == 1 {
                warn!(webhook = %name, error = why, "a webhook fails; retrying");
            }
            let is_news = match &webhook.error {
                shown if retry_after >= LONG_PAUSE => shown.as_ref() != Some(&why),
                shown => shown.is_none() && failures >= FAILING,
            };
            if let Some(epoch) = self.epoch().filter(|_| is_news) {
                let (webhook, through) = (name.clone(), webhook.delivered + 1);
                self.record(Delivery { epoch, webhook, through, missed: 0, error: Some(why) }).await;
            }
            sleep(RETRY.pause(failures, 0).max(retry_after)).await;
        }
    }

    fn follow(&self, own: &mut OwnAlarm) {
        let Consensus { node, clock, replica, .. } = &self.consensus;
        if replica.removed_by().is_some() {
            own.end(clock.wall(), clock);
        } else if self.consensus.status().member(*node).is_some() {
            own.follow(*self.isolation.borrow(), self.consensus.status().hung_disks(), clock);
        }
    }

    /// A receiver that can be reached again is a sign that this controller's own link has returned. The other
    /// controllers then get time to answer too, before anybody is paged.
    async fn deliver_own(
        &self,
        receiver: &Receiver,
        own: &mut OwnAlarm,
        has_failed: bool,
    ) -> Result<(), Undelivered> {
        if own.is_untold() {
            let start = Instant::now();
            self.url(receiver)?.reach().await?;
            if has_failed || start.elapsed() >= LATE_CONNECTION {
                sleep(own_alarm::AFTER).await;
            }
            self.follow(own);
        }
        if own.unsent.is_empty() {
            return Ok(());
        }
        let result = self.send(receiver, &own.unsent, 0).await;
        own.record(result)
    }

    /// `accepted` is the last message that the receiver took. It is not posted again while the log fails.
    async fn deliver(
        &self,
        name: &Name,
        webhook: &Webhook,
        accepted: &mut Option<Delivery>,
    ) -> Result<(), Undelivered> {
        let Some(epoch) = self.epoch() else { return Ok(()) };
        if accepted.as_ref().is_none_or(|it| it.through <= webhook.delivered) {
            let state = self.consensus.state();
            let events = Vec::from_iter(
                state.alarms().pending_for(webhook).take(MAX_EVENTS).map(|it| convert::observation(it)),
            );
            if events.is_empty() {
                return Ok(());
            }
            let through = events[self.send(&webhook.receiver, &events, webhook.missed).await? - 1].sequence;
            *accepted =
                Some(Delivery { epoch, webhook: name.clone(), through, missed: webhook.missed, error: None });
        }
        if let Some(delivery) = accepted.clone() {
            self.record(Delivery { epoch, ..delivery }).await;
        }
        Ok(())
    }

    async fn record(&self, delivery: Delivery) {
        if let Err(error) = self.consensus.propose(Operation::RecordDelivery(delivery)).await {
            debug!(%error, "delivery not recorded yet");
        }
    }

    /// `None` unless this controller leads a majority.
    fn epoch(&self) -> Option<u64> {
        self.isolation.borrow().until?;
        Some(self.view.borrow().leading.as_ref()?.epoch)
    }

    /// Posts the first of these events. Returns how many of them are done, at least one.
    async fn send(
        &self,
        receiver: &Receiver,
        events: &[v1::Event],
        missed: u64,
    ) -> Result<usize, Undelivered> {
        let mut message = self.message(events, missed, Size::Events(MAX_EVENTS));
        while let Err(error) = self.post(receiver, &message).await {
            let Some(size) = message.smaller().filter(|_| error.is_refused) else { return Err(error) };
            message = self.message(events, missed, size);
            sleep(PACE).await;
        }
        if !message.events.is_empty() {
            return Ok(message.events.len());
        }
        // The receiver may have been repaired just before the notice, so the event gets a last try.
        sleep(PACE).await;
        match self.post(receiver, &self.message(events, 0, Size::Events(1))).await {
            Err(error) if !error.is_refused => Err(error),
            Ok(()) | Err(_) => Ok(1),
        }
    }

    fn message(&self, events: &[v1::Event], missed: u64, size: Size) -> Message {
        let cluster = self.consensus.state().cluster().map(|it| it.name.to_string()).unwrap_or_default();
        Message::new(cluster, self.consensus.node.0, events, missed, size)
    }

    async fn post(&self, receiver: &Receiver, message: &Message) -> Result<(), Undelivered> {
        let (kind, body) = if receiver.is_text {
            ("text/plain; charset=utf-8", message.text())
        } else {
            ("application/json", message.json())
        };
        self.url(receiver)?.post(kind, body, self.consensus.clock.wall()).await
    }
}
