//! A switch that expects an idle VM at the wrong port drops its frames for minutes, while rows and BFD look
//! right. So whenever a network has rested for the time of a repair, a unicast frame must reach each VM from
//! each switch whose broadcasts reach it. The site's switch is one of them.
//!
//! Two documented limits are excused. The site's switch is wrong about a VM that nothing can announce
//! (GATEWAY). A VM's port comes and goes between two pictures, so the leader never sees it (FAILURES).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{NetworkId, StoredFence};

use crate::sim::{
    Time,
    ethernet::{Arrivals, Frame, Interface, LOCAL, Mac, Segment, Switch},
    leader_state::LeaderState,
    world::{SimEvent, World},
};

const PROBED_EACH: Duration = Duration::from_millis(100);
/// The time for a flush, after BFD has shown a change.
const REPAIR: Duration = Duration::from_millis(300);
/// The time for a change that the leader did not see, from when it reaches all hosts.
const LATE_REPAIR: Duration = Duration::from_millis(1500);
/// The time for a gateway's rounds of announcements.
const GATEWAY_REPAIR: Duration = Duration::from_millis(1500);
/// The root announces five ports a second.
const BEACON: Duration = Duration::from_millis(200);

#[derive(Default)]
pub struct Unicast {
    /// The networks that have changed since their last check.
    repairs: BTreeMap<NetworkId, Repair>,
    epoch: u64,
    /// The VMs that have run at a port that no leader has seen, since their last check.
    pub(crate) unseen_vms: BTreeSet<Mac>,
}

#[derive(Default)]
struct Repair {
    rests_since: Time,
    /// Whether the leader may have missed a change.
    is_unseen: bool,
}

impl Unicast {
    /// Whether a check is about to happen. None is while a removed host keeps restored tunnels.
    pub fn is_pending(&self, now: Time) -> bool {
        self.repairs.values().any(|repair| repair.rests_since < now)
    }

    fn disturb(&mut self, network: NetworkId, now: Time, is_unseen: bool) {
        let repair = self.repairs.entry(network).or_default();
        *repair = Repair { rests_since: now, is_unseen: repair.is_unseen || is_unseen };
    }
}

impl World {
    /// The interfaces of a network have changed.
    pub fn note_paths(&mut self, network: NetworkId, before: &[Interface]) {
        let is_new = |end: &&Interface| !before.iter().any(|old| old.row == end.row && old.is_used);
        let mut taken = self.segments[&network].interfaces.iter().filter(|end| end.is_used).filter(is_new);
        let is_unseen = taken.any(|end| self.is_out_of_reach(end.switch));
        self.oracles.unicast.disturb(network, self.now, is_unseen);
    }

    /// A VM has only one port again, perhaps on another host.
    pub fn note_move(&mut self, network: NetworkId) {
        self.oracles.unicast.disturb(network, self.now, self.has_host_out_of_reach(network));
    }

    /// A machine has got a new session. It was out of reach before, perhaps only between two probes.
    pub fn note_session(&mut self, machine: usize) {
        for (network, repair) in &mut self.oracles.unicast.repairs {
            if self.segments[network].interfaces.iter().any(|end| end.switch.machine() == Some(machine)) {
                *repair = Repair { rests_since: repair.rests_since.max(self.now), is_unseen: true };
            }
        }
    }

    /// Checks each network whose repair must have ended.
    pub fn probe_vms(&mut self) {
        self.later(PROBED_EACH, SimEvent::Probes);
        let (now, epoch) = (self.now, self.consensus.state().epoch());
        let is_new_leader = std::mem::replace(&mut self.oracles.unicast.epoch, epoch) != epoch;
        for (network, segment) in &mut self.segments {
            segment.learned.retain(|_, entry| entry.expires > now);
            if is_new_leader {
                self.oracles.unicast.disturb(*network, now, true);
            }
        }
        for (network, mut repair) in std::mem::take(&mut self.oracles.unicast.repairs) {
            if self.is_unsettled(network) {
                repair.rests_since = now + PROBED_EACH;
                repair.is_unseen |= self.has_host_out_of_reach(network);
            }
            let vms = self.segments[&network].vms.iter();
            let macs = Vec::from_iter(vms.filter(|(_, vm)| !vm.is_moving()).map(|(mac, _)| *mac));
            let limit = match (self.has_gateway(network), repair.is_unseen) {
                (true, _) => GATEWAY_REPAIR + self.time_of_beacons(network),
                (false, true) => LATE_REPAIR,
                (false, false) => REPAIR,
            };
            if now.since(repair.rests_since) < limit {
                self.oracles.unicast.repairs.insert(network, repair);
                continue;
            }
            for mac in macs {
                self.excuse(network, mac);
                let verdict = self.probe(network, mac);
                self.judge("unicast", verdict);
                // Only a learned address can become wrong, so most VMs answer.
                if self.rng.frames.chance(70) {
                    self.broadcast(network, mac);
                }
            }
        }
    }

    /// The leader can't tell which ports have a running VM, so each one may take a turn.
    fn time_of_beacons(&self, network: NetworkId) -> Duration {
        let bridges = self.machines.iter().flat_map(|it| it.db.rows.bridges.values());
        bridges.filter(|it| it.network == Some(network)).flat_map(|it| &it.guests).map(|_| BEACON).sum()
    }

