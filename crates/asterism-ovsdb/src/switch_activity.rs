//! Notices a switch that shows no sign of life, although its database answers (ADR 63).
//!
//! The database keeps the last BFD states of a switch that has died. A switch that runs stores the counters
//! of its interfaces every 5 s, and BFD keeps those of tunnels growing. So the session reads a few counters
//! at intervals, and reports when none has changed. That is no fault yet: the switch may only be idle.

use std::{sync::Arc, time::Duration};

use serde_json::{Value, json};
use tokio::{
    sync::Notify,
    time::{Instant, sleep_until},
};

use crate::{
    replica::Replica,
    rpc::{PendingReply, RpcSession},
    schema::{DATABASE, Table},
    traffic::select_counters,
};

/// Twice the interval at which a switch stores its counters, so that a busy switch may be late.
const READ_EACH: Duration = Duration::from_secs(10);
/// One tunnel would do. Without tunnels, more interfaces make it likelier that one of them has traffic.
const INTERFACES: usize = 3;

/// The reading of counters in one session.
pub(crate) struct ActivityCheck {
    /// Notified after each reading that equals the one before.
    quiet: Arc<Notify>,
    request: Option<PendingReply>,
    last_answer: Option<Value>,
    next: Instant,
}

impl ActivityCheck {
    pub fn new(quiet: Arc<Notify>) -> Self {
        Self { quiet, request: None, last_answer: None, next: Instant::now() }
    }

    /// Judges the last answer, and waits until the next request is due. Cancel safe.
    pub async fn due(&mut self) {
        if let Some(pending) = &mut self.request {
            let answer = pending.wait().await.ok().and_then(|reply| reply.result.ok()).unwrap_or_default();
            if self.last_answer.as_ref() == Some(&answer) {
                self.quiet.notify_one();
            }
            (self.request, self.last_answer) = (None, Some(answer));
        }
        sleep_until(self.next).await;
    }

    pub fn request(&mut self, session: &RpcSession, replica: &Replica) {
        let interfaces = || replica.rows(Table::Interface);
        let with_bfd = interfaces().filter(|(_, row)| row.get("bfd_status", "state") == Some("up"));
        let selects = with_bfd.chain(interfaces()).take(INTERFACES).map(|(uuid, _)| select_counters(uuid));
        if interfaces().next().is_some() {
            self.request =
                session.send("transact", [json!(DATABASE)].into_iter().chain(selects).collect()).ok();
        }
        self.next = Instant::now() + READ_EACH;
    }
}
