//! Which hosts' targets may differ between two states, and in which networks.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkId, NetworkState, PoolId};

use crate::{
    base::scope::Scope,
    evidence::gateway::wanted,
    layout::{budget::Budget, links::Fabric, participants::Participants},
};

/// The hosts to compare after a change of the state, each with the networks concerned. The result may name
/// too many, but never too few. A host that changed itself, or whose BFD interval changed, is compared as a
/// whole.
pub fn affected(
    (before, budget_before): (&NetworkState, &Budget),
    (after, budget_after): (&NetworkState, &Budget),
) -> BTreeMap<HostId, Scope> {
    let (before, after) = (Participants::of(before), Participants::of(after));
    let mut found = AffectedHosts::default();
    let ids = |members: &Participants<'_>| {
        members.state().networks_and_trunks().map(|network| network.id).collect::<BTreeSet<NetworkId>>()
    };
    for network in ids(&before).union(&ids(&after)) {
        found.compare_network(*network, &before, &after);
    }
    found.compare_hosts(&before, &after);
    found.compare_shared_gateways(before.state(), after.state());
    found.compare_vlans(before.state(), after.state());
    found.compare_imports(before.state(), after.state());
    let paced = budget_after.changed(budget_before).chain(budget_before.changed(budget_after));
    found.scopes.extend(paced.map(|host| (host, Scope::All)));
    budget_after.changed_sentinels(budget_before).for_each(|(host, network)| found.add(host, network));
    if before.state().level() != after.state().level()
        || before.state().bfd_secret() != after.state().bfd_secret()
        || before.state().settings().set_max_revalidator != after.state().settings().set_max_revalidator
    {
        // A new feature may concern all rows.
        found.scopes.extend(after.state().hosts().keys().map(|host| (*host, Scope::All)));
    }
    found.scopes
}

#[derive(Default)]
struct AffectedHosts {
    scopes: BTreeMap<HostId, Scope>,
}

impl AffectedHosts {
    fn add(&mut self, host: HostId, network: NetworkId) {
        self.scopes.entry(host).or_insert_with(Scope::none).add(network);
    }

    fn compare_network(&mut self, id: NetworkId, before: &Participants<'_>, after: &Participants<'_>) {
        let network_of =
            |members: &Participants<'_>| members.state().network_or_trunk(id).map(|network| network.revision);
        let topology_of = |members: &Participants<'_>| {
            members.state().topologies().get(&id).map(|topology| topology.revision)
        };
        let wiring_of = |members: &Participants<'_>| {
            members
                .state()
                .topologies()
                .get(&id)
                .map_or_else(Default::default, |it| (it.wiring, it.temporary_vni, it.directed))
        };
        if network_of(before) != network_of(after) || wiring_of(before) != wiring_of(after) {
            for members in [before, after] {
                let network = members.state().network_or_trunk(id);
                for host in network.into_iter().flat_map(|network| members.of_network(network)) {
                    self.add(host.id, id);
                }
            }
        } else if topology_of(before) != topology_of(after) {
            // With a gateway, these roles decide about patches, probes and BFD intervals.
            let topologies = [before, after].map(|members| members.state().topologies().get(&id));
            for topology in topologies.into_iter().flatten().filter(|it| it.directed.is_some()) {
                let standbys = topology.stars.values().filter_map(|star| star.standby);
                let probers = topology.probers.iter().copied();
                standbys.chain(topology.root()).chain(probers).for_each(|host| self.add(host, id));
            }
            let pools = changed_stars(before.state(), after.state(), id);
            let [before, after] = [before, after].map(|members| ends(members, id, pools.as_deref()));
            let hosts: BTreeSet<HostId> = before.keys().chain(after.keys()).copied().collect();
            for host in hosts.into_iter().filter(|host| before.get(host) != after.get(host)) {
                self.add(host, id);
            }
        }
    }

    /// Whether a host may have a patch also depends on its pool's inventory, and on the other gateways.
    fn compare_vlans(&mut self, before: &NetworkState, after: &NetworkState) {
        let [then, now] = [before, after].map(|state| {
            let gateways = state.networks().values().filter_map(|it| Some((it, state.gateway_of(it)?)));
            Vec::from_iter(gateways)
        });
        if now.is_empty() || then == now && before.pools() == after.pools() {
            return;
        }
        for (network, (pool, gateway)) in now {
            for host in after.hosts_of(pool) {
                if wanted(before, network.id, gateway, host) != wanted(after, network.id, gateway, host) {
                    self.add(host.id, network.id);
                    self.add(host.id, after.owner_id(network.id));
                }
            }
        }
    }

    /// A pool's inventory says which bridge an imported network has there, and which bridges are taken.
    fn compare_imports(&mut self, before: &NetworkState, after: &NetworkState) {
        for (&id, pool) in after.pools() {
            let inventories = [before.pools().get(&id), Some(pool)].map(|it| it?.xapi()?.inventory.as_ref());
            let listed = inventories.into_iter().flatten().flat_map(|it| it.imported.keys().chain(&it.taken));
            for network in listed {
                let [old, new] =
                    inventories.map(|it| it.map(|it| (it.imported.get(network), it.taken.contains(network))));
                if old != new {
                    after.hosts_of(id).for_each(|host| self.add(host.id, *network));
                }
            }
        }
    }

    /// A trunk has the branches of its members' gateways, and the members have the probes that it chooses.
    fn compare_shared_gateways(&mut self, before: &NetworkState, after: &NetworkState) {
        for trunk in after.trunks().values() {
            let Some((pool, _)) = after.gateway_of(trunk) else { continue };
            if !before.gateways_over(trunk.id).eq(after.gateways_over(trunk.id)) {
                after.hosts_of(pool).for_each(|host| self.add(host.id, trunk.id));
            }
            let [then, now] =
                [before, after].map(|state| state.topology(trunk.id).map(|topology| &topology.probers));
            for host in [then, now].into_iter().flatten().flatten().filter(|_| then != now) {
                after.members_of(trunk.id).for_each(|member| self.add(*host, member.id));
            }
        }
    }

    /// A host that joins, leaves or is removed is the other end of its peers' tunnels.
    fn compare_hosts(&mut self, before: &Participants<'_>, after: &Participants<'_>) {
        let hosts: BTreeSet<HostId> =
            before.state().hosts().keys().chain(after.state().hosts().keys()).copied().collect();
        for id in hosts {
            let revision =
                |members: &Participants<'_>| members.state().hosts().get(&id).map(|host| host.revision);
            if revision(before) == revision(after) {
                continue;
            }
            self.scopes.insert(id, Scope::All);
            for members in [before, after] {
                let Some(host) = members.get(id) else { continue };
                for network in members.state().tunnel_owners_at(id).filter(|network| network.spans(host)) {
                    if network.is_encrypted {
                        // Every other host of the network has a carrier to it.
                        members.of_network(network).for_each(|peer| self.add(peer.id, network.id));
                        continue;
                    }
                    let Some(fabric) = Fabric::of(members, network) else { continue };
                    for peer in fabric.peers(host) {
                        self.add(peer, network.id);
                    }
                }
            }
        }
    }
}

