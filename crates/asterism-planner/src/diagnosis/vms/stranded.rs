//! VMs that a removal has left on a bridge without tunnels, and the command that undoes it.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, Listing, NetworkId, NetworkState, PoolId};

use super::{Directory, VmPort};

/// The VMs that one removal has disconnected.
#[derive(Debug)]
pub struct Stranded {
    pub removal: Removal,
    pub text: String,
    pub remedy: String,
}

/// What an operator has removed: a network, a pool from a network, or a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Removal {
    Network(NetworkId),
    Pool(NetworkId, PoolId),
    Host(HostId),
}

impl Removal {
    /// What has taken a network from a host, if an operator did.
    pub(crate) fn of(state: &NetworkState, network: NetworkId, host: HostId) -> Option<Self> {
        let host = state.hosts().get(&host)?;
        match state.networks().get(&network) {
            _ if state.has_taken_bridge(host.pool, network) => None,
            None => state.has_known(network).then_some(Self::Network(network)),
            Some(it) if !it.pools.contains_key(&host.pool) => Some(Self::Pool(network, host.pool)),
            Some(_) => (!host.is_participant()).then_some(Self::Host(host.id)),
        }
    }

    /// Two parts of a message: where the VMs are, and the command that connects them again.
    fn describe(self, state: &NetworkState) -> [String; 2] {
        match self {
            Self::Network(id) => [
                format!("deleted network {}", state.last_name(id)),
                state.how_to_restore(id).unwrap_or_else(|| "`asterctl apply` of an earlier export".into()),
            ],
            Self::Pool(id, pool) => {
                let (name, pool) = (state.last_name(id), state.pool_label(pool));
                [
                    format!("network {name} in pool {pool}, which it does not span"),
                    format!("`asterctl network update {name} --pool {pool}`"),
                ]
            }
            Self::Host(host) => {
                let host = state.host_label(host);
                [format!("removed host {host}"), format!("`asterctl host undrain {host}`")]
            }
        }
    }
}

/// Groups the stranded VMs among these ports.
pub fn stranded<'a>(
    state: &NetworkState,
    directory: &Directory<'_>,
    ports: impl Iterator<Item = VmPort<'a>>,
) -> Vec<Stranded> {
    let mut groups: BTreeMap<Removal, BTreeSet<(HostId, &str)>> = BTreeMap::new();
    for port in ports {
        if let Some(removal) = Removal::of(state, port.network, port.host) {
            groups.entry(removal).or_default().insert(port.owner());
        }
    }
    let described = groups.into_iter().map(|(removal, vms)| {
        let [place, undo] = removal.describe(state);
        let count = if vms.len() == 1 { "1 VM is".into() } else { format!("{} VMs are", vms.len()) };
        let names =
            Listing::from_iter(vms.into_iter().map(|(host, vm)| {
                format!("{} on {}", directory.name(vm).unwrap_or(vm), state.host_label(host))
            }));
        let remedy = format!("move or detach the VMs, or connect them again: {undo}");
        Stranded { removal, text: format!("{count} on {place}: {names}"), remedy }
    });
    described.collect()
}
