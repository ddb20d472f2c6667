//! Which pools a leader reads first, if it has many hosts to read.

use std::collections::BTreeSet;

use asterism_model::{NetworkState, PoolId};

use crate::reconciler::Event;

/// The pools to read first after these events: each pool with a host that does not answer, since that host
/// may be a center, and the pools of networks that have changed after the `known` revision.
pub fn urgent_pools(state: &NetworkState, known: u64, events: &[Event]) -> BTreeSet<PoolId> {
    let mut pools = BTreeSet::new();
    for event in events {
        if let Event::SessionLost { host, .. } = event {
            pools.extend(state.pool_of(*host));
        } else if let Event::State(state) = event {
            let has_moved = |id| state.topology(id).is_some_and(|topology| topology.revision > known);
            let changed = state.networks().values().filter(|it| it.revision > known || has_moved(it.id));
            pools.extend(changed.flat_map(|network| network.pools.keys()));
        }
    }
    pools
}

/// The pools of the network that changed last. The client that asked for this change may have waited since
/// before this leadership.
pub fn latest_pools(state: &NetworkState) -> BTreeSet<PoolId> {
    let latest = state.networks().values().max_by_key(|network| network.revision);
    latest.into_iter().flat_map(|network| network.pools.keys().copied()).collect()
}
