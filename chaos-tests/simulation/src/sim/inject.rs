//! Injects and repairs the planned faults.

use std::{collections::BTreeSet, time::Duration};

use super::{
    Fault, FaultKind, paths,
    world::{FIRST_PHASE, SimEvent, World},
};

impl World {
    pub fn begin_fault(&mut self, number: usize) {
        let fault = self.plan[number];
        if self.healing.is_some() || self.now > FIRST_PHASE {
            return;
        }
        self.trace.note(self.now, format_args!("fault {number} begins: {fault}"));
        if !self.hit(number) {
            return;
        }
        *self.tally.faults.entry(fault.kind).or_default() += 1;
        self.on.insert(number);
        self.later(fault.lasts, SimEvent::FaultEnds(number));
    }

    /// Injects a fault that is not planned, and is never repaired.
    pub fn add_fault(&mut self, kind: FaultKind, place: usize, other: usize) {
        self.plan.push(Fault { at: self.now, lasts: paths::LASTING, kind, place, other });
        let number = self.plan.len() - 1;
        assert!(self.hit(number), "{kind} has no target");
        self.on.insert(number);
    }

    /// The controller that a fault targets.
    fn controller_of(&self, number: usize) -> usize {
        let fault = self.plan[number];
        match self.consensus.leader.filter(|_| fault.other.is_multiple_of(2)) {
            Some(leader) => leader,
            None => fault.place % self.controllers.len(),
        }
    }

    /// Injects a fault. Returns whether it had a target.
    fn hit(&mut self, number: usize) -> bool {
        let fault = self.plan[number];
        let machine = fault.place % self.machines.len();
        let side = fault.place.checked_rem(self.sides.len());
        match fault.kind {
            FaultKind::Kill => self.kill(number, self.controller_of(number)),
            FaultKind::KillAll => {
                (0..self.controllers.len()).for_each(|controller| self.kill(number, controller))
            }
            FaultKind::Pause => {
                let controller = self.controller_of(number);
                self.controllers[controller].paused.insert(number);
            }
            FaultKind::Isolate => {
                let controller = self.controller_of(number);
                for other in (0..self.controllers.len()).filter(|other| *other != controller) {
                    self.cut_controllers(number, controller, other);
                }
            }
            FaultKind::CutPair => {
                let one = self.controller_of(number);
                let other = (one + 1 + fault.place % (self.controllers.len() - 1)) % self.controllers.len();
                self.cut_controllers(number, one, other);
            }
            FaultKind::Transfer => self.elect(self.consensus.leader),
            FaultKind::SlowNews => drop(self.slow_news.insert(number)),
            FaultKind::ClockJump => {
                let controller = self.controller_of(number);
                self.controllers[controller].skews.insert(number, fault.clock_jump());
            }
            FaultKind::SlowApply => {
                let controller = self.controller_of(number);
                self.controllers[controller].slowed.insert(number);
            }
            FaultKind::PowerOff | FaultKind::Reinstall => {
                let was_on = self.machines[machine].is_on();
                self.machines[machine].off.insert(number);
                if was_on {
                    self.power_off(machine);
                }
            }
            FaultKind::Freeze => {
                self.machines[machine].frozen.insert(number);
                self.watch_silence(machine);
            }
            FaultKind::Dark => {
                self.machines[machine].dark.insert(number);
                self.watch_silence(machine);
                self.rewire();
            }
            FaultKind::CutManagement => {
                let only = (!fault.other.is_multiple_of(3)).then_some(fault.other % self.controllers.len());
                let controllers = only.map_or(0..self.controllers.len(), |only| only..only + 1);
                self.machines[machine].management_cuts.insert(number, controllers.collect());
                self.watch_silence(machine);
            }
            FaultKind::CutTransport => {
                self.machines[machine].cut.insert(number);
                self.rewire();
            }
            FaultKind::LinkDown => {
                let it = &mut self.machines[machine];
                let faults =
                    if fault.other.is_multiple_of(2) { &mut it.link_down } else { &mut it.port_blocked };
                faults.insert(number);
                self.expect_probe_turns();
                self.follow_paths();
                self.changed(machine);
            }
            FaultKind::CutLink => {
                let other = fault.other % self.machines.len();
                if other == machine {
                    return false;
                }
                let link = (machine.min(other), machine.max(other));
                self.cut_links.entry(link).or_default().insert(number);
                self.rewire();
            }
            FaultKind::Empty if self.machines[machine].is_on() => {
                self.wipe(machine);
                self.replug(machine);
            }
            FaultKind::Restore if self.machines[machine].is_on() => {
                self.put_back(machine, fault.other);
                self.replug(machine);
            }
            FaultKind::RestartDatabase if self.machines[machine].is_on() => {
                self.machines[machine].switch_disconnected.insert(number);
                self.restart_database(machine);
            }
            FaultKind::Empty | FaultKind::Restore | FaultKind::RestartDatabase => return false,
            FaultKind::Slow => drop(self.machines[machine].slowed.insert(number)),
            FaultKind::Reset => drop(self.machines[machine].resets.insert(number)),
            FaultKind::Edit => self.edit_by_hand(machine, fault.other),
            FaultKind::EditLink => return self.edit_link(fault.place, fault.other),
            FaultKind::PoolUnplug => return side.is_some_and(|side| self.unplug_network(number, side)),
            FaultKind::PoolReset => return side.is_some_and(|side| self.reset_bridges(number, side)),
            FaultKind::VlanRetag | FaultKind::VlanReuse => return self.change_vlan(fault),
            // `defects_of` reads the active faults.
            FaultKind::PortLoss | FaultKind::PortMtu => {}
            FaultKind::Twice => drop(self.twice.insert(number)),
            FaultKind::PoolHang => return side.is_some_and(|side| self.sides[side].hung.insert(number)),
            FaultKind::PoolRefuse => {
                return side.is_some_and(|side| self.sides[side].refusing.insert(number));
            }
            FaultKind::PoolAway => {
                let Some(side) = side else { return false };
                self.sides[side].away.insert(number);
                self.lose_pool(side);
            }
            FaultKind::PoolRestore => {
                let Some(side) = side else { return false };
                self.put_pool_back(side, fault.other);
            }
            FaultKind::PoolRestart => {
                let Some(side) = side else { return false };
                self.restart_pool(side);
            }
            FaultKind::PoolDisable => return side.is_some_and(|side| self.disable_host(number, side)),
            FaultKind::PoolProtect => return side.is_some_and(|side| self.protect_pool(number, side)),
            FaultKind::PoolBond => return side.is_some_and(|side| self.bond(number, side)),
            FaultKind::SiteCut | FaultKind::SiteApart | FaultKind::SiteLoss | FaultKind::SiteDelay => {
                return self.hit_site(number);
            }
            FaultKind::VmRestore => return side.is_some_and(|side| self.export(number, side)),
        }
        true
    }

