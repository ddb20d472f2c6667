//! Finds the networks that an import of a VM has brought into a pool.
//!
//! Since xapi 26.1.23, such a network has our key, but a bridge of XAPI's choice. Its VMs need it as it is.

use std::collections::BTreeMap;

use asterism_model::{
    AdoptedNetwork, FeatureLevel, NetworkId, NetworkState, ObservedPool, PoolId, PoolInventory,
    PoolNetworkKey,
};

/// The value for [`PoolInventory::imported`].
pub(crate) fn imported(
    state: &NetworkState,
    pool: PoolId,
    inventory: &PoolInventory,
    observed: &ObservedPool,
) -> BTreeMap<NetworkId, AdoptedNetwork> {
    let Some(cluster) = state.cluster().filter(|_| state.level() >= FeatureLevel::IMPORTS) else {
        return BTreeMap::new();
    };
    let mut with_key: BTreeMap<NetworkId, Vec<AdoptedNetwork>> = BTreeMap::new();
    for network in observed.networks.values() {
        if let Some(key) = network.key.parse::<PoolNetworkKey>().ok().filter(|key| key.cluster == cluster.id)
        {
            let found = AdoptedNetwork { uuid: network.uuid, bridge: network.bridge.clone() };
            with_key.entry(key.network).or_default().push(found);
        }
    }
    let is_adopted =
        |id| state.networks().get(&id).and_then(|it| it.pools.get(&pool)?.adopted.as_ref()).is_some();
    let choose = |(id, mut found): (NetworkId, Vec<AdoptedNetwork>)| {
        // A second network with the key takes nothing from the VMs of the first.
        if found.len() > 1 {
            found.retain(|it| Some(it) == state.imported_into(pool, id));
        }
        // A key on the network of a NIC or VLAN, or on the hosts' internal one, must not lead tunnels there.
        let is_private = |bridge: &str| bridge.starts_with("xapi") && inventory.network(bridge).is_none();
        found.pop().filter(|it| is_private(&it.bridge) && !is_adopted(id)).map(|network| (id, network))
    };
    with_key.into_iter().filter_map(choose).collect()
}
