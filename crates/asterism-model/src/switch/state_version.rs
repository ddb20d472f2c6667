//! The version of the cluster's state that a host was written from, and whether a state contains all of its
//! changes.
//!
//! If the disks of a majority are reverted, the controllers lose changes that they had acknowledged, but
//! hosts that were written from these changes still show them. A version identifies the newest change in a
//! state. A state contains this version if it has the change among its events, or belongs to a later
//! timeline.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    base::id::ClusterId,
    changes::apply::timeline::EPOCHS_PER_TIMELINE,
    state::{
        NetworkState, Timestamp,
        records::event::{Event, EventKind},
    },
};

/// The key in `Open_vSwitch.external_ids` that stores the version. Older controllers do not change it.
pub const STATE_KEY: &str = "asterism-state";

/// A version of the replicated state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateVersion {
    pub cluster: ClusterId,
    pub epoch: u64,
    pub revision: u64,
    pub change: Change,
}

/// The newest event of a state, except events about the controllers, whose loss has no effect on hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Change {
    /// [`Event::sequence`]; 0 if the state remembers no change.
    pub sequence: u64,
    pub at: Timestamp,
    /// The digest of the whole event. Two histories of one cluster may repeat an event's number, and a
    /// stopped clock its time.
    pub digest: u32,
}

impl Change {
    fn of(event: &Event) -> Self {
        let stored = serde_json::to_vec(event).expect("an event has integer keys and no fallible serialiser");
        let [a, b, c, d, ..] = <[u8; 32]>::from(Sha256::digest(stored));
        Self { sequence: event.sequence, at: event.at, digest: u32::from_be_bytes([a, b, c, d]) }
    }
}

impl StateVersion {
    /// See [`NetworkState::timeline`].
    pub fn timeline(&self) -> u64 {
        self.epoch / EPOCHS_PER_TIMELINE
    }
}

impl NetworkState {
    /// The recorded events, oldest first, except those about the controllers.
    pub fn changes(&self) -> impl DoubleEndedIterator<Item = &Event> {
        let is_of_controllers = |kind: &EventKind| {
            matches!(
                kind,
                EventKind::EpochClaimed { .. }
                    | EventKind::ControllerDiverged { .. }
                    | EventKind::ClockCorrected { .. }
            )
        };
        self.events.iter().map(|event| &**event).filter(move |event| !is_of_controllers(&event.kind))
    }

    /// `None` before `cluster init`.
    pub fn version(&self) -> Option<StateVersion> {
        Some(StateVersion {
            cluster: self.cluster.as_ref()?.id,
            epoch: self.epoch,
            revision: self.revision,
            change: self.changes().next_back().map(Change::of).unwrap_or_default(),
        })
    }

    /// Whether this state lacks changes of a version. A new timeline gives up changes of earlier ones, and
    /// the operator who started it was told so. If the change is older than all recorded events, the revision
    /// decides.
    pub fn lacks(&self, version: &StateVersion) -> bool {
        if self.cluster.as_ref().is_none_or(|cluster| cluster.id != version.cluster) {
            return false;
        }
        if version.timeline() != self.timeline() {
            return version.timeline() > self.timeline();
        }
        let Change { sequence, .. } = version.change;
        if self.events.front().is_none_or(|oldest| sequence < oldest.sequence) {
            return version.revision > self.revision;
        }
        match self.events.binary_search_by_key(&sequence, |event| event.sequence) {
            Ok(place) => self.events.get(place).map(|event| Change::of(event)) != Some(version.change),
            Err(_) => true,
        }
    }

    /// Whether a host that was written from this version may have changes that the state lacks.
    pub fn lacks_changes_on_host(&self, version: &StateVersion) -> bool {
        self.lacks(version) || self.backup_before(version).is_some()
    }

    /// When the backup was taken that these machines began from, if the version may be newer.
    pub fn backup_before(&self, version: &StateVersion) -> Option<Timestamp> {
        let point = self.restored.filter(|point| version.timeline() < point.timeline)?;
        point.revision.is_none_or(|revision| revision < version.revision).then_some(point.taken_at)
    }
}

impl fmt::Display for StateVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, epoch, revision, change: Change { sequence, at, digest } } = self;
        write!(f, "{cluster}:{epoch}:{revision}:{sequence}:{}:{digest:08x}", at.0)
    }
}

/// An invalid state version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a state's version: expected <cluster id>:<epoch>:<revision>:<event>:<milliseconds>:<digest>"
)]
pub struct StateVersionError(String);

impl FromStr for StateVersion {
    type Err = StateVersionError;

    fn from_str(text: &str) -> Result<Self, StateVersionError> {
        let parse = || {
            let mut parts = text.split(':');
            let version = Self {
                cluster: parts.next()?.parse().ok()?,
                epoch: parts.next()?.parse().ok()?,
                revision: parts.next()?.parse().ok()?,
                change: Change {
                    sequence: parts.next()?.parse().ok()?,
                    at: Timestamp(parts.next()?.parse().ok()?),
                    digest: u32::from_str_radix(parts.next()?, 16).ok()?,
                },
            };
            (parts.next().is_none() && version.to_string() == text).then_some(version)
        };
        parse().ok_or_else(|| StateVersionError(text.to_owned()))
    }
}
