//! Computes which hosts of a network reach each other when every host uses one working uplink.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkId, NetworkState, PrivateNetwork};

use super::{Kill, MAX_EXAMPLE_PAIRS};
use crate::{
    base::{tick::Tick, timing::HealthTimeouts},
    evidence::{Evidence, gateway, judge::judge},
    layout::{links::Fabric, participants::Participants},
};

/// Stands for a gateway's VLAN, which is above the root. No host has this id.
pub(super) const VLAN: HostId = HostId(0);

/// The hosts and paths that don't work.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Damage {
    pub dead: BTreeSet<HostId>,
    /// The failed paths between two hosts, the lower id first.
    pub lost: BTreeSet<[HostId; 2]>,
}

impl Damage {
    /// The damage that the evidence shows before the predicted failure.
    pub fn known(state: &NetworkState, evidence: Option<&Evidence>, timeouts: &HealthTimeouts) -> Self {
        let Some(evidence) = evidence else { return Self::default() };
        let verdicts = judge(state, evidence, timeouts, Tick(u64::MAX));
        let hosts = evidence.hosts.keys().copied();
        let dead: BTreeSet<HostId> = hosts.filter(|host| verdicts.of(*host).has_failed()).collect();
        let ways = evidence
            .hosts
            .iter()
            .flat_map(|(host, seen)| seen.paths.keys().map(|peer| ordered_pair(*host, *peer)));
        let lost = ways.filter(|[one, other]| evidence.lost_since(*one, *other).is_some()).collect();
        Self { dead, lost }
    }

    pub fn with(&self, kill: &Kill) -> Self {
        let links = kill.links.iter().map(|[one, other]| ordered_pair(*one, *other));
        Self {
            dead: self.dead.union(&kill.hosts).copied().collect(),
            lost: self.lost.iter().copied().chain(links).collect(),
        }
    }

    /// Whether both hosts and the path between them work.
    fn spares(&self, one: HostId, other: HostId) -> bool {
        !self.dead.contains(&one)
            && !self.dead.contains(&other)
            && !self.lost.contains(&ordered_pair(one, other))
    }
}

pub(super) fn ordered_pair(one: HostId, other: HostId) -> [HostId; 2] {
    [one.min(other), one.max(other)]
}

/// The network or trunk that stands for this network. Members have the same paths, but not the same VLAN.
pub(super) fn representative(state: &NetworkState, id: NetworkId) -> Option<&PrivateNetwork> {
    state.networks().get(&id).filter(|network| network.gateway.is_some()).or_else(|| state.tunnel_owner(id))
}

fn fabric_of<'a>(members: &'a Participants<'a>, network: &'a PrivateNetwork) -> Option<Fabric<'a>> {
    Fabric::of(
        members,
        network.trunk.and_then(|trunk| members.state().trunks().get(&trunk)).unwrap_or(network),
    )
}

/// The uplink that each host uses.
#[derive(Debug, Clone, Default)]
pub(super) struct ActiveUplinks {
    pub active: BTreeMap<HostId, HostId>,
}

impl ActiveUplinks {
    /// The paths before new damage, right after it, and once the bonds have switched.
    pub fn until_election(
        members: &Participants<'_>,
        network: &PrivateNetwork,
        evidence: Option<&Evidence>,
        [old, new]: [&Damage; 2],
    ) -> [Self; 3] {
        let observed =
            fabric_of(members, network).zip(evidence).map(|(fabric, seen)| Self::observed(&fabric, seen));
        let before = Self::settled(members, network, evidence, old, observed.as_ref());
        let (at_once, healed) =
            (before.without(new), Self::settled(members, network, evidence, new, Some(&before)));
        [before, at_once, healed]
    }

    /// The paths once all hosts have the choices of this state, and have noticed the damage.
    pub fn settled(
        members: &Participants<'_>,
        network: &PrivateNetwork,
        evidence: Option<&Evidence>,
        damage: &Damage,
        before: Option<&Self>,
    ) -> Self {
        let fabric = fabric_of(members, network);
        Self::of(fabric.as_ref(), members, network, damage, before).with_vlan(
            fabric.as_ref(),
            network,
            evidence,
            damage,
        )
    }

    /// The uplinks that the bonds report as active. A bond stays on its backup after a failure has ended.
    fn observed(fabric: &Fabric<'_>, evidence: &Evidence) -> Self {
        let network = fabric.network().id;
        let active = fabric.links().into_iter().filter_map(|(host, uplinks)| {
            Some((host, uplinks.into_iter().find(|uplink| evidence.sends_by(network, host, *uplink))?))
        });
        Self { active: active.collect() }
    }

