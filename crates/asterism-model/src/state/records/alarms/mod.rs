//! The alarms that leaders have recorded, and the webhooks that get their events (ADR 54).
//!
//! No plan reads alarms or webhooks, and their changes do not raise the revision.

mod forms;
mod phrases;
mod references;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

pub use self::{forms::AlarmPlace, references::host_key};
use crate::{
    base::{
        id::HostId,
        name::Name,
        problem::{Kind, Severity},
    },
    state::{
        NetworkState, Timestamp,
        cluster::secret::SealedSecret,
        networks::network::is_default,
        records::history::{Observation, Recorded},
    },
};

/// The name of the field that marks an event of a silenced alarm. Its value is the reason of the silence. No
/// webhook gets such an event.
pub const SILENCED: &str = "silenced";
/// The name of an event's field with the worst severity that webhooks were told for the event's alarm.
pub const WORST_SEVERITY: &str = "worst_severity";
/// The name of the field with the hosts that have a duplicate MAC address. The alarm lasts while one is
/// silent.
pub const WITNESSES: &str = "witnesses";

/// The open alarms, their recent events, and their silences.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Alarms {
    /// The number of the last recorded [`AlarmReport`].
    pub reports: u64,
    /// The alarms that have not ended, by key. A later leader reports their end.
    pub open: BTreeMap<String, Arc<Alarm>>,
    /// The end of the last recorded loss of the quorum.
    pub quorum_returned: Timestamp,
    /// The recent events of alarms, oldest first. The list is also the queue of all webhooks.
    pub events: VecDeque<Arc<Recorded>>,
    /// The silences, by the alarm's key. A silence outlasts the end of its alarm, which may flap.
    #[serde(default, skip_serializing_if = "is_default")]
    pub silences: BTreeMap<String, Silence>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub absences: Absences,
}

/// What a later leader needs to know to judge hosts and controllers that are away.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Absences {
    /// The start of each declared maintenance, by the key of its host or controller.
    pub maintenance: BTreeMap<String, Timestamp>,
    /// The hosts that are silent or in maintenance, and were last seen without VMs.
    pub empty_hosts: BTreeSet<HostId>,
}

/// An operator's order to keep an alarm from the webhooks for some time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    pub until: Timestamp,
    pub reason: String,
    /// The alarm as it was when it was silenced. The silence ends if the alarm gets worse.
    pub accepted: Arc<Alarm>,
    /// When the alarm ended; `None` while it is open.
    #[serde(default, skip_serializing_if = "is_default")]
    pub repaired_at: Option<Timestamp>,
}

/// Starts, renews or ends a silence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SilenceChange {
    /// The alarm's id.
    pub alarm: String,
    /// The end of the silence. `None` ends it at once.
    pub until: Option<Timestamp>,
    pub reason: String,
}

/// A problem that a leader has recorded, and that has not ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    pub since: Timestamp,
    pub is_critical: bool,
    /// The fields of the alarm's events. Stored ones have references in place of names.
    pub fields: BTreeMap<String, String>,
}

/// The changes of alarms that a leader proposes in one log entry.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AlarmReport {
    pub epoch: u64,
    /// One more than [`Alarms::reports`]. A report with another number is a repetition, and is ignored.
    pub number: u64,
    /// The alarms that began or changed. `None` ends an alarm.
    pub open: BTreeMap<String, Option<Alarm>>,
    pub quorum_returned: Option<Timestamp>,
    pub events: Vec<Observation>,
    /// The silences to remove, each with its [`Silence::until`]. A silence that an operator has just renewed
    /// has another end, and stays.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ended_silences: BTreeMap<String, Timestamp>,
    /// The new absences; `None` if they are unchanged.
    #[serde(default, skip_serializing_if = "is_default")]
    pub absences: Option<Absences>,
    /// Whether the report has keys and references, instead of names.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_ids: bool,
}

/// A receiver of alarms' events, and its progress. Its queue is the part of [`Alarms::events`] after
/// `delivered`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub receiver: Receiver,
    /// The sequence number of the last event that the webhook has received or does not need.
    pub delivered: u64,
    /// How many events were discarded before the webhook got them. The next message reports this number.
    pub missed: u64,
    /// Why deliveries keep failing.
    pub error: Option<String>,
}

/// The settings of a webhook: where its messages go, and what they contain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receiver {
    /// The encrypted URL.
    pub secret: SealedSecret,
    /// Whether the body is plain text instead of JSON.
    pub is_text: bool,
    /// Whether the webhook skips alarms that have only been warnings.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_critical_only: bool,
}

/// Adds, replaces or removes a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookChange {
    pub name: Name,
    /// The new settings. `None` removes the webhook.
    pub receiver: Option<Receiver>,
}

/// The result of the leader's attempt to post one message to a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    pub epoch: u64,
    pub webhook: Name,
    /// The sequence number of the last event in the message.
    pub through: u64,
    /// The value of [`Webhook::missed`] that the message reported.
    pub missed: u64,
    /// Why the attempt failed; `None` if the receiver accepted the message.
    pub error: Option<String>,
}

impl Alarms {
    /// The events that a webhook has yet to get, oldest first.
    pub fn pending_for(&self, webhook: &Webhook) -> impl Iterator<Item = &Arc<Recorded>> {
        self.events.iter().filter(|event| webhook.awaits(event))
    }
}

impl Webhook {
    /// Whether the webhook has yet to get the event.
    pub(crate) fn awaits(&self, event: &Recorded) -> bool {
        let fields = &event.observation.fields;
        let is_critical = |name| fields.get(name).is_some_and(|it| it == Severity::Critical.into_str());
        self.delivered < event.sequence
            && !fields.contains_key(SILENCED)
            && (!self.receiver.is_critical_only || is_critical("severity") || is_critical(WORST_SEVERITY))
    }
}

impl Alarm {
    pub fn kind(&self) -> Kind {
        self.field("alarm").parse().unwrap_or(Kind::Unspecified)
    }

    pub fn severity(&self) -> Severity {
        if self.is_critical { Severity::Critical } else { Severity::Warning }
    }

    /// The value of a field; empty if the alarm has no such field.
    pub fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }
}

impl NetworkState {
    /// The alarms as they are stored. Keys and fields depend on the level; see [`Self::alarms_by_ids`].
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    pub fn webhooks(&self) -> &BTreeMap<Name, Webhook> {
        &self.webhooks
    }
}
