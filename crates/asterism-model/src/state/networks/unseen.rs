//! Changes that no leader has seen on the hosts yet (ADR 53).
//!
//! A host that does not answer keeps forwarding by its old rows. Suppose that an operator removes a gateway
//! while the root does not answer: the VLAN still reaches the network, but the intent no longer mentions it.
//! The state therefore records an *opening* for each removed *way* into a network, until the leader has seen
//! that the hosts lack its rows. The state also lists the new hosts that have never answered, and the hosts
//! that have yet to show a firewall's stricter rules.
//!
//! `--wait`, the output of `asterctl` and alarms read these records. No target depends on them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    base::id::{HostId, NetworkId, PoolId},
    state::{NetworkState, networks::gateway::Gateway, pools::pool::Host, requests::command::HostRef},
};

/// The hosts that have never answered, and the removed ways into networks that may still be open.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Unseen {
    /// The hosts that have not answered since they were added.
    pub hosts: BTreeSet<HostId>,
    /// The openings by number. A number is never used again, so a late report closes no later opening.
    pub openings: BTreeMap<u64, Arc<Opening>>,
    /// The number of the newest opening.
    pub(crate) last_opening: u64,
    /// For each network, the hosts that have not shown its firewall since that last became stricter.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rules: BTreeMap<NetworkId, StricterRules>,
}

/// A change that made a firewall stricter, and some hosts of its network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StricterRules {
    /// The revision of the change. A late report about an earlier change has another one, and ends nothing.
    pub revision: u64,
    /// Never empty.
    pub hosts: BTreeSet<HostId>,
}

/// A way into a network that an operator has removed, and the hosts that may still have its rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opening {
    pub way: Way,
    /// The revision of the change that removed the way.
    pub revision: u64,
    /// The hosts that may still have the way's rows. Never empty.
    pub hosts: BTreeSet<HostId>,
}

/// A way by which frames can get into a network, or be read from outside it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Way {
    /// A network's gateway to a VLAN.
    Gateway { network: NetworkId, gateway: Gateway },
    /// The tunnels of a network to the hosts of one pool.
    Pool { network: NetworkId, pool: PoolId },
    /// The tunnels of a network without encryption.
    Unencrypted { network: NetworkId },
    /// The tunnels to one host, in all networks of its pool.
    Host { host: HostId, name: HostRef },
}

/// A leader's report that removes entries from [`Unseen`].
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Seen {
    /// The epoch of the leader that reports.
    pub epoch: u64,
    /// The hosts that have answered for the first time.
    pub answered: BTreeSet<HostId>,
    /// For the number of each opening, the hosts that no longer have its rows.
    pub closed: BTreeMap<u64, BTreeSet<HostId>>,
    /// The hosts of [`Unseen::rules`] that have the stricter rules.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rules: BTreeMap<NetworkId, StricterRules>,
}

impl Way {
    /// The network that the way leads into. `None` for a removed host, which had tunnels in all networks of
    /// its pool.
    pub fn network(&self) -> Option<NetworkId> {
        match self {
            Self::Gateway { network, .. } | Self::Pool { network, .. } | Self::Unencrypted { network } => {
                Some(*network)
            }
            Self::Host { .. } => None,
        }
    }

    /// Whether the intent in `state` has this way, for example because its removal was undone.
    pub(crate) fn is_wanted(&self, state: &NetworkState) -> bool {
        let network = self.network().and_then(|id| state.networks.get(&id));
        match self {
            Self::Gateway { gateway, .. } => {
                network.and_then(|it| it.gateway.as_ref()).is_some_and(|it| it.has_same_place(gateway))
            }
            Self::Pool { pool, .. } => network.is_some_and(|it| it.pools.contains_key(pool)),
            Self::Unencrypted { .. } => network.is_some_and(|it| !it.is_encrypted),
            Self::Host { host, .. } => state.hosts.get(host).is_some_and(Host::is_participant),
        }
    }
}

impl NetworkState {
    pub fn unseen(&self) -> &Unseen {
        &self.unseen
    }
}
