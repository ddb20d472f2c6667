//! `Open_vSwitch.other_config:max-revalidator`: how late a switch may count packets, and learn from them.
//!
//! The leader sets it where it is unset, and marks that value as its own (ADR 62). Any other value is the
//! administrator's.

use serde::{Deserialize, Serialize};

use crate::state::{NetworkState, cluster::level::FeatureLevel};

/// The key in `Open_vSwitch.other_config`.
pub const REVALIDATOR_KEY: &str = "max-revalidator";
/// The key in `Open_vSwitch.external_ids` that marks the value as the leader's.
pub const REVALIDATOR_MARK: &str = "asterism-revalidator";

/// The least value that a switch accepts, and the one that the leader sets.
pub const LEAST_MS: u32 = 100;
/// The default of Open vSwitch.
pub const DEFAULT_MS: u32 = 500;

/// A host's `max-revalidator`, as its `Open_vSwitch` row has it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Revalidator {
    /// The text in the row, which may not be a number.
    pub value: Option<String>,
    /// Whether the row has [`REVALIDATOR_MARK`].
    pub is_marked: bool,
}

/// A change of a host's `max-revalidator`. No change replaces or removes a value that an administrator has
/// written since the picture.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RevalidatorChange {
    /// Writes [`LEAST_MS`] and the mark, unless the host has a value.
    Set,
    /// Removes [`LEAST_MS`] and the mark.
    Remove,
    /// Removes only the mark, since an administrator has replaced or removed the value.
    Unmark,
}

impl Revalidator {
    /// The leader's value with its mark.
    pub fn ours() -> Self {
        Self { value: Some(LEAST_MS.to_string()), is_marked: true }
    }

    pub fn is_ours(&self) -> bool {
        self.is_marked && self.value.as_ref().is_some_and(|value| *value == LEAST_MS.to_string())
    }

    /// The value in force. A switch ignores one that is too low, and has the default after its next start.
    pub fn in_force_ms(&self) -> u32 {
        let written = self.value.as_ref().and_then(|value| value.parse().ok());
        written.filter(|ms| *ms >= LEAST_MS).unwrap_or(DEFAULT_MS)
    }

    /// The change that the host needs, if any. `is_wanted` says whether it should have a value; if not, only
    /// the leader's own value is removed.
    pub fn change(&self, is_wanted: bool) -> Option<RevalidatorChange> {
        if self.is_ours() {
            (!is_wanted).then_some(RevalidatorChange::Remove)
        } else if is_wanted && self.value.is_none() {
            Some(RevalidatorChange::Set)
        } else {
            self.is_marked.then_some(RevalidatorChange::Unmark)
        }
    }
}

impl NetworkState {
    /// Whether hosts with a network get [`LEAST_MS`] if they have no value.
    pub fn sets_max_revalidator(&self) -> bool {
        self.level() >= FeatureLevel::MAX_REVALIDATOR && self.settings().set_max_revalidator
    }
}
