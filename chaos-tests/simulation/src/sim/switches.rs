//! Switches that stop while their databases answer, and switches that can no longer call the leader.

use asterism_model::HostId;
use asterism_planner::{Event, paths::PathNews, timing::SWITCH_QUIET};

use super::{
    Breakage,
    world::{SimEvent, World},
};

impl World {
    /// Stops the switches of these machines at once. Each database keeps the last states of its tunnels.
    pub fn stop_switches(&mut self, machines: impl Iterator<Item = usize>) {
        for machine in machines {
            self.machines[machine].db.is_stalled = true;
            self.later(SWITCH_QUIET, SimEvent::Quiet(machine));
        }
        self.rewire();
    }

    /// Tells each leader that reads a stopped switch that its counters stand still. BFD keeps those of a
    /// running switch changing.
    pub(super) fn report_quiet(&mut self, machine: usize) {
        self.later(SWITCH_QUIET, SimEvent::Quiet(machine));
        if self.machines[machine].serves() && self.broken != Some(Breakage::QuietUnreported) {
            let reads = |world: &Self, controller| world.reaches(controller, machine);
            self.inform_leaders(machine, reads, |host| Event::SwitchQuiet { host });
        }
    }

    /// Tells the leaders which bridges for test packets are no longer connected to them.
    pub fn report_lost_calls(&mut self) {
        for machine in 0..self.machines.len() {
            let has_hung_up = |world: &Self, controller| !world.calls(machine, controller);
            self.inform_leaders(machine, has_hung_up, |host| Event::Paths(PathNews::HungUp(host)));
        }
    }

    fn inform_leaders(
        &mut self,
        machine: usize,
        is_concerned: impl Fn(&Self, usize) -> bool,
        event: impl Fn(HostId) -> Event,
    ) {
        for id in self.sessions_to(machine) {
            let session = &self.sessions[&id];
            let (controller, generation, host) = (session.controller, session.generation, session.host);
            if is_concerned(self, controller) {
                self.inform(id, controller, generation, event(host));
            }
        }
    }
}
