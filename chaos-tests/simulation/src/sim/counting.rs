//! Switches learn from a frame a second time, when their revalidators count it (ADR 27).
//!
//! That happens within `max-revalidator`, or soon after the switch has moved or flushed any address. If the
//! VM's path has changed meanwhile, the switch has the old port again. A run has too few frames to meet this
//! by chance, so each change of a path is preceded by a frame.

use std::time::Duration;

use asterism_model::{NetworkId, RowUuid};

use super::{
    ethernet::{Arrivals, Frame, Interface, LOCAL, Mac, Switch},
    world::{SimEvent, World},
};

/// The `max-revalidator` that the leader and `host prepare` set.
pub const REVALIDATION: Duration = Duration::from_millis(100);
/// The `max-revalidator` of a switch that nobody has set.
pub const DEFAULT_REVALIDATION: Duration = Duration::from_millis(500);
/// The shortest and the longest time that woken revalidators took on a busy machine.
const WOKEN_MS: (u64, u64) = (8, 84);

/// A frame that a switch has forwarded and not yet counted.
#[derive(Debug, Clone, Copy)]
pub struct Uncounted {
    network: NetworkId,
    mac: Mac,
    arrival: (Switch, RowUuid),
}

impl World {
    /// Lets each host on a frame's way count it within this time.
    pub(super) fn count_later(&mut self, network: NetworkId, mac: Mac, arrivals: Arrivals, within: Duration) {
        for arrival in arrivals {
            let Some(machine) = arrival.0.machine() else { continue };
            let delay = self.rng.frames.millis(0, within.as_millis().try_into().unwrap_or(0));
            self.later(delay, SimEvent::Counts(machine));
            self.machines[machine].uncounted.push(Uncounted { network, mac, arrival });
        }
    }

    /// A switch has moved or flushed an address, or its ports have changed. That starts its revalidators.
    pub(super) fn wake_revalidators(&mut self, machine: usize) {
        if !self.machines[machine].uncounted.is_empty() {
            let delay = self.rng.frames.millis(WOKEN_MS.0, WOKEN_MS.1);
            self.later(delay, SimEvent::Counts(machine));
        }
    }

    pub fn count_frames(&mut self, machine: usize) {
        for Uncounted { network, mac, arrival } in std::mem::take(&mut self.machines[machine].uncounted) {
            if arrival.1 != LOCAL || self.has_port(machine, mac) {
                let known = self.segments[&network].port_of(arrival.0, mac);
                if known != Some(arrival.1) {
                    self.tally.count("addresses learned again from counted frames");
                }
                self.learn(network, mac, &vec![arrival]);
            }
        }
    }

    /// The paths of a network are about to change. One of its VMs has just sent a frame on the old ones.
    pub(super) fn send_before_change(&mut self, network: NetworkId) {
        let segment = &self.segments[&network];
        let running =
            segment.vms.iter().filter(|(_, vm)| !vm.is_moving() && self.machines[vm.machine].switches());
        let senders = Vec::from_iter(running.map(|(mac, vm)| (*mac, vm.machine)));
        let Some((mac, machine)) = self.rng.frames.pick(&senders).filter(|_| self.rng.frames.chance(30))
        else {
            return;
        };
        let arrivals = segment.send_from(Switch::Host(machine), Frame::Flooded);
        self.learn(network, mac, &arrivals);
        self.count_later(network, mac, arrivals, REVALIDATION);
    }

    /// A bond has left a tunnel that works. The other switches count a VM's last broadcast on the old path.
    /// The bond's own switch counts the copy that it had dropped, and now accepts it.
    pub(super) fn count_after_switchover(&mut self, network: NetworkId, left: &Interface) {
        let segment = &self.segments[&network];
        let Some(home) = left.switch.machine().map(Switch::Host) else { return };
        let is_local = |mac: &Mac| segment.port_of(home, *mac) == Some(LOCAL);
        let talks = |mac: &Mac| segment.vms.get(mac).is_some_and(|vm| !vm.is_idle && !vm.is_moving());
        let Some(mac) = segment.behind(left).into_iter().filter(is_local).find(talks) else { return };
        self.count_later(network, mac, segment.send_through(left, Frame::Flooded), REVALIDATION);
    }
}
