//! OVSDB has no command for MAC tables, so the product changes them by side effects. This applies these
//! effects, and those of bonds and faults, to the [model](super::ethernet).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{
    Beacon, BfdState, HostDiff, NetworkId, PortChange, RowUuid,
    gateway_bridge::GatewayBridgeChange,
    trunk::{Side, is_trunk},
};

use super::{
    Breakage,
    ethernet::{Arrivals, Entry, Frame, Interface, LOCAL, Mac, Switch},
    vms::address,
    world::World,
};

/// The default lifetime of a learned address.
pub const AGEING: Duration = Duration::from_secs(300);
/// A run lasts less than a minute. With this lifetime, its VMs are as if they had been idle for minutes.
pub const SHORT_AGEING: Duration = Duration::from_secs(2);
/// The share of a failover's announcements that is lost, as in a burst of hundreds.
const LOST_PERCENT: u64 = 10;

impl World {
    /// Updates the switches after a change of rows, links or bonds.
    pub fn follow_paths(&mut self) {
        for (network, interfaces) in self.interfaces() {
            let segment = self.segments.entry(network).or_default();
            if segment.interfaces == interfaces {
                continue;
            }
            let before = segment.interfaces.clone();
            self.send_before_change(network);
            let announcing = self.segments.entry(network).or_default().reconfigure(interfaces);
            self.note_paths(network, &before);
            for active in announcing {
                let is_left = |end: &&Interface| {
                    (end.switch, end.port) == (active.switch, active.port)
                        && end.is_used
                        && end.row != active.row
                };
                let left = before.iter().find(is_left);
                self.tally.count("announcements of bonds");
                self.announce(network, &active, if left.is_some() { LOST_PERCENT } else { 0 });
                if let Some(left) = left {
                    self.count_after_switchover(network, left);
                }
            }
        }
    }

    /// Applies a transaction's flushes. They precede the announcements that it causes.
    pub fn apply_flushes(&mut self, machine: usize, diff: &HostDiff) {
        for change in diff.change_ports.iter().filter(|change| change.forgets) {
            if self.broken != Some(self.breakage_of_flush(change, diff)) {
                self.flush(machine, change.port, &change.name);
            }
        }
        for (member, end) in &diff.flush_link_ends {
            let is_members = Side::Member.is_named(*member, &end.name);
            let breakage =
                if is_members { Breakage::MemberEndsUnflushed } else { Breakage::TrunkEndsUnflushed };
            if self.broken != Some(breakage) {
                self.flush(machine, end.port, &end.name);
            }
        }
    }

    /// Sends the frames of a transaction's announcers and beacons.
    pub fn apply_announcements(&mut self, machine: usize, diff: &HostDiff) {
        for change in diff.change_ports.iter().filter(|change| change.announces || change.beacon.is_some()) {
            // The port of a trunk is in the segment of each member.
            let exits = self.segments.iter().filter_map(|(network, segment)| {
                let mut used = segment.interfaces.iter().filter(|end| end.is_used);
                Some((
                    *network,
                    *used.find(|end| (end.switch.machine(), end.port) == (Some(machine), change.port))?,
                ))
            });
            for (network, exit) in Vec::from_iter(exits) {
                change.beacon.iter().for_each(|beacon| self.send_beacon(network, &exit, beacon));
                // An announcer makes a plain port a bond, which uses no member without BFD.
                if change.announces && exit.is_enabled && self.broken != Some(Breakage::AnnouncersSilent) {
                    self.announce(network, &exit, 0);
                }
            }
        }
        for change in &diff.change_gateway_bridges {
            let GatewayBridgeChange::Beacon(id, beacon) = change else { continue };
            let is_patch = |end: &&Interface| {
                end.switch == Switch::Trunk(machine, id.trunk)
                    && matches!(end.peer, Some((Switch::Site(_), _)))
            };
            if let Some(&exit) =
                self.segments.get(&id.member).and_then(|segment| segment.interfaces.iter().find(is_patch))
            {
                self.send_beacon(id.member, &exit, beacon);
            }
        }
    }

    fn send_beacon(&mut self, network: NetworkId, exit: &Interface, beacon: &Beacon) {
        let segment = &self.segments[&network];
        if let Beacon::Start { mac, .. } = beacon
            && let Some(&mac) = segment.vms.keys().find(|known| address(**known) == *mac)
            && self.broken != Some(Breakage::BeaconsSilent)
        {
            let (arrivals, sender) =
                (segment.send_through(exit, Frame::Flooded), self.switch_name(exit.switch));
            self.trace.note(self.now, format_args!("{sender} sends a beacon for vm{mac} of {network}"));
            self.learn(network, mac, &arrivals);
        }
    }

    pub fn learn(&mut self, network: NetworkId, mac: Mac, arrivals: &Arrivals) {
        for &(switch, port) in arrivals {
            let segment = self.segments.entry(network).or_default();
            // A firewall's flows deliver to each local VM, wherever it was before.
            let has_flows = |machine: usize| self.machines[machine].db.rows.tunnel_bridge(network).is_some();
            if port != LOCAL && matches!(switch, Switch::Host(machine) if has_flows(machine)) {
                continue;
            }
            let ageing = if switch.machine().is_some() { self.ageing } else { AGEING };
            if port == LOCAL || segment.interfaces.iter().any(|end| (end.switch, end.port) == (switch, port))
            {
                let known = segment.learned.insert((switch, mac), Entry { port, expires: self.now + ageing });
                if let Some(machine) = switch.machine().filter(|_| known.is_none_or(|it| it.port != port)) {
                    self.wake_revalidators(machine);
                }
            }
        }
    }

