//! Chooses the hosts that probe each other through a gateway's VLAN, and makes planned moves wait for them.
//!
//! A silent host stays in the set. Without its probes it would look healthy, and be elected again.

use std::collections::BTreeSet;

use asterism_model::{FeatureLevel, Host, HostId, Star};

use super::Succession;
use crate::{
    Tick,
    gateway::{Contact, Obstacle, Probes, Proof},
};

/// Two hosts can tell that one of them is at fault. Three can tell which.
const ENOUGH: usize = 3;
/// No further host is tried when so many live ones probe.
const MOST: usize = 6;

impl Succession<'_> {
    /// The set after one step.
    pub fn probers(&self) -> BTreeSet<HostId> {
        let Some((star, hosts)) = self.probing_star() else { return BTreeSet::new() };
        let current = &self.topology.probers;
        let can_probe = |host: &&Host| match self.election.vlan(host) {
            None => current.contains(&host.id),
            Some(found) => matches!(found, Ok(_) | Err(Obstacle::NoLink { .. } | Obstacle::Silent { .. })),
        };
        let has_role = |host: &Host| {
            let preferred = self.network.pools.get(&host.pool).and_then(|it| it.preferred_host);
            [Some(star.center.holder), star.standby, star.next.map(|it| it.host), preferred]
                .contains(&Some(host.id))
        };
        let (mut chosen, mut others): (Vec<&Host>, Vec<&Host>) = hosts
            .iter()
            .copied()
            .filter(can_probe)
            .partition(|host| has_role(host) || current.contains(&host.id));
        let lives = |host: &Host| self.election.failure(host.id).is_none();
        let is_useful = |host: &Host| lives(host) && self.election.vlan_rank(host) < (false, Proof::Disputed);
        let mut useful = Vec::from_iter(chosen.iter().copied().filter(|host| is_useful(host)));
        if useful.len() < ENOUGH {
            others.retain(|host| self.election.verdicts.of(host.id).is_able() && is_useful(host));
            others.sort_by_key(|host| (!host.is_eligible(), self.election.load.score(host)));
            let room = MOST.saturating_sub(chosen.iter().filter(|host| lives(host)).count());
            chosen.extend(others.into_iter().take(room.min(ENOUGH - useful.len())));
        } else if self.all_hear_each_other(&useful) {
            useful.sort_by_key(|host| (!has_role(host), !host.is_eligible()));
            chosen.retain(|host| {
                has_role(host) || lives(host) && useful[ENOUGH..].iter().all(|it| it.id != host.id)
            });
        }
        chosen.iter().map(|host| host.id).collect()
    }

    /// Since when a host that is available since `since` could replace a working center, or why it can't.
    pub(super) fn with_proof(&self, host: &Host, center: HostId, since: Tick) -> Result<Tick, String> {
        let works = |host: &Host| self.election.vlan(host).is_some_and(|found| found.is_ok());
        let is_kept = |center: &Host| center.is_eligible() && self.election.vlan_obstacle(center).is_none();
        if self.probing_star().is_none() || !works(host) || !self.host(center).is_some_and(is_kept) {
            return Ok(since);
        }
        self.probes().proven_since(host.id).map(|proven| proven.max(since)).ok_or_else(unproven)
    }

    /// A center whose VLAN is proven hands over only to a host whose VLAN is too.
    pub(super) fn check_proof(&self, center: &Host, successor: &Host) -> Result<(), String> {
        let is_proven = |host: &Host| self.election.vlan_rank(host) == (false, Proof::Proven);
        if is_proven(center) && !is_proven(successor) { Err(unproven()) } else { Ok(()) }
    }

    /// The star of the gateway's pool and its hosts, if they may have probes.
    fn probing_star(&self) -> Option<(&Star, &[&Host])> {
        let (pool, _) = self.election.gateway?;
        let star = self.topology.directed.and(self.topology.stars.get(&pool))?;
        let is_open = self.members.state().level() >= FeatureLevel::VLAN_PROBES;
        is_open.then(|| (star, self.members.of_star(self.network, pool)))
    }

    fn all_hear_each_other(&self, hosts: &[&Host]) -> bool {
        let hears =
            |one, other| one == other || self.probes().contact(one, other).is_some_and(Contact::is_steady);
        hosts.iter().all(|one| hosts.iter().all(|other| hears(one.id, other.id)))
    }

    fn probes(&self) -> Probes<'_> {
        Probes { evidence: self.election.evidence, network: self.network.id }
    }
}

fn unproven() -> String {
    "not proven to reach the gateway's VLAN".into()
}
