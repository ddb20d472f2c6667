//! The alarms that leaders have recorded, and the webhooks that get their events (ADR 54).
//!
//! No plan reads them, and they do not raise the revision.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    base::{id::HostId, name::Name, problem::Severity},
    state::{
        NetworkState, Timestamp,
        cluster::secret::SealedSecret,
        networks::network::is_default,
        records::history::{Observation, Recorded},
    },
};

/// The field of an event that no webhook gets. It has the reason of the silence.
pub const SILENCED: &str = "silenced";
/// The field of an event with the worst severity that webhooks were told of its alarm.
pub const WORST_SEVERITY: &str = "worst_severity";

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Alarms {
    /// The number of the last recorded [`AlarmReport`].
    pub reports: u64,
    /// The alarms that have not ended, by id. A later leader reports their end.
    pub open: BTreeMap<String, Arc<Alarm>>,
    /// The end of the last recorded loss of the quorum.
    pub quorum_returned: Timestamp,
    pub events: VecDeque<Arc<Recorded>>,
    /// By the alarm's id. A silence outlasts the end of its alarm, which may flap.
    #[serde(default, skip_serializing_if = "is_default")]
    pub silences: BTreeMap<String, Silence>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub absences: Absences,
}

/// What a later leader needs to know to judge hosts and controllers that are away.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Absences {
    /// The start of each declared maintenance, by [`crate::problem::Object::key`].
    pub maintenance: BTreeMap<String, Timestamp>,
    /// The hosts that are silent or in maintenance, and were last seen without VMs.
    pub empty_hosts: BTreeSet<HostId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    pub until: Timestamp,
    pub reason: String,
    /// The alarm when it was silenced. A worse one ends the silence.
    pub accepted: Arc<Alarm>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SilenceChange {
    /// The alarm's id.
    pub alarm: String,
    /// `None` ends the silence.
    pub until: Option<Timestamp>,
    pub reason: String,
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
    /// With [`Silence::until`], so that a silence stays which an operator has just renewed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ended_silences: BTreeMap<String, Timestamp>,
    /// `None` if they are unchanged.
    #[serde(default, skip_serializing_if = "is_default")]
    pub absences: Option<Absences>,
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
    /// It gets no alarm that has only been a warning.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_critical_only: bool,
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
    pub fn pending_for(&self, webhook: &Webhook) -> impl Iterator<Item = &Arc<Recorded>> {
        self.events.iter().filter(|event| webhook.awaits(event))
    }
}

impl Webhook {
    /// Whether it has yet to get the event.
    pub(crate) fn awaits(&self, event: &Recorded) -> bool {
        let fields = &event.observation.fields;
        let is_critical = |name| fields.get(name).is_some_and(|it| it == Severity::Critical.into_str());
        self.delivered < event.sequence
            && !fields.contains_key(SILENCED)
            && (!self.receiver.is_critical_only || is_critical("severity") || is_critical(WORST_SEVERITY))
    }
}

impl Alarm {
    pub fn severity(&self) -> Severity {
        if self.is_critical { Severity::Critical } else { Severity::Warning }
    }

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
