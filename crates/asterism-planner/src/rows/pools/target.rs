//! Derives the desired XAPI objects of one pool from the state.

use std::collections::BTreeMap;

use asterism_model::{
    HostId, NetworkId, NetworkState, PoolAdoption, PoolId, PoolTarget, PrivateNetwork, TargetPoolNetwork,
    TunnelStatus,
};

use crate::layout::participants::Participants;

/// All that Asterism wants in a pool's XAPI; `None` for a static pool, and before the cluster has an
/// identity. `status` returns how far a host is joined to a network, if that is known.
pub fn pool_target(
    state: &NetworkState,
    pool: PoolId,
    status: impl Fn(HostId, NetworkId) -> Option<TunnelStatus>,
) -> Option<PoolTarget> {
    let cluster = state.cluster()?.id;
    let xapi = state.pools().get(&pool)?.xapi()?;
    let members = Participants::of(state);
    let carried = state.networks().values().filter(|network| network.pools.contains_key(&pool));
    let networks: BTreeMap<NetworkId, TargetPoolNetwork> = carried
        .filter_map(|network| Some((network.id, of_network(&members, network, pool, &status)?)))
        .collect();
    // Hosts that stopped listening to us would keep the remains of the last network.
    let is_controlled = xapi.has_carried || !networks.is_empty();
    let had_our_authority = xapi.authority.as_ref().is_some_and(|known| known.other.is_none());
    let gateways = state.networks().values().filter_map(|network| state.gateway_of(network));
    let plugged = gateways
        .filter(|(its, it)| *its == pool && state.change_of(it).is_none())
        .filter_map(|(_, it)| it.bridge.parse().ok())
        .collect();
    Some(PoolTarget { pool, cluster, is_controlled, had_our_authority, networks, plugged })
}

fn of_network(
    members: &Participants<'_>,
    network: &PrivateNetwork,
    pool: PoolId,
    status: &impl Fn(HostId, NetworkId) -> Option<TunnelStatus>,
) -> Option<TargetPoolNetwork> {
    // Liveness is ignored here: a host that is down has its objects too.
    let hosts = members.of_star(network, pool).iter();
    let hosts = hosts.filter_map(|host| Some((host.xapi.as_ref()?.uuid, status(host.id, network.id))));
    let attachment = network.pools.get(&pool)?;
    let adopted = attachment.adopted.as_ref();
    Some(TargetPoolNetwork {
        adoption: adopted
            .map(|adopted| PoolAdoption { uuid: adopted.uuid, is_releasing: network.is_releasing() }),
        label: network.name.to_string(),
        description: network.description.clone(),
        bridge: members.state().bridge_in(network, pool),
        mtu: network.mtu,
        protocol: network.encapsulation,
        transport: attachment.transport.clone(),
        hosts: hosts.collect(),
        vni: members.state().topology(network.id).map(|topology| topology.vni),
        fail_mode: network
            .member_record()
            .map(|it| if it.policy().fails_closed() { "secure" } else { "standalone" }),
    })
}
