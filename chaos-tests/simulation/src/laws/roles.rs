//! A sick host carries the traffic of other hosts for less than a minute, and not once it is replaced.

use std::collections::BTreeSet;

use super::{
    traffic::{Loss, Traffic},
    trouble::{Culprit, Trouble},
};
use crate::sim::world::World;

#[derive(Default)]
pub struct Roles {
    /// The faults that have harmed VMs of other hosts.
    spread: BTreeSet<Trouble>,
    /// Those of them whose host has since given up its role. A drain alone does not count, since a new leader
    /// begins an unfinished move again.
    contained: BTreeSet<Trouble>,
}

impl Roles {
    pub fn judge(&mut self, world: &mut World, traffic: &Traffic) -> Result<(), String> {
        if let Some(loss) = traffic.overdue(world.now).find(|loss| third_party(loss).is_some()) {
            return Err(format!("the sick host has kept its role: {} for a minute", loss.describe(world)));
        }
        let is_back = |loss: &Loss| third_party(loss).is_some_and(|fault| self.contained.contains(&fault));
        if let Some(loss) = traffic.all().find(is_back) {
            return Err(format!("the sick host has its role again: {}", loss.describe(world)));
        }
        self.spread.extend(traffic.all().filter_map(|loss| third_party(&loss)));
        for fault in &self.spread {
            if !is_at_center(world, *fault) && self.contained.insert(*fault) {
                world.tally.count("sick centers that were replaced");
            }
        }
        Ok(())
    }
}

fn is_at_center(world: &World, fault: Trouble) -> bool {
    let state = world.consensus.state();
    let stars = state.topologies().values().flat_map(|topology| topology.stars.values());
    let mut centers = stars.filter_map(|star| world.machine_at(&state.hosts()[&star.center.holder].ovsdb));
    centers.any(|machine| fault.culprit() == Some(Culprit::Host(machine)))
}

/// The cause of a loss, if that is the fault of a host on which neither VM runs.
fn third_party(loss: &Loss) -> Option<Trouble> {
    loss.cause.filter(
        |fault| matches!(fault.culprit(), Some(Culprit::Host(it)) if !loss.pair.machines.contains(&it)),
    )
}
