//! The alarms that leaders have recorded, and the webhooks that get their events (ADR 54).
//!
//! No plan reads them, and they do not raise the revision.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    Name, NetworkState, SealedSecret, Timestamp,
    history::{Observation, Recorded},
};

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Alarms {
    /// The number of the last recorded [`AlarmReport`].
    pub reports: u64,
    /// The alarms that have not ended, by id. A later leader reports their end.
    pub open: BTreeMap<String, Arc<Alarm>>,
    /// The end of the last recorded loss of the quorum.
    pub quorum_returned: Timestamp,
    pub events: VecDeque<Arc<Recorded>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    pub since: Timestamp,
    pub is_critical: bool,
    /// The fields of its events, as the leader has worded them.
    pub fields: BTreeMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AlarmReport {
    pub epoch: u64,
    /// One more than [`Alarms::reports`]. Another report is a repetition, and is ignored.
    pub number: u64,
    /// `None` ends the alarm.
    pub open: BTreeMap<String, Option<Alarm>>,
    pub quorum_returned: Option<Timestamp>,
    pub events: Vec<Observation>,
}

/// Its queue is [`Alarms::events`], from `delivered` on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub receiver: Receiver,
    /// The sequence number of the last event that it needs no more.
    pub delivered: u64,
    /// How many events were discarded before it got them. Its next message says so.
    pub missed: u64,
    /// Why deliveries keep failing.
    pub error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receiver {
    /// The URL.
    pub secret: SealedSecret,
    /// The body is plain text instead of JSON.
    pub is_text: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookChange {
    pub name: Name,
    /// `None` removes the webhook.
    pub receiver: Option<Receiver>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    pub epoch: u64,
    pub webhook: Name,
    /// The last event of the message.
    pub through: u64,
    /// [`Webhook::missed`] as the message has told it.
    pub missed: u64,
    /// `None` if the receiver has accepted it.
    pub error: Option<String>,
}

impl Alarms {
    pub fn pending_for(&self, webhook: &Webhook) -> impl ExactSizeIterator<Item = &Arc<Recorded>> {
        self.events.range(self.events.partition_point(|it| it.sequence <= webhook.delivered)..)
    }
}

impl Alarm {
    /// Empty if it has no such field.
    pub fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }
}

impl NetworkState {
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    pub fn webhooks(&self) -> &BTreeMap<Name, Webhook> {
        &self.webhooks
    }
}
