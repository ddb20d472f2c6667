//! How a change of the configuration affects VMs. The leader adds which VMs these are.

use std::collections::BTreeSet;

use super::HostConfig;
use crate::{
    base::id::{HostId, NetworkId, PoolId},
    state::{
        NetworkState,
        networks::{gateway::Gateway, network::PrivateNetwork},
        pools::pool::Host,
        requests::{command::HostRef, refusal::Listing},
    },
};

const PAUSE_FOR_REBUILD: &str = "traffic pauses while tunnels are rebuilt";
const PAUSE_FOR_MOVE: &str = "traffic pauses for less than 1 s while the network moves to other tunnels";
const PAUSE_FOR_NEW_TUNNELS: &str = "traffic pauses for up to 3 s while the network moves to new tunnels";

/// One effect on a group of VMs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Impact {
    pub scope: Scope,
    pub text: String,
    /// Whether the VMs lose their connection permanently.
    pub disconnects: bool,
}

/// A group of VMs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// The VMs on a network, in one pool or in all.
    Network { network: NetworkId, pool: Option<PoolId> },
    /// The VMs that run on these hosts of a network.
    Hosts { network: NetworkId, hosts: BTreeSet<HostId> },
    /// The VMs that are still attached to deleted networks. If there are none, there is no impact.
    Deleted(Vec<NetworkId>),
    /// All VMs on one host.
    Host(HostRef),
}

/// The effects of changing a network, or of deleting it if `new` is `None`.
pub(super) fn of_network(
    state: &NetworkState,
    old: &PrivateNetwork,
    new: Option<&PrivateNetwork>,
) -> Vec<Impact> {
    let impact = |pool: Option<&PoolId>, text: &str, disconnects| Impact {
        scope: Scope::Network { network: old.id, pool: pool.copied() },
        text: pool
            .map_or_else(|| text.to_owned(), |pool| format!("in pool {}, {text}", state.pool_name(*pool))),
        disconnects,
    };
    let lost = |pool| impact(pool, "VMs lose this network", true);
    let Some(new) = new else { return vec![lost(None)] };
    let mut impacts = Vec::new();
    for (pool, attachment) in &old.pools {
        match new.pools.get(pool) {
            None => impacts.push(lost(Some(pool))),
            Some(new) if new.transport != attachment.transport => {
                impacts.push(impact(Some(pool), PAUSE_FOR_REBUILD, false))
            }
            Some(_) => {}
        }
    }
    if new.mtu < old.mtu {
        impacts.push(impact(None, &format!("VMs need an MTU of at most {}", new.mtu), false));
    }
    if old.trunk != new.trunk {
        let are_running = new.trunk.is_some_and(|trunk| state.topologies.contains_key(&trunk));
        impacts.push(impact(None, if are_running { PAUSE_FOR_MOVE } else { PAUSE_FOR_NEW_TUNNELS }, false));
    } else if old.shape != new.shape {
        impacts.push(impact(None, "traffic pauses briefly twice during the conversion", false));
    }
    if old.is_encrypted && !new.is_encrypted {
        impacts.push(impact(None, "traffic is no longer encrypted", false));
    } else if new.is_encrypted && (!old.is_encrypted || old.authentication != new.authentication) {
        impacts.push(impact(None, "traffic pauses until IPsec is up", false));
    }
    if let Some(gateway) = only_gateway(old, Some(new)) {
        impacts.push(impact(None, &format!("VMs lose their gateway to {gateway}"), true));
    }
    if old.gateway.is_some() != new.gateway.is_some() && old.trunk == new.trunk {
        impacts.push(impact(None, "traffic pauses briefly while tunnels get new keys", false));
    }
    impacts.extend(left_out(state, old, new));
    impacts
}

/// The effect of a new gateway.
pub(super) fn exposure(old: Option<&PrivateNetwork>, new: &PrivateNetwork) -> Option<Impact> {
    let gateway = only_gateway(new, old)?;
    let text = format!("the network is no longer isolated: every machine on {gateway} can reach its VMs");
    Some(Impact { scope: Scope::Network { network: new.id, pool: None }, text, disconnects: false })
}

/// The gateway that `network` has, and `other` lacks.
fn only_gateway<'a>(network: &'a PrivateNetwork, other: Option<&PrivateNetwork>) -> Option<&'a Gateway> {
    let other = other.and_then(|other| other.gateway.as_ref());
    network.gateway.as_ref().filter(|gateway| !other.is_some_and(|other| other.has_same_place(gateway)))
}

/// The effect of a network that is restored, or that has the name of a deleted one. Other new networks affect
/// no VM.
pub(super) fn of_new_network(state: &NetworkState, new: &PrivateNetwork) -> Option<Impact> {
    if state.has_known(new.id) {
        return Some(Impact {
            scope: Scope::Deleted(vec![new.id]),
            text: "VMs get this network back".into(),
            disconnects: false,
        });
    }
    let earlier: Vec<NetworkId> = state.deleted_named(&new.name).map(|it| it.identity.id).collect();
    let text = "this is a new network; only `asterctl network restore` reconnects the VMs of the deleted one";
    (!earlier.is_empty()).then(|| Impact {
        scope: Scope::Deleted(earlier),
        text: text.into(),
        disconnects: true,
    })
}

/// The effect on hosts that leave a network because they can't encrypt, or lack its new transport.
fn left_out(state: &NetworkState, old: &PrivateNetwork, new: &PrivateNetwork) -> Option<Impact> {
    // A static host without the transport is refused, so it gets the transport in the same change.
    let leaves = |host: &&Host| {
        new.left_out(host).is_some() && (host.xapi.is_some() || new.obstacle_on(host).is_some())
    };
    let hosts: BTreeSet<HostId> = state.participants_of(old).filter(leaves).map(|host| host.id).collect();
    let names: Listing<String> = hosts.iter().map(|host| state.host_label(*host)).collect();
    let why = if new.is_encrypted { "can't encrypt on its transport" } else { "lack its transport" };
    let text = format!("VMs lose this network on hosts that {why} ({names})");
    (!hosts.is_empty()).then_some(Impact {
        scope: Scope::Hosts { network: old.id, hosts },
        text,
        disconnects: true,
    })
}

/// The effect of changing a host, or of removing it if `new` is `None`.
pub(super) fn of_host(old: &HostConfig, new: Option<&HostConfig>) -> Option<Impact> {
    let scope = Scope::Host(old.name.clone());
    let Some(new) = new else {
        return Some(Impact {
            scope,
            text: "VMs on this host lose their networks".into(),
            disconnects: true,
        });
    };
    let mut kept = old.transports.iter().filter_map(|(name, old)| Some((old, new.transports.get(name)?)));
    let has_new_address = kept.any(|(old, new)| (old.address, old.outside) != (new.address, new.outside));
    has_new_address.then(|| Impact { scope, text: PAUSE_FOR_REBUILD.into(), disconnects: false })
}