    fn kill(&mut self, number: usize, controller: usize) {
        let was_alive = self.controllers[controller].is_alive();
        self.controllers[controller].killed.insert(number);
        if was_alive {
            self.kill_controller(controller);
        }
    }

    pub(super) fn cut_controllers(&mut self, number: usize, one: usize, other: usize) {
        self.cuts.entry((one.min(other), one.max(other))).or_default().insert(number);
    }

    /// Repairs a fault if it is still active.
    pub fn end_fault(&mut self, number: usize) {
        if !self.on.remove(&number) {
            return;
        }
        self.trace.note(self.now, format_args!("fault {number} ends"));
        self.slow_news.remove(&number);
        self.twice.remove(&number);
        for cuts in self.cuts.values_mut().chain(self.cut_links.values_mut()) {
            cuts.remove(&number);
        }
        for controller in 0..self.controllers.len() {
            self.repair_controller(number, controller);
        }
        for machine in 0..self.machines.len() {
            self.repair_machine(number, machine);
        }
        for side in 0..self.sides.len() {
            let it = &mut self.sides[side];
            it.hung.remove(&number);
            it.refusing.remove(&number);
            it.away.remove(&number);
        }
        self.end_maintenance(number);
        self.rewire();
    }

    fn repair_controller(&mut self, number: usize, controller: usize) {
        let it = &mut self.controllers[controller];
        it.skews.remove(&number);
        it.slowed.remove(&number);
        let was_running = it.is_running();
        let was_killed = it.killed.remove(&number);
        it.paused.remove(&number);
        if was_killed && it.is_alive() {
            self.start_controller(controller);
        } else if !was_running && it.is_running() {
            self.resume_controller(controller);
        }
    }

    fn repair_machine(&mut self, number: usize, machine: usize) {
        self.unblock_port(number, machine);
        let it = &mut self.machines[machine];
        it.cut.remove(&number);
        it.slowed.remove(&number);
        it.resets.remove(&number);
        it.management_cuts.remove(&number);
        let was_disconnected = it.switch_disconnected.remove(&number) | it.link_down.remove(&number);
        let did_serve = it.serves();
        let was_on = it.is_on();
        it.off.remove(&number);
        it.frozen.remove(&number);
        it.dark.remove(&number);
        if !was_on && it.is_on() {
            let is_empty = self.plan[number].kind == FaultKind::Reinstall;
            self.power_on(machine, is_empty);
        } else if !did_serve && it.serves() {
            self.thaw(machine);
        }
        if was_disconnected {
            self.changed(machine);
        }
    }

    /// Repairs all faults but a lasting one. Operators finish their current requests.
    pub fn repair_all(&mut self) {
        let on: BTreeSet<usize> = std::mem::take(&mut self.on);
        for number in on {
            self.on.insert(number);
            if self.plan[number].lasts != paths::LASTING {
                self.end_fault(number);
            }
        }
        for operator in &mut self.operators {
            operator.is_stopped = true;
        }
    }
}

/// Interval between convergence checks.
pub const EXAMINED_EACH: Duration = Duration::from_millis(500);
