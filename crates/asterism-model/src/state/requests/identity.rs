//! The ids that a cluster has allocated, which its hosts still use after the cluster is lost.
//!
//! Bridges are named after network ids. A new cluster that allocated ids again would connect running VMs to
//! the wrong networks.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        id::{ClusterId, HostId, NetworkId, XapiUuid},
        name::Name,
        short_ids::MAX_ID,
    },
    state::{
        NetworkState,
        networks::{
            adoption::AdoptedNetwork,
            network::{PrivateNetwork, Shape, Vni},
            trunk::{block_of, is_trunk},
        },
    },
};

/// The highest timeline that an export may name. The limit leaves most epochs for later timelines.
const MAX_TIMELINE: u64 = 1 << 20;

/// The ids of a cluster, as an export writes them. A new cluster takes its ids from here, and the same
/// cluster uses them to find deleted networks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    pub cluster_id: ClusterId,
    pub timeline: u64,
    pub last_host_id: u32,
    pub last_network_id: u32,
    /// The ids of the hosts, by `pool/host`.
    pub hosts: BTreeMap<String, HostId>,
    pub networks: BTreeMap<Name, NetworkIdentity>,
}

/// The ids under which hosts and pools know one network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NetworkIdentity {
    pub id: NetworkId,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vni: Option<Vni>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub adoption: Option<AdoptionIdentity>,
    /// The id of the trunk, if the network has shared tunnels.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trunk: Option<NetworkId>,
}

/// The objects of Xen Orchestra that an adopted network uses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdoptionIdentity {
    pub uuid: XapiUuid,
    pub shape: Shape,
    pub pools: BTreeMap<Name, AdoptedNetwork>,
}

impl Identity {
    /// The ids in a state, without leaving hosts and networks that are being released. `None` before
    /// `cluster init`.
    pub fn of(state: &NetworkState) -> Option<Self> {
        let hosts = state.hosts.values().filter(|host| host.is_participant());
        let networks = state.networks.values().filter(|network| !network.is_releasing());
        Some(Self {
            cluster_id: state.cluster()?.id,
            timeline: state.timeline(),
            last_host_id: state.last_host,
            last_network_id: state.last_network,
            hosts: hosts.map(|host| (state.host_label(host.id), host.id)).collect(),
            networks: networks.map(|it| (it.name.clone(), NetworkIdentity::of(state, it))).collect(),
        })
    }

    /// The exported networks whose names belong to other networks in `state`, each with its exported id.
    /// Empty if `state` is that of another cluster.
    pub fn replaced_in(&self, state: &NetworkState) -> Vec<(&Name, NetworkId)> {
        if state.cluster().is_none_or(|cluster| cluster.id != self.cluster_id) {
            return Vec::new();
        }
        let replaced = state.networks.values().filter_map(|network| {
            let (name, exported) = self.networks.get_key_value(&network.name)?;
            (exported.id != network.id).then_some((name, exported.id))
        });
        replaced.collect()
    }

    /// Refuses values that no export contains.
    pub(crate) fn check(&self) -> Result<(), String> {
        if self.timeline > MAX_TIMELINE {
            return Err(format!("timeline {} is too high; expected at most {MAX_TIMELINE}", self.timeline));
        }
        let is_mesh = |it: &NetworkIdentity| it.adoption.as_ref().is_some_and(|it| it.shape == Shape::Mesh);
        if let Some((name, _)) = self.networks.iter().find(|(_, network)| is_mesh(network)) {
            return Err(format!("adopted network `{name}` can't be a mesh; expected stars or one_star"));
        }
        let mut blocks = BTreeMap::new();
        for (name, network) in &self.networks {
            let (Some(trunk), block) = (network.trunk, block_of(network.id)) else { continue };
            if !is_trunk(trunk) || *blocks.entry(trunk).or_insert(block) != block {
                return Err(format!(
                    "trunk {} of network `{name}` is invalid; expected the exported one",
                    trunk.0
                ));
            }
        }
        check_ids("host", self.hosts.values().map(|id| id.0), self.last_host_id)?;
        check_ids("network", self.networks.values().map(|network| network.id.0), self.last_network_id)
    }
}

impl NetworkIdentity {
    pub(crate) fn of(state: &NetworkState, network: &PrivateNetwork) -> Self {
        let pools = network.pools.iter();
        let pools = pools.filter_map(|(pool, it)| Some((state.pool_name(*pool), it.adopted.clone()?)));
        let adoption = network.adoption.map(|adoption| AdoptionIdentity {
            uuid: adoption.plugin,
            shape: network.shape,
            pools: pools.collect(),
        });
        Self { id: network.id, vni: state.vni_of(network), adoption, trunk: network.trunk }
    }
}

fn check_ids(kind: &str, mut ids: impl Iterator<Item = u32>, last: u32) -> Result<(), String> {
    let max = MAX_ID / 2;
    if last > max {
        return Err(format!("last_{kind}_id {last} is too high; expected at most {max}"));
    }
    let mut seen = BTreeSet::new();
    match ids.find(|id| !(1..=last).contains(id) || !seen.insert(*id)) {
        Some(id) => Err(format!("{kind} id {id} is invalid; expected unique ids from 1 to {last}")),
        None => Ok(()),
    }
}
