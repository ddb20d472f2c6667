//! Lists the paths that tunnels use, and asks for new results where a change depends on them.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::{replace, take},
};

use asterism_model::{Cause, HostId, NetworkId, NetworkState, PrivateNetwork, trunk::TAG_OVERHEAD};

use super::{MeasuredPath, Pair, PathHistory, PathTable, pair_of};
use crate::{
    base::tick::Tick,
    layout::{links::Fabric, participants::Participants},
};

/// What shared tunnels add to the payload of a network's frames.
pub fn tag_size(network: &PrivateNetwork) -> u16 {
    network.trunk.map_or(0, |_| TAG_OVERHEAD)
}

/// The two hosts of each tunnel of a network. In stars, the host that is farther from the root comes first.
pub fn tunnel_pairs(fabric: &Fabric<'_>) -> impl Iterator<Item = [HostId; 2]> {
    let of_stars =
        fabric.links().into_iter().flat_map(|(host, uplinks)| uplinks.into_iter().map(move |up| [host, up]));
    of_stars.chain(fabric.direct_links())
}

impl PathTable {
    /// Lists the paths of the state's tunnels anew. Asks for a result of each path that is new, has other
    /// frame sizes, or leads to a future center.
    pub(crate) fn survey(&mut self, state: &NetworkState, now: Tick) {
        let old_sizes = replace(&mut self.sizes, sizes(state));
        let old_successors = replace(&mut self.successors, successors(state));
        let (old_paths, members) = (take(&mut self.paths), Participants::of(state));
        for fabric in state.tunnel_owners().filter_map(|owner| Fabric::of(&members, owner)) {
            let owner = fabric.network();
            let is_resized = old_sizes.get(&owner.id) != self.sizes.get(&owner.id);
            for hosts in tunnel_pairs(&fabric) {
                let Some(pair) = pair_of(state, owner, hosts) else { continue };
                let is_new = |role| self.successors.contains(&role) && !old_successors.contains(&role);
                let has_successor = hosts.iter().any(|host| is_new((owner.id, *host)));
                let path = self.ensure_path(pair, owner);
                path.has_tunnel = true;
                if is_resized || has_successor || !old_paths.contains_key(&pair) {
                    path.asked_at = Some(now);
                }
            }
        }
        for (pair, old) in old_paths {
            self.carry_over(state, pair, old, now);
        }
        self.hosts.retain(|host, _| state.hosts().contains_key(host));
        self.revision = state.revision();
    }

    /// Carries over what is known of a path. A path that has lost its tunnel stays, since it may still show
    /// who is sick.
    fn carry_over(&mut self, state: &NetworkState, pair: Pair, old: MeasuredPath, now: Tick) {
        let hosts = pair.map(|end| end.host);
        let is_possible = |owner: &&PrivateNetwork| {
            hosts.iter().all(|host| state.hosts().get(host).is_some_and(|host| owner.spans(host)))
                && pair_of(state, owner, hosts) == Some(pair)
        };
        if !self.paths.contains_key(&pair)
            && let Some(owner) = state.network_or_trunk(old.network).filter(is_possible)
        {
            self.ensure_path(pair, owner);
        }
        let Some(new) = self.paths.get_mut(&pair) else { return };
        let MeasuredPath { has_tunnel, network, size, is_encrypted, .. } = *new;
        let is_larger = size > old.size || is_encrypted && !old.is_encrypted || has_tunnel && !old.has_tunnel;
        let asked_at = is_larger.then_some(now).or(new.asked_at).or(old.asked_at);
        *new = MeasuredPath { has_tunnel, network, size, is_encrypted, asked_at, ..old };
    }

    /// Adds the path if it is new, and makes its tests cover the frames of this owner of tunnels.
    pub(super) fn ensure_path(&mut self, pair: Pair, owner: &PrivateNetwork) -> &mut MeasuredPath {
        let size = self.largest_payload_of(owner);
        let path = self.paths.entry(pair).or_insert_with(|| MeasuredPath {
            has_tunnel: false,
            history: PathHistory::default(),
            culprit: None,
            network: owner.id,
            size,
            is_encrypted: false,
            asked_at: None,
            tested_at: None,
            silent_tests: 0,
            is_uncounted: true,
            debts: Default::default(),
        });
        if size > path.size {
            (path.network, path.size) = (owner.id, size);
        }
        path.is_encrypted |= owner.is_encrypted;
        path
    }

    pub(super) fn largest_payload_of(&self, owner: &PrivateNetwork) -> u16 {
        self.sizes.get(&owner.id).copied().unwrap_or(owner.mtu)
    }
}

/// The largest payload of each owner of tunnels. An owner is listed once it has a topology.
fn sizes(state: &NetworkState) -> BTreeMap<NetworkId, u16> {
    let mut sizes = BTreeMap::new();
    for network in state.networks().values().filter(|it| state.topology(it.id).is_some()) {
        let size = sizes.entry(state.owner_id(network.id)).or_insert(0);
        *size = (network.mtu + tag_size(network)).max(*size);
    }
    sizes
}

/// The hosts that are about to become a center or the root. Their paths are tested before they take over. The
/// successor of a sick center is left out: it has just been compared with that center, and each further round
/// costs traffic.
fn successors(state: &NetworkState) -> BTreeSet<(NetworkId, HostId)> {
    let all = state.topologies().iter().flat_map(|(network, topology)| {
        let root = topology.next_pool.and_then(|next| Some(topology.stars.get(&next.pool)?.center.holder));
        let centers = topology
            .stars
            .values()
            .filter_map(|star| Some(star.next.filter(|it| it.cause != Cause::Sick)?.host));
        centers.chain(root).map(|host| (*network, host))
    });
    all.collect()
}
