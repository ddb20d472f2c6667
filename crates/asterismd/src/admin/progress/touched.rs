//! The networks and hosts that a change touches. A wait looks at nothing else.

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::v1::{self, goal::Wanted};
use asterism_model::{Host, HostId, NetworkId, NetworkState, PoolId, PrivateNetwork, config::Resource};

#[derive(Debug, Default)]
pub(super) struct Touched {
    /// Networks and hosts whose configuration is named. Nothing in them may be broken.
    pub networks: BTreeSet<NetworkId>,
    pub hosts: BTreeSet<HostId>,
    /// Networks whose tunnels must all be up. Includes `networks`.
    pub tunnels: BTreeSet<NetworkId>,
    /// Networks whose rows must be written. Includes `tunnels`, the networks of `hosts`, and their trunks.
    pub rows: BTreeSet<NetworkId>,
    /// The pools whose hosts may have to change.
    pub pools: BTreeSet<PoolId>,
}

impl Touched {
    pub fn by(state: &NetworkState, request: &v1::AwaitRequest) -> Self {
        let mut touched = Self::default();
        if request.goals.is_empty() {
            touched.add_changed(state, request.revision);
        }
        let by_name: BTreeMap<_, _> = state.networks().values().map(|it| (&it.name, it)).collect();
        for goal in &request.goals {
            match goal.resource.parse() {
                Ok(Resource::Network(name)) => touched.add_network(state, goal, by_name.get(&name).copied()),
                Ok(Resource::Host(name)) => {
                    let Some(pool) = state.pool_named(&name.pool) else { continue };
                    let host = state.host_named(&name);
                    touched.hosts.extend(host.map(|host| host.id));
                    touched.pools.insert(pool.id);
                    let networks = state.networks_in(pool.id);
                    touched.rows.extend(networks.clone().map(|it| it.id));
                    if !host.is_some_and(Host::is_eligible) {
                        // Other hosts have taken its roles.
                        let since = host.map_or(request.revision, |host| host.revision);
                        touched
                            .tunnels
                            .extend(networks.map(|it| it.id).filter(|id| has_moved(state, *id, since)));
                    }
                }
                Ok(Resource::Pool(name)) => touched.pools.extend(state.pool_named(&name).map(|pool| pool.id)),
                Ok(Resource::Cluster) if goal.wanted == Some(Wanted::NewKeys(true)) => {
                    touched
                        .tunnels
                        .extend(state.networks().values().filter(|it| it.is_encrypted).map(|it| it.id));
                }
                Ok(Resource::Cluster) => {
                    touched.tunnels.extend(state.networks().keys());
                    touched.pools.extend(state.pools().keys());
                }
                Ok(Resource::Settings) | Err(_) => {}
            }
        }
        touched.tunnels.extend(&touched.networks);
        touched.rows.extend(&touched.tunnels);
        touched.rows.append(&mut owners(state, &touched.rows));
        touched.pools.extend(records(state, &touched.rows).flat_map(|network| network.pools.keys()));
        touched
    }

    /// A removal leaves no record with a revision, so all rows count.
    fn add_changed(&mut self, state: &NetworkState, revision: u64) {
        self.networks.extend(state.networks().values().filter(|it| it.revision >= revision).map(|it| it.id));
        self.hosts.extend(state.hosts().values().filter(|it| it.revision >= revision).map(|it| it.id));
        self.tunnels.extend(state.networks().keys().filter(|id| has_moved(state, **id, revision)));
        self.rows.extend(state.networks().keys());
        self.pools.extend(state.pools().keys());
    }

    fn add_network(&mut self, state: &NetworkState, goal: &v1::Goal, network: Option<&PrivateNetwork>) {
        let is_move = matches!(goal.wanted, Some(Wanted::StarCenter(_) | Wanted::PoolCenter(_)));
        let set = if is_move { &mut self.tunnels } else { &mut self.networks };
        set.extend(network.map(|it| it.id));
        // Without a withdrawal, a deleted network may have been anywhere.
        let is_left = |pool: &str| {
            goal.withdrawal.as_ref().map_or(network.is_none(), |it| it.pools.iter().any(|left| left == pool))
        };
        self.pools
            .extend(state.pools().values().filter(|pool| is_left(pool.name.as_str())).map(|pool| pool.id));
    }
}

/// The trunks and networks whose tunnels these networks use.
pub(super) fn owners(state: &NetworkState, networks: &BTreeSet<NetworkId>) -> BTreeSet<NetworkId> {
    networks.iter().map(|network| state.owner_id(*network)).collect()
}

/// Leaves out trunks.
pub(super) fn records<'a>(
    state: &'a NetworkState,
    networks: &BTreeSet<NetworkId>,
) -> impl Iterator<Item = &'a PrivateNetwork> {
    networks.iter().filter_map(|id| state.networks().get(id))
}

fn has_moved(state: &NetworkState, network: NetworkId, since: u64) -> bool {
    state.topology(network).is_some_and(|topology| topology.revision >= since)
}
