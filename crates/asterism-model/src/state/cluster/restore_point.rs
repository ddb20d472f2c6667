//! The backup from which a cluster on new machines began (ADR 65).
//!
//! A running cluster previews a restore against its own state. A new one has none: only the hosts know what
//! has changed since the backup. Their changes count as lost, so the leader waits for the operator.

use serde::{Deserialize, Serialize};

use crate::state::{NetworkState, Timestamp};

/// What is needed to tell whether a host is newer than the backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestorePoint {
    /// The first timeline on the new machines.
    pub timeline: u64,
    /// When the backup was taken.
    pub taken_at: Timestamp,
    /// The backup's revision. `None` if hosts can't show that it is the latest: a change of rules or
    /// addresses writes no row, and the removal of a gateway writes only to hosts that may be silent now.
    pub revision: Option<u64>,
}

impl RestorePoint {
    pub(crate) fn of(backup: &NetworkState, timeline: u64) -> Self {
        let shows_in_rows = backup.networks.values().all(|it| !it.has_flows() && it.gateway.is_none());
        Self { timeline, taken_at: backup.clock, revision: shows_in_rows.then_some(backup.revision) }
    }
}