    /// Lets each host keep the uplink that it used before, if that works, or else take the first that does.
    fn of(
        fabric: Option<&Fabric<'_>>,
        members: &Participants<'_>,
        network: &PrivateNetwork,
        damage: &Damage,
        before: Option<&Self>,
    ) -> Self {
        let Some(fabric) = fabric else { return Self::default() };
        let mut active = BTreeMap::new();
        for host in members.of_network(network) {
            let uplinks = fabric.uplinks(host);
            let is_drained =
                |uplink: HostId| members.get(uplink).is_some_and(|above| fabric.is_drained(above, host.id));
            // A plain port ignores a drain.
            let may_use = |uplink: &HostId| {
                damage.spares(host.id, *uplink) && (uplinks.len() == 1 || !is_drained(*uplink))
            };
            let known = before.and_then(|before| before.active.get(&host.id)).copied();
            let kept = known.filter(|uplink| uplinks.contains(uplink) && may_use(uplink));
            if let Some(uplink) = kept.or_else(|| uplinks.iter().copied().find(may_use)) {
                active.insert(host.id, uplink);
            }
        }
        Self { active }
    }

    /// Lets the live gateways without another uplink use the VLAN.
    fn with_vlan(
        mut self,
        fabric: Option<&Fabric<'_>>,
        network: &PrivateNetwork,
        evidence: Option<&Evidence>,
        damage: &Damage,
    ) -> Self {
        let unknown = Evidence::default();
        for end in
            fabric.into_iter().flat_map(|fabric| gateway::ends(fabric, network, evidence.unwrap_or(&unknown)))
        {
            if !damage.dead.contains(&end.host) && !matches!(end.vlan, Some(Err(_))) {
                self.active.entry(end.host).or_insert(VLAN);
            }
        }
        self
    }

    /// How many of these hosts reach the VLAN.
    pub fn on_vlan(&self, hosts: &[HostId]) -> usize {
        hosts.iter().filter(|host| self.path_end(**host) == VLAN).count()
    }

    /// The uplinks that still carry frames right after the failure, before it is detected.
    fn without(&self, damage: &Damage) -> Self {
        let left = self.active.iter().filter(|(host, uplink)| damage.spares(**host, **uplink));
        Self { active: left.map(|(host, uplink)| (*host, *uplink)).collect() }
    }

    /// The last host on the path toward the root. Ranks decrease along the path, so it is finite.
    fn path_end(&self, host: HostId) -> HostId {
        let mut at = host;
        for _ in 0..=self.active.len() {
            match self.active.get(&at) {
                Some(uplink) => at = *uplink,
                None => break,
            }
        }
        at
    }

    /// The number of pairs of these hosts that reach one another.
    pub fn pairs(&self, hosts: &[HostId]) -> u64 {
        let mut sizes: BTreeMap<HostId, u64> = BTreeMap::new();
        for host in hosts {
            *sizes.entry(self.path_end(*host)).or_default() += 1;
        }
        sizes.values().map(|size| size * (size - 1) / 2).sum()
    }

    /// The hosts that reach the VLAN in `self`, but not in `other`.
    pub fn off_vlan(&self, other: &Self, hosts: &[HostId]) -> BTreeSet<HostId> {
        hosts
            .iter()
            .copied()
            .filter(|host| self.path_end(*host) == VLAN && other.path_end(*host) != VLAN)
            .collect()
    }

    /// The hosts that reach, in `other`, at most half of the group that they belong to in `self`.
    pub fn split_off(&self, other: &Self, hosts: &[HostId]) -> BTreeSet<HostId> {
        let mut found = BTreeSet::new();
        for parts in self.parts(other, hosts) {
            let total: usize = parts.values().map(Vec::len).sum();
            found.extend(parts.into_values().filter(|part| part.len() * 2 <= total).flatten());
        }
        found
    }

    /// For each group of hosts that reach one another in `self`, the parts into which it falls in `other`.
    fn parts(&self, other: &Self, hosts: &[HostId]) -> impl Iterator<Item = BTreeMap<HostId, Vec<HostId>>> {
        let mut groups: BTreeMap<HostId, BTreeMap<HostId, Vec<HostId>>> = BTreeMap::new();
        for host in hosts {
            groups
                .entry(self.path_end(*host))
                .or_default()
                .entry(other.path_end(*host))
                .or_default()
                .push(*host);
        }
        groups.into_values()
    }

    /// Some pairs that reach one another in `self`, but not in `other`.
    pub fn separated_pairs(&self, other: &Self, hosts: &[HostId]) -> Vec<[HostId; 2]> {
        let mut found = Vec::new();
        for parts in self.parts(other, hosts) {
            let mut firsts = Vec::from_iter(parts.values().filter_map(|part| part.first().copied()));
            firsts.sort_unstable();
            found
                .extend(firsts.iter().skip(1).filter_map(|host| Some(ordered_pair(*firsts.first()?, *host))));
        }
        found.truncate(MAX_EXAMPLE_PAIRS);
        found
    }
}
