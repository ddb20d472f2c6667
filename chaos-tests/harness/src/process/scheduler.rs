//! Executes a plan: injects and heals each fault on time, and supervises controllers and VMs.

use std::{collections::VecDeque, time::Duration};

use asterism_lab::{LabError, Result, wait};

use super::{
    Planned,
    nemesis::{self, Injected, Installed},
    plan::seconds,
    run_report::{FaultRecord, Outcome},
    world::World,
};
use crate::sim::Rng;

/// Interval between checks for due faults.
const TICK: Duration = Duration::from_millis(20);
/// Interval between the more expensive checks of controllers and VMs.
const ROUNDS_MS: u64 = 300;
/// Interval between saves of the pools' databases. Real pools take minutes.
const SAVES_MS: u64 = 8_000;

/// A fault that is not healed yet.
struct Active {
    /// Index of the fault's record.
    number: usize,
    heal_at_ms: u64,
    installed: Installed,
}

pub(super) struct Scheduler<'a> {
    pub fault_records: Vec<FaultRecord>,
    active: Vec<Active>,
    last_round_ms: u64,
    last_save_ms: u64,
    print: &'a mut dyn FnMut(&str),
}

impl<'a> Scheduler<'a> {
    pub fn new(print: &'a mut dyn FnMut(&str)) -> Self {
        Self { fault_records: Vec::new(), active: Vec::new(), last_round_ms: 0, last_save_ms: 0, print }
    }

    /// Executes the plan for `length`, then heals the remaining faults.
    ///
    /// # Errors
    /// When the laboratory itself fails.
    pub fn execute(&mut self, world: &mut World, plan: &[Planned], length: Duration) -> Result<()> {
        world.save_pools()?;
        let began = world.record.now_ms();
        self.last_save_ms = began;
        let end = began + u64::try_from(length.as_millis()).unwrap_or(u64::MAX);
        let mut plan: VecDeque<&Planned> = plan.iter().collect();
        // With a deliberate bug, stop at the first violation.
        let is_over = |world: &World| {
            world.record.now_ms() >= end || (world.options.broken.is_some() && world.record.has_found())
        };
        while !is_over(world) {
            let now = world.record.now_ms();
            if let Some(planned) = plan.pop_front_if(|planned| began + planned.at_ms <= now) {
                self.inject(world, planned)?;
            } else if let Some(due) = self.active.iter().position(|active| active.heal_at_ms <= now) {
                let active = self.active.remove(due);
                self.heal(world, active)?;
            } else {
                self.supervise(world)?;
                wait::pause(TICK);
            }
        }
        while !self.active.is_empty() {
            let active = self.active.remove(0);
            self.heal(world, active)?;
        }
        world.enable_hosts()
    }

    fn inject(&mut self, world: &mut World, planned: &Planned) -> Result<()> {
        let nemesis = nemesis::find(&planned.fault).expect("plans contain only known faults");
        world.supervise_controllers()?;
        let from_ms = world.record.now_ms();
        let injected = match (nemesis.inject)(world, &mut Rng::of(planned.seed, nemesis.name)) {
            // The process has just exited by itself. Another check reports that.
            Err(error @ LabError::WrongState { .. }) => Injected::Skipped(error.chain()),
            injected => injected?,
        };
        let (outcome, what, installed) = match injected {
            Injected::Installed(installed) => (Outcome::Installed, installed.what.clone(), Some(installed)),
            Injected::Indeterminate(installed) => {
                (Outcome::Indeterminate, installed.what.clone(), Some(installed))
            }
            Injected::Skipped(why) => (Outcome::Skipped, why, None),
        };
        (self.print)(&format!("{:>7.1} s  {:<12} {what}", seconds(from_ms), planned.fault));
        let now = world.record.now_ms();
        let fault = planned.fault.clone();
        self.fault_records.push(FaultRecord {
            place: planned.place,
            fault,
            outcome,
            what,
            from_ms,
            until_ms: now,
        });
        if let Some(installed) = installed {
            // Injection can be slow: a controller that stops gracefully first looks for a successor.
            world.occupy(&installed.controllers, &installed.hosts, from_ms);
            let number = self.fault_records.len() - 1;
            self.active.push(Active { number, heal_at_ms: now + planned.lasts_ms, installed });
        }
        Ok(())
    }

    /// Takes the fault's next step, or else repairs it.
    fn heal(&mut self, world: &mut World, mut active: Active) -> Result<()> {
        if let Some((step, wait_ms)) = active.installed.steps.pop_front() {
            step(world)?;
            self.active.push(Active { heal_at_ms: world.record.now_ms() + wait_ms, ..active });
            return Ok(());
        }
        let Installed { controllers, hosts, heal, .. } = active.installed;
        heal(world)?;
        world.release(&controllers, &hosts);
        self.fault_records[active.number].until_ms = world.record.now_ms();
        Ok(())
    }

    fn supervise(&mut self, world: &mut World) -> Result<()> {
        let now = world.record.now_ms();
        if now < self.last_round_ms + ROUNDS_MS {
            return Ok(());
        }
        self.last_round_ms = now;
        if now >= self.last_save_ms + SAVES_MS {
            self.last_save_ms = now;
            world.save_pools()?;
        }
        world.supervise_controllers()?;
        nemesis::await_readmissions(world);
        nemesis::record_detours(world)?;
        nemesis::restore_what_is_due(world);
        world.plug_vms()
    }
}
