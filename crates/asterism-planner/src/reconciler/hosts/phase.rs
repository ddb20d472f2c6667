//! The phases of a host between a new session and its target.

use std::fmt;

use asterism_model::Fence;

use crate::base::tick::Tick;

/// Where a host's lane is in its cycle: claim the fence, read, compare, write, read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Phase {
    /// No session.
    Disconnected,
    /// Not claimed in this epoch, or something is unknown: claim it (again), not before this time.
    Unclaimed { not_before: Tick },
    /// A claim was sent.
    Claiming { fence: Fence, deadline: Tick },
    /// The fence is invalid or belongs to another cluster. The host is not changed.
    Blocked { why: String },
    /// Claimed, and the picture contains our last write.
    Ready { fence: Fence },
    /// A transaction was sent.
    InFlight { fence: Fence, deadline: Tick },
    /// A transaction was applied, and the picture does not show it yet.
    Looking { fence: Fence, deadline: Tick },
    /// The host refused a transaction.
    BackingOff { fence: Fence, until: Tick },
}

impl Phase {
    /// When the phase ends by itself, and its name.
    pub(crate) fn deadline(&self) -> Option<(Tick, &'static str)> {
        match self {
            Self::Disconnected | Self::Blocked { .. } | Self::Ready { .. } => None,
            Self::Unclaimed { not_before } => Some((*not_before, "pause before a new attempt")),
            Self::Claiming { deadline, .. } => Some((*deadline, "first answer")),
            Self::InFlight { deadline, .. } => Some((*deadline, "answer to a change")),
            Self::Looking { deadline, .. } => Some((*deadline, "host update after a change")),
            Self::BackingOff { until, .. } => Some((*until, "pause after a refusal")),
        }
    }

    /// Whether an answer or a picture with more information is expected.
    pub(crate) fn is_under_way(&self) -> bool {
        match self {
            Self::Claiming { .. } | Self::InFlight { .. } | Self::Looking { .. } => true,
            Self::Disconnected
            | Self::Unclaimed { .. }
            | Self::Blocked { .. }
            | Self::Ready { .. }
            | Self::BackingOff { .. } => false,
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disconnected => f.write_str("disconnected"),
            Self::Unclaimed { .. } => f.write_str("unclaimed"),
            Self::Claiming { .. } => f.write_str("claiming"),
            Self::Blocked { why } => write!(f, "blocked: {why}"),
            Self::Ready { .. } => f.write_str("ready"),
            Self::InFlight { .. } => f.write_str("in flight"),
            Self::Looking { .. } => f.write_str("looking"),
            Self::BackingOff { .. } => f.write_str("backing off"),
        }
    }
}
