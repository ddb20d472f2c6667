//! The networks of one verification, and their trunks.
//!
//! A trunk is checked once. Its problems go under the names of its checked members, so the verification of
//! one network reads the same with shared tunnels as with its own.

use std::{collections::BTreeMap, sync::Arc};

use asterism_model::{
    HostId, Name, NetworkId, NetworkState, PrivateNetwork,
    trunk::{and_others, is_trunk},
};

use super::{Kind, Problem};
use crate::base::scope::Scope;

/// The networks that one verification covers.
pub(super) struct CheckedNetworks<'a> {
    state: &'a NetworkState,
    /// The networks and their trunks.
    pub scope: Scope,
    pub networks: Vec<&'a PrivateNetwork>,
    /// The networks with own tunnels, and the trunks of the others.
    pub owners: Vec<&'a PrivateNetwork>,
    pub trunks: BTreeMap<NetworkId, CheckedMembers<'a>>,
}

/// The checked members of a trunk.
pub(super) struct CheckedMembers<'a> {
    pub trunk: &'a PrivateNetwork,
    first: &'a PrivateNetwork,
    others: Arc<[NetworkId]>,
}

impl CheckedMembers<'_> {
    pub fn ids(&self) -> impl Iterator<Item = NetworkId> {
        [self.first.id].into_iter().chain(self.others.iter().copied())
    }
}

impl<'a> CheckedNetworks<'a> {
    pub fn of(state: &'a NetworkState, scope: &Scope) -> Self {
        let networks = Vec::from_iter(state.networks().values().filter(|it| scope.contains(it.id)));
        let mut groups: BTreeMap<NetworkId, Vec<&PrivateNetwork>> = BTreeMap::new();
        for network in &networks {
            groups.entry(network.trunk.unwrap_or(network.id)).or_default().push(network);
        }
        let mut checked =
            Self { state, scope: scope.clone(), networks, owners: Vec::new(), trunks: BTreeMap::new() };
        for (id, group) in groups {
            let (Some(owner), [first, others @ ..]) = (state.network_or_trunk(id), &group[..]) else {
                continue;
            };
            checked.owners.push(owner);
            if is_trunk(id) {
                let others = others.iter().map(|it| it.id).collect();
                checked.scope.add(id);
                checked.trunks.insert(id, CheckedMembers { trunk: owner, first, others });
            }
        }
        checked
    }

    /// The networks and their trunks, as far as they are in the host's pool.
    pub fn with_bridges(&self, host: HostId) -> impl Iterator<Item = &'a PrivateNetwork> {
        self.state.networks_and_trunks_at(host).filter(|it| self.scope.contains(it.id))
    }

    /// The network name that a suggested command uses for an owner of tunnels. For a trunk, this is its first
    /// checked member.
    pub fn name(&self, owner: &'a PrivateNetwork) -> &'a Name {
        &self.trunks.get(&owner.id).map_or(owner, |it| it.first).name
    }

    /// Names an owner of tunnels in a message: `blue`, or `blue and 2 other networks`.
    pub fn label(&self, owner: &'a PrivateNetwork) -> String {
        and_others(self.name(owner).as_str(), self.trunks.get(&owner.id).map_or(0, |it| it.others.len()))
    }

    /// Names some members of a trunk in a message: `blue`, or `blue and 2 other networks`.
    pub fn label_of(&self, members: &[NetworkId]) -> String {
        let [first, others @ ..] = members else { return String::new() };
        and_others(&self.state.network_label(*first), others.len())
    }

    /// Replaces the trunk in a problem by its members, or sets [`Problem::is_local`]. What is left of a
    /// former trunk is a problem of its host.
    pub fn resolve(&self, problem: &mut Problem) {
        let Some(id) = problem.network else { return };
        if is_trunk(id) {
            let members = self.trunks.get(&id);
            problem.network = members.map(|it| it.first.id);
            problem.shared_with = members.map(|it| Arc::clone(&it.others)).unwrap_or_default();
        } else {
            // The VMs of all hosts depend on a gateway.
            let is_of_gateway = matches!(problem.kind, Kind::Gateway | Kind::Detour);
            problem.is_local = problem.host.is_some() && !is_of_gateway && self.state.owner_id(id) != id;
        }
    }
}
