//! Drives the shared model of probes through VLANs: each switch needs its own time to notice a change.

use std::time::Duration;

use asterism_testkit::vlan_probes::{Packets, ProbeStates};

use super::{
    machine::Machine,
    world::{SimEvent, World},
};

impl Machine {
    pub fn reaches_vlans(&self) -> bool {
        self.switches() && self.link_down.is_empty() && self.port_blocked.is_empty()
    }
}

impl World {
    /// Schedules the reports that follow a change of rows, power or links.
    pub fn expect_probe_turns(&mut self) {
        for (machine, _) in self.outdated_probes() {
            if !std::mem::replace(&mut self.machines[machine].is_probe_due, true) {
                self.later(
                    Duration::from_millis(600 + machine as u64 * 130 % 300),
                    SimEvent::VlanProbesTurn(machine),
                );
            }
        }
    }

    pub fn probes_turn(&mut self, machine: usize) {
        self.machines[machine].is_probe_due = false;
        if let Some((_, states)) = self.outdated_probes().into_iter().find(|(it, _)| *it == machine) {
            self.trace.note(self.now, format_args!("probes of {}", self.machines[machine].label));
            self.tally.count("changes of probes through VLANs");
            self.machines[machine].probes = states;
            self.changed(machine);
        }
    }

    /// As spanning tree does when a port starts to forward, the site's switches flush their addresses.
    pub fn unblock_port(&mut self, fault: usize, machine: usize) {
        if self.machines[machine].port_blocked.remove(&fault) {
            for segment in self.segments.values_mut() {
                segment.learned.retain(|(switch, _), _| switch.machine().is_some());
            }
        }
    }

    fn outdated_probes(&self) -> Vec<(usize, ProbeStates)> {
        let packets = Packets::of(self.machines.iter().filter(|it| it.reaches_vlans()).map(|it| &it.db.rows));
        let running = self.machines.iter().enumerate().filter(|(_, it)| it.switches());
        let next = running.map(|(number, it)| (number, it.probes.next(&it.db.rows, &packets)));
        next.filter(|(number, states)| self.machines[*number].probes != *states).collect()
    }
}
