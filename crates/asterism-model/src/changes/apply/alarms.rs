//! Records alarms and their delivery, and changes silences and webhooks.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use super::ApplyResult;
use crate::state::{
    NetworkState, Timestamp,
    records::{
        alarms::{AlarmReport, Alarms, Delivery, Silence, SilenceChange, Webhook, WebhookChange},
        event::{EventKind, MAX_EVENTS},
        history::{MAX_OBSERVATION_BYTES, Recorded},
    },
    requests::{command::Effect, refusal::Refusal},
};

/// The most webhooks. The leader posts each event to each webhook, and records each delivery in the log.
const MAX_WEBHOOKS: usize = 8;
/// The most silences. Each keeps a copy of its alarm in the state, so a higher limit would allow larger
/// snapshots.
const MAX_SILENCES: usize = 200;
/// The shares of a full list of events, as the field that groups the events and a divisor. One alarm may keep
/// a twentieth of the events, and one kind of alarm a half. The first entry that is exceeded decides.
const EVENT_SHARES: [(&str, usize); 2] = [("id", 20), ("alarm", 2)];

impl NetworkState {
    pub(super) fn record_alarms(&mut self, report: &AlarmReport) -> ApplyResult {
        self.require_epoch(report.epoch)?;
        if self.alarms.reports.checked_add(1) != Some(report.number) {
            return Ok(Effect::Done);
        }
        let has_ids = self.stores_alarm_ids();
        if has_ids && !report.has_ids {
            // The level has risen since the leader wrote the report.
            return self.record_alarms(&self.converted_report(report.clone()));
        }
        let Alarms { reports, open, quorum_returned, events, silences, absences } = &mut *self.alarms;
        *reports = report.number;
        *quorum_returned = report.quorum_returned.unwrap_or(*quorum_returned);
        silences.retain(|id, silence| report.ended_silences.get(id) != Some(&silence.until));
        if let Some(changed) = &report.absences {
            absences.clone_from(changed);
        }
        for (id, alarm) in &report.open {
            match alarm {
                Some(alarm) => open.insert(id.clone(), Arc::new(alarm.clone())),
                None => open.remove(id),
            };
            if let Some(silence) = silences.get_mut(id).filter(|_| has_ids) {
                silence.repaired_at = alarm.is_none().then_some(self.clock);
            }
        }
        for observation in report.events.iter().cloned() {
            self.last_event = self.last_event.saturating_add(1);
            events.push_back(Arc::new(Recorded { sequence: self.last_event, at: self.clock, observation }));
        }
        let mut bytes: usize = events.iter().map(|it| it.observation.bytes()).sum();
        while events.len() > MAX_EVENTS || bytes > MAX_OBSERVATION_BYTES {
            let Some(discarded) = events.remove(next_to_discard(events)) else { break };
            bytes -= discarded.observation.bytes();
            for webhook in self.webhooks.values_mut().filter(|it| it.awaits(&discarded)) {
                webhook.missed = webhook.missed.saturating_add(1);
            }
        }
        Ok(Effect::Done)
    }

    /// Starts, renews or ends a silence. An alarm that has just ended gets no silence. An ended silence is
    /// only marked here: the leader removes it, and then reports its alarm again.
    pub(super) fn silence_alarm(&mut self, change: &SilenceChange) -> ApplyResult {
        let SilenceChange { alarm, until, reason } = change.clone();
        let key = self.stored_key(&alarm);
        let Alarms { open, silences, .. } = &mut *self.alarms;
        if let Some((until, accepted)) = until.zip(open.get(&key).cloned()) {
            if !silences.contains_key(&key) && silences.len() >= MAX_SILENCES {
                return Err(Refusal::TooMany { what: "silences".into(), limit: MAX_SILENCES });
            }
            silences.insert(key, Silence { until, reason: reason.clone(), accepted, repaired_at: None });
            self.record_event(EventKind::AlarmSilenced { id: alarm, until, reason });
        } else if let Some(silence) = silences.get_mut(&key).filter(|_| until.is_none()) {
            silence.until = Timestamp(0);
            self.record_event(EventKind::AlarmUnsilenced { id: alarm });
        }
        Ok(Effect::Done)
    }

    /// Adds, changes or removes a webhook. A new webhook gets only later events. A webhook with a new URL
    /// keeps its queue.
    pub(super) fn change_webhook(&mut self, WebhookChange { name, receiver }: &WebhookChange) -> ApplyResult {
        let known = self.webhooks.get(name);
        if known.map(|it| &it.receiver) == receiver.as_ref() {
            return Ok(Effect::Done);
        }
        if known.is_none() && self.webhooks.len() >= MAX_WEBHOOKS {
            return Err(Refusal::TooMany { what: "webhooks".into(), limit: MAX_WEBHOOKS });
        }
        let (mut delivered, missed) = known.map_or((self.last_event, 0), |it| (it.delivered, it.missed));
        // A webhook that starts to accept warnings must not get the old warnings that it has skipped.
        if let Some(known) = known.filter(|it| it.receiver.is_critical_only) {
            let first = self.alarms.pending_for(known).next();
            delivered = first.map_or(self.last_event, |event| event.sequence.saturating_sub(1));
        }
        if let Some(receiver) = receiver.clone() {
            self.webhooks.insert(name.clone(), Webhook { receiver, delivered, missed, error: None });
            self.record_event(EventKind::WebhookSet { webhook: name.clone() });
        } else {
            self.webhooks.remove(name);
            self.record_event(EventKind::WebhookRemoved { webhook: name.clone() });
        }
        Ok(Effect::Done)
    }

    pub(super) fn record_delivery(&mut self, delivery: &Delivery) -> ApplyResult {
        self.require_epoch(delivery.epoch)?;
        if let Some(webhook) = self.webhooks.get_mut(&delivery.webhook)
            && webhook.delivered < delivery.through
        {
            webhook.error.clone_from(&delivery.error);
            if delivery.error.is_none() {
                webhook.delivered = delivery.through;
                webhook.missed = webhook.missed.saturating_sub(delivery.missed);
            }
        }
        Ok(Effect::Done)
    }
}

/// The index of the event to drop from a full list: the oldest of those that exceed their share, or else the
/// oldest of all. Flapping alarms thus displace only their own events.
fn next_to_discard(events: &VecDeque<Arc<Recorded>>) -> usize {
    let beyond_share = EVENT_SHARES.into_iter().find_map(|(field, share)| {
        let mut values = events.iter().map(|it| it.observation.fields.get(field));
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        values.clone().for_each(|value| *counts.entry(value).or_default() += 1);
        values.position(|value| counts.get(&value).is_some_and(|count| *count > events.len() / share))
    });
    beyond_share.unwrap_or(0)
}
