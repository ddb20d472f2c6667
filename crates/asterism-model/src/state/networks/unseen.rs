//! What no leader has seen yet: the first answer of a new host, and the end of a removed way into a network
//! (ADR 53). Waits, views and alarms read it. No target depends on it.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    base::id::{HostId, NetworkId, PoolId},
    state::{NetworkState, networks::gateway::Gateway, pools::pool::Host, requests::command::HostRef},
};

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Unseen {
    /// The hosts that have not answered since they were added.
    pub hosts: BTreeSet<HostId>,
    /// By a number that is never used again, so a late report closes no later opening.
    pub openings: BTreeMap<u64, Arc<Opening>>,
    pub(crate) last_opening: u64,
}

/// A way in that an operator has removed, and the hosts that may still have its rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opening {
    pub way: Way,
    /// Of the change that removed it.
    pub revision: u64,
    /// Never empty.
    pub hosts: BTreeSet<HostId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Way {
    Gateway { network: NetworkId, gateway: Gateway },
    Pool { network: NetworkId, pool: PoolId },
    Unencrypted { network: NetworkId },
    Host { host: HostId, name: HostRef },
}

/// What a leader has seen.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Seen {
    pub epoch: u64,
    pub answered: BTreeSet<HostId>,
    /// By opening, the hosts that no longer have its rows.
    pub closed: BTreeMap<u64, BTreeSet<HostId>>,
}

impl Way {
    /// `None` for a removed host, which had tunnels in all networks of its pool.
    pub fn network(&self) -> Option<NetworkId> {
        match self {
            Self::Gateway { network, .. } | Self::Pool { network, .. } | Self::Unencrypted { network } => {
                Some(*network)
            }
            Self::Host { .. } => None,
        }
    }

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
