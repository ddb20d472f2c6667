//! Faults of the links between sites. Each pool is a site, with the controller of the same number.

use super::{
    Breakage, FaultKind,
    world::{SimEvent, World},
};

impl World {
    /// Returns whether there are several sites.
    pub(super) fn hit_site(&mut self, number: usize) -> bool {
        let (site, near, far) = self.sides_of(number);
        if far.is_empty() {
            return false;
        }
        self.watch_pools();
        let kind = self.plan[number].kind;
        if kind == FaultKind::SiteDelay {
            near.into_iter().for_each(|machine| _ = self.machines[machine].slowed.insert(number));
            return true;
        }
        if kind == FaultKind::SiteCut {
            let others = Vec::from_iter((0..self.controllers.len()).filter(|other| *other != site));
            for other in others.iter().filter(|_| site <= others.len()) {
                self.cut_controllers(number, site, *other);
            }
            for machine in 0..self.machines.len() {
                let controllers = if near.contains(&machine) { others.clone() } else { vec![site] };
                self.machines[machine].management_cuts.insert(number, controllers);
                self.watch_silence(machine);
            }
        }
        if self.broken == Some(Breakage::SitesLeak) {
            self.machines[near[0]].cut.insert(number);
        }
        self.lose_packets(number);
        true
    }

    /// Cuts the paths between the fault's site and the others. A lossy link cuts some of them for a moment.
    pub(super) fn lose_packets(&mut self, number: usize) {
        let (_, near, far) = self.sides_of(number);
        let is_lossy = self.plan[number].kind == FaultKind::SiteLoss;
        for (one, other) in near.iter().flat_map(|one| far.iter().map(move |other| (*one, *other))) {
            let cuts = self.cut_links.entry((one.min(other), one.max(other))).or_default();
            cuts.remove(&number);
            cuts.extend((!is_lossy || self.rng.network.chance(30)).then_some(number));
        }
        if is_lossy {
            let burst = self.rng.network.millis(100, 600);
            self.later(burst, SimEvent::LosesPackets(number));
        }
        self.rewire();
    }

    /// The site that a fault targets, its machines, and all others.
    fn sides_of(&self, number: usize) -> (usize, Vec<usize>, Vec<usize>) {
        let site = self.machines[self.plan[number].place % self.machines.len()].pool;
        let (near, far) = (0..self.machines.len()).partition(|machine| self.machines[*machine].pool == site);
        (site, near, far)
    }
}
