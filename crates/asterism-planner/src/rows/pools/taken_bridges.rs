//! Finds the bridges of a pool that are named like one of our networks, but belong to another one.
//!
//! A host knows a pool's bridge by its name. Tunnels there would lead the other network's VMs into ours.

use std::collections::BTreeSet;

use asterism_model::{
    ClusterId, FeatureLevel, NetworkId, NetworkState, ObservedPool, PoolId, PoolNetworkKey, bridge_network,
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

/// The value for [`asterism_model::PoolInventory::taken`]. A bridge that one of our networks has used so far
/// has only lost its key, and its VMs keep their tunnels.
pub(crate) fn taken(state: &NetworkState, pool: PoolId, observed: &ObservedPool) -> BTreeSet<NetworkId> {
    let Some(cluster) = state.cluster().filter(|_| state.level() >= FeatureLevel::IMPORTS) else {
        return BTreeSet::new();
    };
    let recorded = state.pools().get(&pool).and_then(|pool| pool.xapi()?.inventory.as_ref());
    let is_in_use = |id: &NetworkId| {
        state.networks().get(id).is_some_and(|network| network.pools.contains_key(&pool))
            && recorded.is_some_and(|inventory| !inventory.taken.contains(id))
    };
    taken_bridges(observed, cluster.id).into_iter().filter(|id| !is_in_use(id)).collect()
}