    fn probe(&mut self, network: NetworkId, mac: Mac) -> Result<(), String> {
        let segment = &self.segments[&network];
        let home = Switch::Host(segment.vms[&mac].machine);
        let is_member = self.consensus.state().owner_id(network) != network;
        let delivers = segment.port_of(home, mac).is_none_or(|port| port == LOCAL);
        for (from, _) in right_ports(segment, mac).into_iter().filter(|(switch, _)| *switch != home) {
            self.tally.count(match from {
                Switch::Trunk(_, trunk) if trunk == network => "unicast probes from tunnel bridges",
                Switch::Trunk(..) => continue,
                Switch::Site(_) if is_member => "unicast probes from VLANs over shared tunnels",
                Switch::Site(_) => "unicast probes from VLANs",
                Switch::Host(_) if is_member => "unicast probes over shared tunnels",
                Switch::Host(_) if self.healing.is_some() => "unicast probes after the faults",
                Switch::Host(_) => "unicast probes between the faults",
            });
            let way = segment.send_from(from, Frame::UnicastTo(mac));
            if !delivers || way.iter().all(|(switch, _)| *switch != home) {
                let name = |switch| self.switch_name(switch);
                let wrong = Vec::from_iter(wrong_switches(segment, mac).into_iter().map(name)).join(", ");
                return Err(format!("{} does not reach vm{mac} of {network}: wrong on {wrong}", name(from)));
            }
        }
        Ok(())
    }

    fn excuse(&mut self, network: NetworkId, mac: Mac) {
        let segment = self.segments.entry(network).or_default();
        let is_announced = can_be_announced(segment, mac);
        // This removes all that switches have learned from that port, so the next check needs no excuse.
        let was_unseen = self.oracles.unicast.unseen_vms.remove(&mac);
        for switch in wrong_switches(segment, mac) {
            if !is_announced && switch.machine().is_none() {
                self.tally.count("addresses excused: nothing can announce the VM");
            } else if was_unseen {
                self.tally.count("addresses excused: no picture showed the VM's port");
            } else {
                continue;
            }
            segment.learned.remove(&(switch, mac));
        }
    }

    /// Whether BFD is about to show a change, the leader can't repair, or a gateway is being removed.
    fn is_unsettled(&self, network: NetworkId) -> bool {
        let switches = BTreeSet::from_iter(self.segments[&network].interfaces.iter().map(|end| end.switch));
        let carries = |owner| owner == network || switches.iter().any(|it| it.trunk() == Some(owner));
        let mut due =
            self.machines.iter().filter(|it| it.is_probe_due).flat_map(|it| &it.db.rows.vlan_probes);
        self.fabric.ends.values().any(|end| end.coming != end.reported && carries(end.network))
            || due.any(|probe| probe.id.network == network)
            || self.has_host_out_of_reach(network)
            || switches.iter().any(|switch| matches!(switch, Switch::Site(_))) && !self.has_gateway(network)
    }

    fn has_host_out_of_reach(&self, network: NetworkId) -> bool {
        let switches = BTreeSet::from_iter(self.segments[&network].interfaces.iter().map(|end| end.switch));
        switches.into_iter().any(|switch| self.is_out_of_reach(switch))
    }

    /// Whether a host forwards frames, while no leader can read and write its rows without delay.
    pub(super) fn is_out_of_reach(&self, switch: Switch) -> bool {
        let Some(number) = switch.machine() else { return false };
        let (machine, epoch) = (&self.machines[number], self.consensus.state().epoch());
        let has_session = self.sessions.values().any(|session| {
            let controller = &self.controllers[session.controller];
            session.machine == Some(number)
                && self.is_prompt(session)
                && controller.is_running()
                && matches!(&controller.leader_state, LeaderState::Leading(leading) if leading.epoch == epoch)
        });
        let is_claimed = matches!(machine.db.rows.fence, StoredFence::Present(fence) if fence.epoch == epoch);
        machine.switches() && !(has_session && is_claimed && machine.switch_disconnected.is_empty())
    }
}

/// Whether the VM's switch knows it, or it gets a beacon. A standby that uses its patch sends none.
fn can_be_announced(segment: &Segment, mac: Mac) -> bool {
    let (vm, right) = (segment.vms[&mac], right_ports(segment, mac));
    let mut peers_of_bonds = segment.interfaces.iter().filter(|end| end.is_bonded).filter_map(|end| end.peer);
    let uses_standby = peers_of_bonds.any(|peer| matches!(peer.0, Switch::Site(_)) && right.contains(&peer));
    let tunnel_bridge = right
        .iter()
        .map(|(switch, _)| *switch)
        .find(|it| it.trunk().is_some() && it.machine() == Some(vm.machine));
    segment.port_of(tunnel_bridge.unwrap_or(Switch::Host(vm.machine)), mac).is_some()
        || vm.is_in_inventory && !uses_standby
}

fn right_ports(segment: &Segment, mac: Mac) -> Arrivals {
    segment.send_from(Switch::Host(segment.vms[&mac].machine), Frame::Flooded)
}

/// The switches that expect a VM at a port where its frames would not arrive.
fn wrong_switches(segment: &Segment, mac: Mac) -> Vec<Switch> {
    let right = right_ports(segment, mac);
    let entries = segment.learned.iter().filter(|((_, known), _)| *known == mac);
    let expected = entries.map(|((switch, _), entry)| (*switch, entry.port));
    expected.filter(|arrival| !right.contains(arrival)).map(|(switch, _)| switch).collect()
}
