//! What the evidence says of hosts, of pools, and of the links between pools.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use asterism_model::{HostId, PoolId, PoolLink};

use crate::base::tick::Tick;

/// What the evidence says of one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The host may be elected.
    Able { since: Tick },
    /// The host keeps its roles, and is not elected.
    Doubtful(String),
    /// The host looks dead, but so does its whole pool. It keeps its roles there, and other pools don't wait
    /// for it.
    Unreachable,
    /// The host is replaced if it is a center.
    Dead(String),
}

impl Verdict {
    pub fn is_able(&self) -> bool {
        matches!(self, Self::Able { .. })
    }

    /// Whether the host is dead or unreachable.
    pub fn has_failed(&self) -> bool {
        matches!(self, Self::Unreachable | Self::Dead(_))
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Able { .. } => f.write_str("able"),
            Self::Doubtful(why) => write!(f, "doubtful: {why}"),
            Self::Unreachable => f.write_str("unreachable, like its whole pool"),
            Self::Dead(why) => write!(f, "dead: {why}"),
        }
    }
}

/// All verdicts, and when to judge again if nothing changes before.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verdicts {
    pub(super) hosts: BTreeMap<HostId, Verdict>,
    /// The pools of several hosts of which none has a current report, while a host of another pool has.
    pub unreachable: BTreeSet<PoolId>,
    /// The links between pools whose tunnels are all down although hosts at both ends work, and since when.
    pub apart: BTreeMap<PoolLink, Tick>,
    /// The links between pools with a tunnel that is up.
    pub joined: BTreeSet<PoolLink>,
    /// The next time at which a verdict may change without new evidence.
    pub judge_again: Option<Tick>,
}

impl Verdicts {
    /// The dead hosts, and why they were judged so.
    pub fn dead(&self) -> impl Iterator<Item = (HostId, &str)> {
        self.hosts.iter().filter_map(|(host, verdict)| match verdict {
            Verdict::Dead(why) => Some((*host, why.as_str())),
            Verdict::Able { .. } | Verdict::Doubtful(_) | Verdict::Unreachable => None,
        })
    }

    /// The verdict on one host. A host without evidence is doubtful: this leader has not tried to reach it
    /// yet.
    pub fn of(&self, host: HostId) -> &Verdict {
        static UNTRIED: std::sync::LazyLock<Verdict> =
            std::sync::LazyLock::new(|| Verdict::Doubtful("not tried yet".into()));
        self.hosts.get(&host).unwrap_or(&UNTRIED)
    }
}