/// What a host's target contains about one of its peers in a network.
#[derive(PartialEq, Eq)]
enum TunnelDirection {
    /// `preference` is the position among the host's uplinks; 0 is the first uplink.
    Uplink {
        preference: usize,
    },
    Downlink {
        is_drained: bool,
    },
}

/// The pools whose hosts may have other uplinks. `None`: all, since the hosts that connect the pools changed.
fn changed_stars(before: &NetworkState, after: &NetworkState, network: NetworkId) -> Option<Vec<PoolId>> {
    let (before, after) = (before.topologies().get(&network)?, after.topologies().get(&network)?);
    let differs = |pool: &PoolId| before.stars.get(pool) != after.stars.get(pool);
    let is_local = before.pool_center == after.pool_center
        && before.next_pool.or(after.next_pool).is_none()
        && before.stars.keys().eq(after.stars.keys())
        && !differs(&after.pool_center.as_ref()?.holder);
    is_local.then(|| after.stars.keys().copied().filter(differs).collect())
}

/// Both ends of the uplinks of the hosts in these pools, by host and peer.
fn ends(
    members: &Participants<'_>,
    network: NetworkId,
    pools: Option<&[PoolId]>,
) -> BTreeMap<HostId, BTreeMap<HostId, TunnelDirection>> {
    let mut ends: BTreeMap<HostId, BTreeMap<HostId, TunnelDirection>> = BTreeMap::new();
    let Some(network) = members.state().network_or_trunk(network) else { return ends };
    let Some(fabric) = Fabric::of(members, network) else { return ends };
    let pools = network.pools.keys().filter(|pool| pools.is_none_or(|pools| pools.contains(pool)));
    for host in pools.flat_map(|pool| members.of_star(network, *pool)) {
        let (host, uplinks) = (host.id, fabric.uplinks(host));
        for (preference, uplink) in uplinks.into_iter().enumerate() {
            let is_drained = members.get(uplink).is_some_and(|above| fabric.is_drained(above, host));
            ends.entry(host).or_default().insert(uplink, TunnelDirection::Uplink { preference });
            ends.entry(uplink).or_default().insert(host, TunnelDirection::Downlink { is_drained });
        }
    }
    ends
}

#[cfg(test)]
mod tests;
