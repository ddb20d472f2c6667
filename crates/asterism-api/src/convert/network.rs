//! Converts networks.

use std::collections::BTreeMap;

use asterism_model::{HostId, NetworkState, PrivateNetwork, Shape, Vni};

use super::{firewall, gateway, parse_name, shape, subnet};
use crate::{ApiError, v1};

/// A network as the state has it, without the leader's status and what [`super::Sharers`] adds.
pub fn network(state: &NetworkState, network: &PrivateNetwork) -> v1::Network {
    let topology = state.topology(network.id);
    let attachments = network.pools.iter().map(|(pool, attachment)| {
        let message = v1::PoolAttachment {
            transport: attachment.transport.to_string(),
            preferred_host: attachment.preferred_host.map(|host| host_name(state, host)),
        };
        (state.pool_label(*pool), message)
    });
    let bridges = network.pools.keys().map(|pool| (state.pool_label(*pool), state.bridge_in(network, *pool)));
    let pool_center = topology.and_then(|topology| topology.pool_center.as_ref());
    let left_out = state.hosts_in_pools_of(network).into_iter().filter_map(|host| {
        let why = network.left_out(host)?.to_string();
        Some(v1::LeftOutHost { host: state.host_label(host.id), why })
    });
    v1::Network {
        id: network.id.0,
        name: network.name.to_string(),
        description: network.description.clone(),
        encapsulation: v1::Encapsulation::from(network.encapsulation).into(),
        mtu: network.mtu.into(),
        vni: topology.map(|topology| topology.vni.get()),
        requested_vni: network.requested_vni.map(Vni::get),
        resilience: v1::Resilience::from(network.resilience).into(),
        pools: attachments.collect(),
        preferred_pool: network.preferred_pool.map(|pool| state.pool_label(pool)),
        pool_center: pool_center.map(|choice| state.pool_label(choice.holder)),
        root: topology.and_then(|topology| topology.root()).map(|host| state.host_label(host)),
        revision: network.revision,
        status: None,
        detection: v1::Detection::from(network.detection).into(),
        shape: shape::to_proto(network.shape),
        conversion: shape::conversion(state, network),
        tunnels: v1::TunnelMode::from(network.tunnels).into(),
        sharing: None,
        adoption: network.adoption.map(|adoption| v1::NetworkAdoption {
            uuid: adoption.plugin.to_string(),
            is_releasing: adoption.is_releasing,
            is_one_star: network.shape == Shape::OneStar,
        }),
        is_encrypted: network.is_encrypted,
        gateway: network.gateway.as_ref().map(gateway::to_proto),
        authentication: v1::Authentication::from(network.authentication).into(),
        left_out: left_out.collect(),
        vms: Vec::new(),
        silent_pools: Vec::new(),
        firewall: network.policy().map(|policy| firewall::summary(policy)),
        subnet: subnet::of_network(network, state.clock()),
        interfaces: subnet::interfaces(network),
        still_open: Vec::new(),
        failover_risks: Vec::new(),
        bridges: bridges.collect(),
        xapi_uuids: BTreeMap::new(),
        vm_count: None,
        vm_interfaces: Vec::new(),
    }
}

/// A host's name in its pool; a forgotten one is written by its id.
fn host_name(state: &NetworkState, id: HostId) -> String {
    state.hosts().get(&id).map_or_else(|| id.to_string(), |host| host.name.to_string())
}

/// The networks that a request asks for, by name.
///
/// # Errors
/// The name is unknown or malformed.
pub fn list_networks<'a>(
    state: &'a NetworkState,
    name: Option<&String>,
) -> Result<Vec<&'a PrivateNetwork>, ApiError> {
    let mut networks = match name {
        Some(name) => vec![state.find_network(&parse_name("network", name)?)?],
        None => state.networks().values().collect(),
    };
    networks.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(networks)
}