    pub fn switch_name(&self, switch: Switch) -> String {
        match switch {
            Switch::Host(machine) => self.machines[machine].label.to_string(),
            Switch::Trunk(machine, trunk) => format!("trunk {trunk} of {}", self.machines[machine].label),
            Switch::Site(tag) => format!("VLAN {tag}"),
        }
    }

    /// Flushes a port in all VLANs.
    fn flush(&mut self, machine: usize, port: RowUuid, name: &str) {
        self.trace.note(self.now, format_args!("{} flushes {name}", self.machines[machine].label));
        self.segments.values_mut().for_each(|segment| segment.flush(machine, port));
        self.wake_revalidators(machine);
    }

    fn announce(&mut self, network: NetworkId, exit: &Interface, lost_percent: u64) {
        let mut macs = self.segments[&network].behind(exit);
        macs.retain(|_| !self.rng.frames.chance(lost_percent));
        self.trace.note(
            self.now,
            format_args!("{} announces {macs:?} in {network}", self.switch_name(exit.switch)),
        );
        for mac in macs {
            self.learn(network, mac, &self.segments[&network].send_through(exit, Frame::Flooded));
        }
    }

    /// The planted bug that drops this kind of flush.
    fn breakage_of_flush(&self, change: &PortChange, diff: &HostDiff) -> Breakage {
        let topology = self.consensus.state().topologies().get(&change.network);
        if is_trunk(change.network) {
            Breakage::TrunksUnflushed
        } else if topology.is_some_and(|topology| topology.temporary_vni.is_some())
            || !diff.change_interfaces.is_empty()
        {
            Breakage::ConversionsUnflushed
        } else if self.has_gateway(change.network) {
            Breakage::GatewaysUnflushed
        } else if self.is_mesh(change.network) {
            Breakage::MeshesUnflushed
        } else {
            Breakage::StarsUnflushed
        }
    }

    /// The interfaces of each network, as the fabric has them now.
    fn interfaces(&self) -> BTreeMap<NetworkId, Vec<Interface>> {
        let mut all: BTreeMap<_, _> = self.segments.keys().map(|network| (*network, Vec::new())).collect();
        for (&(number, row), end) in &self.fabric.ends {
            let interfaces = all.entry(end.network).or_default();
            let switch = |machine: usize| {
                if is_trunk(end.network) || self.machines[machine].db.has_tunnel_bridge(end.network) {
                    Switch::Trunk(machine, end.network)
                } else {
                    Switch::Host(machine)
                }
            };
            let mut interface = Interface {
                switch: switch(number),
                port: end.port,
                row,
                peer: end.peer.filter(|_| end.is_live).map(|(far, row)| (switch(far), row)),
                is_used: if end.is_bonded { self.fabric.is_used((number, row)) } else { !end.is_blocked },
                is_enabled: end.reported == BfdState::Up,
                is_bonded: end.is_bonded,
                is_protected: end.is_protected,
                is_blocked: end.is_blocked,
            };
            interfaces.extend(self.join_vlan(end.network, &mut interface));
            interfaces.push(interface);
        }
        self.share_interfaces(&mut all);
        all
    }

    /// Connects an interface to the network's VLAN if it is a patch, and returns the site's end. A gateway
    /// bridge learns nothing, so it is a part of the cable.
    fn join_vlan(&self, network: NetworkId, interface: &mut Interface) -> Option<Interface> {
        let number = interface.switch.machine()?;
        let machine = Some(&self.machines[number]).filter(|machine| machine.reaches_vlans())?;
        let vlan = machine.db.rows.vlan_port(interface.switch.trunk().unwrap_or(network), network)?;
        self.fabric.ends.get(&(number, interface.row)).filter(|end| end.is_patch)?;
        let (switch, port) = (Switch::Site(vlan.place.tag), RowUuid(number as u128 + 1));
        interface.peer = Some((switch, port));
        Some(Interface::plain(switch, port, (interface.switch, interface.row)))
    }

    /// Gives each member its links, and the tunnels of its trunks. A trunk has no frames of its own.
    fn share_interfaces(&self, all: &mut BTreeMap<NetworkId, Vec<Interface>>) {
        let tunnels = BTreeMap::from_iter(all.extract_if(.., |id, _| is_trunk(*id)));
        let mut vlans = BTreeSet::new();
        for &(machine, link) in self.links.iter().filter(|(_, link)| link.columns.tag.is_some()) {
            let near = (Switch::Host(machine), link.member_end);
            let far = (Switch::Trunk(machine, link.trunk), link.trunk_end);
            let ends = [Interface::plain(near.0, near.1, far), Interface::plain(far.0, far.1, near)];
            all.entry(link.member).or_default().extend(ends);
            vlans.insert((link.member, link.trunk));
        }
        // A trunk keeps the addresses of a member that has left, and the member may return.
        for (member, segment) in self.segments.iter().filter(|_| !tunnels.is_empty()) {
            vlans.extend(segment.learned.keys().filter_map(|(switch, _)| Some((*member, switch.trunk()?))));
        }
        for (member, trunk) in vlans {
            let interfaces = all.entry(member).or_default();
            for mut interface in tunnels.get(&trunk).into_iter().flatten().copied() {
                interfaces.extend(self.join_vlan(member, &mut interface));
                interfaces.push(interface);
            }
        }
    }
}
