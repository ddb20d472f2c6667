//! The fence that each host's OVSDB keeps, and the outcome of a fenced transaction.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{base::id::ClusterId, switch::state_version::StateVersion};

/// The key in `Open_vSwitch.external_ids` under which the fence is stored.
pub const FENCE_KEY: &str = "asterism-fence";

/// The last writer of a host. A host refuses every write that requires another fence than the stored one.
/// Fences of one cluster are ordered by epoch, then revision; fences of different clusters have no order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    pub cluster: ClusterId,
    /// Raised through the log by each leader before it touches a host.
    pub epoch: u64,
    /// At least the revision of the state that the written target was derived from; greater with each write.
    pub revision: u64,
}

impl PartialOrd for Fence {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        (self.cluster == other.cluster)
            .then(|| (self.epoch, self.revision).cmp(&(other.epoch, other.revision)))
    }
}

impl fmt::Display for Fence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.cluster, self.epoch, self.revision)
    }
}

/// An invalid fence.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a fence: expected <cluster id>:<epoch>:<revision>")]
pub struct FenceError(String);

impl FromStr for Fence {
    type Err = FenceError;

    fn from_str(text: &str) -> Result<Self, FenceError> {
        let parse = || {
            let mut parts = text.split(':');
            let fence = Self {
                cluster: parts.next()?.parse().ok()?,
                epoch: parts.next()?.parse().ok()?,
                revision: parts.next()?.parse().ok()?,
            };
            // Each fence has one spelling, so a condition on the text is a condition on the value.
            (parts.next().is_none() && fence.to_string() == text).then_some(fence)
        };
        parse().ok_or_else(|| FenceError(text.to_owned()))
    }
}

/// What a write leaves in a host's root row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    pub fence: Fence,
    /// The version of the state behind this write. If absent, the host keeps its stored version.
    pub state: Option<StateVersion>,
}

impl From<Fence> for Stamp {
    fn from(fence: Fence) -> Self {
        Self { fence, state: None }
    }
}

/// What a host stores in the place of the fence.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum StoredFence {
    /// No key: a host that Asterism never wrote to, or one whose OVSDB was emptied.
    #[default]
    Absent,
    /// A well-formed fence, of this cluster or another.
    Present(Fence),
    /// An invalid fence. It was not written by Asterism, so Asterism does not overwrite it.
    Malformed(String),
}

/// The outcome of a transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The host has applied the whole transaction.
    Applied,
    /// The fence condition failed: the host stores another fence. Nothing happened.
    Fenced,
    /// The host refused the transaction for the reason given. Nothing happened.
    Rejected(String),
    /// No answer: the transaction may have been applied, or may still be. Read the host again.
    Unknown(String),
}
