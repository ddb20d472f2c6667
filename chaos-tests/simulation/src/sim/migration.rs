//! VMs move between hosts in the order that hypervisors use.
//!
//! In a live migration, the new port comes first and waits. The VM pauses, resumes on the new host, and may
//! be announced. The old port goes last. A VM can also stop, and start on another host without a frame.

use std::time::Duration;

use asterism_model::{BfdState, NetworkId};

use super::{
    counting::{DEFAULT_REVALIDATION, REVALIDATION},
    ethernet::{Frame, Mac, Switch, Vm},
    world::{SimEvent, World},
};

/// The milliseconds after the resume at which a VM is announced.
const ANNOUNCEMENTS: [&[u64]; 3] = [
    // An address behind a guest, or a lost frame.
    &[],
    // Xen; also a burst, since frames take no time here.
    &[0],
    // QEMU.
    &[0, 50, 200, 450, 800],
];

/// The step of a live migration, with the machine that has the VM's other port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Migration {
    Copying { to: usize },
    Paused { to: usize },
    Resumed { from: usize },
}

impl Vm {
    /// Whether it has paused for a migration, and its old port has yet to go.
    pub fn is_moving(&self) -> bool {
        matches!(self.migration, Some(Migration::Paused { .. } | Migration::Resumed { .. }))
    }
}

impl World {
    /// Begins to move a VM from a running host, or restarts that of a host whose failure BFD has shown.
    pub(super) fn move_vm(&mut self, network: NetworkId, mac: Mac, vm: Vm) {
        let to = self.rng.frames.index(self.machines.len());
        if !self.can_plug(to, network, mac) {
            return;
        }
        let runs = self.machines[vm.machine].switches();
        if runs && self.rng.frames.chance(80) {
            self.add_port(to, network, mac, vm);
            let overlap = self.rng.frames.millis(50, 4_000);
            self.continue_later(network, mac, Migration::Copying { to }, overlap);
        } else if runs || self.has_lost(to, vm.machine, network) {
            self.send_last_frame(network, mac);
            if self.is_port_unshown(vm.machine, mac) {
                self.oracles.unicast.unseen_vms.insert(mac);
            }
            self.remove_port(vm.machine, mac);
            let stopped = self.rng.frames.millis(0, 2_000);
            self.later(stopped, SimEvent::Restarts(network, mac, Vm { machine: to, ..vm }));
        }
    }

    pub fn restart_vm(&mut self, network: NetworkId, mac: Mac, vm: Vm) {
        if self.healing.is_none() && self.can_plug(vm.machine, network, mac) {
            self.tally.count("VMs restarted on another host");
            self.plug(network, mac, vm);
            self.note_move(network);
        }
    }

    /// Takes the next step of a VM's live migration, unless the VM has stopped meanwhile.
    pub fn continue_migration(&mut self, network: NetworkId, mac: Mac) {
        let Some(vm) = self.segments.get_mut(&network).and_then(|it| it.vms.get_mut(&mac)) else { return };
        let (machine, migration) = (vm.machine, vm.migration.take());
        match migration {
            // The waiting port stays to the end of the run.
            Some(Migration::Copying { .. }) if self.healing.is_some() => {}
            Some(Migration::Copying { to }) if self.machines[machine].switches() => {
                self.send_last_frame(network, mac);
                let longest = self.rng.frames.choose(&[(2, 300), (1, 3_000)]);
                let pause = self.rng.frames.millis(50, longest);
                self.continue_later(network, mac, Migration::Paused { to }, pause);
            }
            Some(Migration::Paused { to })
                if self.machines[to].switches() && self.has_port(to, mac) && self.rng.frames.chance(90) =>
            {
                self.resume(network, mac, machine, to);
            }
            Some(Migration::Copying { to } | Migration::Paused { to }) => {
                self.tally.count("migrations aborted");
                self.remove_port(to, mac);
                self.note_move(network);
            }
            Some(Migration::Resumed { from }) => {
                self.tally.count("VMs migrated");
                self.remove_port(from, mac);
                self.note_move(network);
            }
            None => {}
        }
    }

    fn resume(&mut self, network: NetworkId, mac: Mac, from: usize, to: usize) {
        self.trace
            .note(self.now, format_args!("vm{mac} of {network} resumes on {}", self.machines[to].label));
        self.vm_mut(network, mac).machine = to;
        for delay in ANNOUNCEMENTS[self.rng.frames.index(ANNOUNCEMENTS.len())] {
            self.later(Duration::from_millis(*delay), SimEvent::Announces(network, mac));
        }
        let longest = self.rng.frames.choose(&[(1, 200), (1, 2_000)]);
        let lingering = self.rng.frames.millis(0, longest);
        self.continue_later(network, mac, Migration::Resumed { from }, lingering);
    }

    fn continue_later(&mut self, network: NetworkId, mac: Mac, step: Migration, delay: Duration) {
        self.vm_mut(network, mac).migration = Some(step);
        self.later(delay, SimEvent::Migrates(network, mac));
    }

    /// Moved VMs must be found whatever `max-revalidator` the hosts have.
    fn send_last_frame(&mut self, network: NetworkId, mac: Mac) {
        let segment = &self.segments[&network];
        let arrivals = segment.send_from(Switch::Host(segment.vms[&mac].machine), Frame::Flooded);
        if self.machines[segment.vms[&mac].machine].switches() {
            let revalidation = self.rng.frames.choose(&[(1, REVALIDATION), (1, DEFAULT_REVALIDATION)]);
            self.learn(network, mac, &arrivals);
            self.count_later(network, mac, arrivals, revalidation);
        }
    }

    /// Whether BFD on one machine has shown the failure of another.
    fn has_lost(&self, witness: usize, failed: usize, network: NetworkId) -> bool {
        let owner = self.consensus.state().owner_id(network);
        self.fabric.ends.iter().any(|((near, _), end)| {
            (*near, end.network, end.reported) == (witness, owner, BfdState::Down)
                && end.peer.is_some_and(|(far, _)| far == failed)
        })
    }

    fn vm_mut(&mut self, network: NetworkId, mac: Mac) -> &mut Vm {
        let vm = self.segments.get_mut(&network).and_then(|segment| segment.vms.get_mut(&mac));
        vm.expect("the caller has found this VM")
    }
}
