//! A sick host carries the traffic of other hosts for less than a minute, and never again after that.

use std::collections::BTreeSet;

use super::{
    traffic::{Loss, Traffic},
    trouble::{Culprit, Trouble},
};
use crate::sim::world::World;

#[derive(Default)]
pub struct Roles {
    /// The faults that harmed VMs of other hosts at the last look.
    spreading: BTreeSet<Trouble>,
    /// The faults that have stopped doing so.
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
        let spreading = traffic.all().filter_map(|loss| third_party(&loss)).collect();
        for fault in std::mem::replace(&mut self.spreading, spreading).difference(&self.spreading) {
            world.tally.count("sick centers that were replaced");
            self.contained.insert(*fault);
        }
        Ok(())
    }
}

/// The cause of a loss, if that is the fault of a host on which neither VM runs.
fn third_party(loss: &Loss) -> Option<Trouble> {
    loss.cause.filter(
        |fault| matches!(fault.culprit(), Some(Culprit::Host(it)) if !loss.pair.machines.contains(&it)),
    )
}
