//! An index of the active hosts by pool, for everything that is derived from a state.

use std::collections::BTreeMap;

use asterism_model::{Authentication, Host, HostId, NetworkState, PoolId, PrivateNetwork, TransportName};

/// The hosts of one state that are neither leaving nor removed, indexed once for many lookups.
pub struct Participants<'a> {
    state: &'a NetworkState,
    /// The hosts of a pool with a certain transport. For encrypted networks, also by how the hosts
    /// authenticate.
    stars: BTreeMap<Option<Authentication>, Stars<'a>>,
}

type Stars<'a> = BTreeMap<PoolId, BTreeMap<&'a TransportName, Vec<&'a Host>>>;

impl<'a> Participants<'a> {
    pub fn of(state: &'a NetworkState) -> Self {
        let mut stars: BTreeMap<_, Stars<'a>> = BTreeMap::new();
        for host in state.hosts().values().filter(|host| host.is_participant()) {
            let encrypting = host.authentication().map(Some);
            for ipsec in [None].into_iter().chain(encrypting) {
                let stars = stars.entry(ipsec).or_default().entry(host.pool).or_default();
                for transport in host.transports.keys() {
                    stars.entry(transport).or_default().push(host);
                }
            }
        }
        Self { state, stars }
    }

    pub fn state(&self) -> &'a NetworkState {
        self.state
    }

    /// The host, unless it is leaving or removed.
    pub fn get(&self, host: HostId) -> Option<&'a Host> {
        self.state.hosts().get(&host).filter(|host| host.is_participant())
    }

    /// All participating hosts, ordered by id.
    pub fn all(&self) -> impl Iterator<Item = &'a Host> {
        self.state.hosts().values().filter(|host| host.is_participant())
    }

    /// The hosts of a pool that a network spans, ordered by id.
    pub fn of_star(&self, network: &PrivateNetwork, pool: PoolId) -> &[&'a Host] {
        let attachment = network.pools.get(&pool);
        let stars = self.stars.get(&network.ipsec());
        let hosts = attachment.and_then(|attachment| stars?.get(&pool)?.get(&attachment.transport));
        hosts.map_or(&[], Vec::as_slice)
    }

    pub fn of_network(&self, network: &PrivateNetwork) -> impl Iterator<Item = &'a Host> {
        network.pools.keys().flat_map(|pool| self.of_star(network, *pool)).copied()
    }
}
