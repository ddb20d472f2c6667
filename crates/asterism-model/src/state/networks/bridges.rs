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

    /// The pool's object for a network, if an import has made it with another bridge.
    pub fn imported_into(&self, pool: PoolId, network: NetworkId) -> Option<&AdoptedNetwork> {
        self.pools.get(&pool)?.xapi()?.inventory.as_ref()?.imported.get(&network)
    }
}
