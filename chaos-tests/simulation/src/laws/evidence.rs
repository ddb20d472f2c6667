//! The second law: taking evidence away never improves a verdict, and never ends an alarm.
//!
//! No trial repairs a fault. So the alarms that stand when evidence is taken away are a floor, and `verify`
//! must keep failing. Only a real improvement lowers the floor: a fault stops harming some pair of VMs.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::problem::Severity;

use super::{
    report::Report,
    traffic::{Loss, Traffic},
    trouble::Trouble,
};
use crate::sim::world::World;

#[derive(Default)]
pub struct Floor {
    /// For each fault that had an alarm when evidence was taken away: the alarm's severity.
    alarms: BTreeMap<Trouble, Severity>,
    /// The losses at the last look.
    losses: BTreeSet<Loss>,
}

impl Floor {
    /// Notes the alarms before `next` is injected.
    pub fn before(&mut self, next: Trouble, world: &World, earlier: &[Trouble]) {
        if next.takes_evidence() {
            self.alarms.extend(earlier.iter().filter_map(|it| Some((*it, severity(world, *it)?))));
        } else {
            // A further fault may become the cause under which an earlier one is listed.
            self.alarms.clear();
        }
    }

    pub fn judge(&mut self, world: &mut World, traffic: &Traffic, report: &Report) -> Result<(), String> {
        let before = std::mem::replace(&mut self.losses, traffic.all().collect());
        for fault in before.difference(&self.losses).filter_map(|loss| loss.cause) {
            self.alarms.entry(fault).and_modify(|floor| *floor = Severity::Warning);
        }
        for (fault, floor) in &self.alarms {
            world.tally.count("alarms that had to outlast their evidence");
            if report.passes() {
                return Err(format!("`verify` passes again, but {fault:?} is not repaired"));
            }
            let severity = severity(world, *fault);
            if severity < Some(*floor) {
                return Err(format!("the alarm for {fault:?} has fallen from {floor:?} to {severity:?}"));
            }
        }
        Ok(())
    }
}

/// The worst severity among the open alarms that name a fault.
fn severity(world: &World, fault: Trouble) -> Option<Severity> {
    let open = world.consensus.state().alarms().open.iter();
    open.filter(|(id, _)| fault.is_named_by(world, id)).map(|(_, alarm)| alarm.severity()).max()
}
