//! Finds the bridges of a pool that are named like one of our networks, but belong to another one.
//!
//! A host knows a pool's bridge by its name. Tunnels there would lead the other network's VMs into ours.

use std::collections::BTreeSet;

use asterism_model::{
    ClusterId, NetworkId, NetworkState, ObservedPool, PoolId, PoolNetworkKey, PrivateNetwork, bridge_name,
    bridge_network,
};

/// The ids that these bridges are named after.
pub(super) fn taken_bridges(observed: &ObservedPool, cluster: ClusterId) -> BTreeSet<NetworkId> {
    let without_key = observed.foreign_bridges.iter().filter_map(|bridge| bridge_network(bridge));
    let with_other_key = observed.networks.values().filter_map(|found| {
        let network = bridge_network(&found.bridge)?;
        (found.key.parse().ok() != Some(PoolNetworkKey { cluster, network })).then_some(network)
    });
    without_key.chain(with_other_key).collect()
}

/// A network that would begin to use a taken bridge of the pool. `next` gives the state after a change, and
/// is called only if a bridge is taken.
pub fn network_on_taken_bridge<'a>(
    state: &NetworkState,
    next: impl FnOnce() -> Option<&'a NetworkState>,
    (pool, observed): (PoolId, &ObservedPool),
) -> Option<&'a PrivateNetwork> {
    let mut taken = taken_bridges(observed, state.cluster()?.id);
    taken.retain(|id| state.networks().get(id).is_none_or(|it| !it.pools.contains_key(&pool)));
    let next = taken.first().and_then(|_| next())?;
    let mut networks = taken.iter().filter_map(|id| next.networks().get(id));
    networks.find(|it| it.pools.contains_key(&pool) && next.bridge_in(it, pool) == bridge_name(it.id))
}
