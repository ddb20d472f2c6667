//! Drives the shared model of BFD and bonds: transitions take time, and a bond picks any usable member.

use std::collections::BTreeSet;

use asterism_model::BfdState;
use asterism_testkit::fabric::{self, Keys};

use super::{
    Breakage,
    machine::Machine,
    world::{SimEvent, World},
};

pub type Fabric = fabric::Fabric<usize>;
pub type Place = fabric::Place<usize>;

impl World {
    /// Re-evaluates all tunnels after a change of rows, power or links.
    pub fn rewire(&mut self) {
        let keys = match self.broken {
            Some(Breakage::KeysIgnored) => Keys::Ignored,
            Some(Breakage::DirectionsIgnored) => Keys::Undirected,
            _ => Keys::Exact,
        };
        for (number, machine) in self.machines.iter().enumerate() {
            self.fabric.survey(number, &machine.db.rows.bridges, keys);
        }
        let mut fabric = std::mem::take(&mut self.fabric);
        fabric.connect(&self.addresses, |one, other| self.is_joined(one, other));
        self.fabric = fabric;
        self.survey_links();
        self.expect_turns();
        self.expect_probe_turns();
        self.follow_bonds();
        self.judge_fabric();
        self.judge_vlans();
        self.judge("loops", self.no_bridge_has_link_and_tunnels());
    }

    /// Whether the transport carries packets between two machines.
    pub(super) fn is_joined(&self, one: usize, other: usize) -> bool {
        let carries = |machine: &Machine| machine.switches() && machine.cut.is_empty();
        let is_cut =
            self.cut_links.get(&(one.min(other), one.max(other))).is_some_and(|cuts| !cuts.is_empty());
        carries(&self.machines[one]) && carries(&self.machines[other]) && !is_cut
    }

    /// Operators give a host its new address when they tell the controllers. The old one stays until another
    /// host gets it.
    pub fn follow_addresses(&mut self) {
        let state = self.consensus.state().clone();
        let mut have_moved = false;
        for host in state.hosts().values() {
            let Some(machine) = self.machine_at(&host.ovsdb) else { continue };
            for transport in host.transports.values() {
                have_moved |= self.addresses.insert(transport.address, machine) != Some(machine);
            }
        }
        if have_moved {
            self.rewire();
        }
    }

    /// Schedules BFD transitions, which take several intervals.
    fn expect_turns(&mut self) {
        for place in self.fabric.expect_turns(|machine| self.machines[machine].switches()) {
            let fabric::End { interval_ms: interval, multiplier, reported, coming, turn, .. } =
                self.fabric.ends[&place];
            let delay = match coming {
                BfdState::Down | BfdState::Unknown | BfdState::Unreported => {
                    self.rng.network.millis(interval * (multiplier - 1), interval * (multiplier + 1))
                }
                BfdState::Up | BfdState::Drained => self.rng.network.millis(interval, interval * 3),
            };
            if coming != reported {
                self.later(delay, SimEvent::BfdTurns(place, turn));
            }
        }
    }

    /// Applies a scheduled BFD transition.
    pub fn bfd_turns(&mut self, place: Place, turn: u64) {
        let Some(end) = self.fabric.ends.get_mut(&place).filter(|end| end.turn == turn) else { return };
        if !self.machines[place.0].switches() {
            // BFD resumes when the machine does.
            end.coming = end.reported;
            return;
        }
        end.complete_turn();
        self.trace.note(
            self.now,
            format_args!("bfd {} {} {:?}", self.machines[place.0].label, end.network, end.reported),
        );
        self.tally.count("BFD changes");
        self.follow_bonds();
        self.changed(place.0);
        self.judge_fabric();
    }

    fn follow_bonds(&mut self) {
        let runs = |machine: usize| self.machines[machine].switches();
        let changed = self.fabric.follow_bonds(runs, |usable| self.rng.network.pick(usable));
        changed.iter().for_each(|_| self.tally.count("bond switchovers"));
        self.follow_paths();
        for machine in BTreeSet::from_iter(changed) {
            self.changed(machine);
        }
    }
}
