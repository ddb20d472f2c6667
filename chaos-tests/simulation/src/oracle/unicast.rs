//! A switch that expects an idle VM at the wrong port drops its frames for minutes, while rows and BFD look
//! right. So whenever a network has rested for the time of a repair, a unicast frame must reach each VM from
//! each switch whose broadcasts reach it. The site's switch is one of them.
//!
//! Each excuse is a limit in FAILURES or GATEWAY. It removes only the entries that are wrong at that moment.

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
/// The time for a gateway's rounds of announcements.
const GATEWAY_REPAIR: Duration = Duration::from_millis(1500);
/// The root announces five VMs a second.
const BEACON: Duration = Duration::from_millis(200);

#[derive(Default)]
pub struct Unicast {
    /// The networks that have changed since their last check.
    repairs: BTreeMap<NetworkId, Repair>,
    epoch: u64,
}

#[derive(Default)]
struct Repair {
    rests_since: Time,
    /// Whether the leader may have missed a change.
    is_unseen: bool,
}

#[derive(Clone, Copy)]
enum Excuse {
    /// A flush needs a leader that saw the change.
    Unseen,
    /// Stars rely on the hypervisor's announcement.
    Migration,
    /// The site's switch can only be corrected by an announcement.
    Forgotten,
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

    /// A VM has moved between two machines.
    pub fn note_migration(&mut self, network: NetworkId, mac: Mac, machines @ [from, _]: [usize; 2]) {
        let is_unseen = machines.into_iter().any(|machine| self.is_out_of_reach(Switch::Host(machine)));
        self.oracles.unicast.disturb(network, self.now, is_unseen);
        // The hosts have stars until the leader has applied the conversion.
        let applied = self.consensus.leader.and_then(|leader| self.replicas[leader].state.topology(network));
        if !self.is_mesh(network) || applied.is_some_and(|topology| !topology.is_mesh()) {
            self.excuse(network, mac, Excuse::Migration);
        } else if self.machines[from].unshown_vms.contains(&mac) {
            self.excuse(network, mac, Excuse::Unseen);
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
            }
            let (rest, has_gateway) = (now.since(repair.rests_since), self.has_gateway(network));
            let macs = Vec::from_iter(self.segments[&network].vms.keys().copied());
            // A network with a gateway is repaired whatever the leader has seen.
            if !has_gateway && rest >= PROBED_EACH && std::mem::take(&mut repair.is_unseen) {
                macs.iter().for_each(|mac| self.excuse(network, *mac, Excuse::Unseen));
            }
            let limit = if has_gateway { GATEWAY_REPAIR + macs.iter().map(|_| BEACON).sum() } else { REPAIR };
            if rest < limit {
                self.oracles.unicast.repairs.insert(network, repair);
                continue;
            }
            for mac in macs {
                if !can_be_announced(&self.segments[&network], mac) {
                    self.excuse(network, mac, Excuse::Forgotten);
                }
                let verdict = self.probe(network, mac);
                self.judge("unicast", verdict);
                // Only a learned address can become wrong, so most VMs answer.
                if self.rng.frames.chance(70) {
                    self.broadcast(network, mac);
                }
            }
        }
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

    fn excuse(&mut self, network: NetworkId, mac: Mac, excuse: Excuse) {
        let segment = self.segments.entry(network).or_default();
        for switch in wrong_switches(segment, mac) {
            self.tally.count(match (excuse, switch) {
                (Excuse::Unseen, _) => "addresses excused: no leader saw the change",
                (Excuse::Migration, _) => "addresses excused: a migration in stars",
                (Excuse::Forgotten, Switch::Site(_)) => "addresses excused: nothing can announce the VM",
                (Excuse::Forgotten, Switch::Host(_) | Switch::Trunk(..)) => continue,
            });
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
            || switches.into_iter().any(|switch| match switch {
                Switch::Host(_) | Switch::Trunk(..) => self.is_out_of_reach(switch),
                Switch::Site(_) => !self.has_gateway(network),
            })
    }

    /// Whether a host forwards frames, while no leader can read and write its rows without delay.
    pub(super) fn is_out_of_reach(&self, switch: Switch) -> bool {
        let Some(number) = switch.machine() else { return false };
        let (machine, epoch) = (&self.machines[number], self.consensus.state().epoch());
        let has_session = self.sessions.values().any(|session| {
            let replica = &self.replicas[session.replica];
            session.machine == Some(number)
                && self.is_prompt(session)
                && replica.is_running()
                && matches!(&replica.leader_state, LeaderState::Leading(leading) if leading.epoch == epoch)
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
