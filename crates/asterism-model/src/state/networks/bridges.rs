//! The name of a network's bridge in each pool.

use super::{adoption::AdoptedNetwork, network::PrivateNetwork};
use crate::{
    base::{
        id::{NetworkId, PoolId},
        short_ids::bridge_name,
    },
    state::NetworkState,
};

impl NetworkState {
    /// The name of the network's bridge on the hosts of a pool. VMs are attached to this bridge.
    pub fn bridge_in(&self, network: &PrivateNetwork, pool: PoolId) -> String {
        let adopted = network.pools.get(&pool).and_then(|attachment| attachment.adopted.as_ref());
        let of_pool = adopted.or_else(|| self.imported_into(pool, network.id));
        of_pool.map_or_else(|| bridge_name(network.id), |it| it.bridge.clone())
    }

    /// Whether a foreign network of the pool has the bridge that this network would use there.
    pub fn is_bridge_taken(&self, network: &PrivateNetwork, pool: PoolId) -> bool {
        self.has_taken_bridge(pool, network.id) && self.bridge_in(network, pool) == bridge_name(network.id)
    }

    /// Whether a foreign network of the pool has the bridge that is named after this id.
    pub fn has_taken_bridge(&self, pool: PoolId, network: NetworkId) -> bool {
        let inventory = self.pools.get(&pool).and_then(|pool| pool.xapi()?.inventory.as_ref());
        inventory.is_some_and(|it| it.taken.contains(&network))
    }

    /// The pool's object for a network, if an import has made it with another bridge.
    pub fn imported_into(&self, pool: PoolId, network: NetworkId) -> Option<&AdoptedNetwork> {
        self.pools.get(&pool)?.xapi()?.inventory.as_ref()?.imported.get(&network)
    }
}
