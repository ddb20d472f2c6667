//! Drives the shared model of BFD and bonds: BFD notices a change at once, and a bond picks its usable member
//! with the lowest peer.

use super::*;
use crate::{
    broadcast::End,
    fabric::{Keys, Place},
    vlan_probes::Packets,
};

impl World {
    /// Updates the tunnels and their BFD states after a change of rows, power or links.
    pub(super) fn rewire(&mut self) {
        for (host, it) in &self.hosts {
            self.fabric.survey(*host, &it.carried_out().bridges, Keys::Exact);
        }
        let carries = |host: HostId| self.hosts[&host].is_alive && !self.cut.contains(&host);
        self.fabric.connect(&self.addresses, |one, other| {
            carries(one) && carries(other) && !self.cut_links.contains(&[one.min(other), one.max(other)])
        });
        self.fabric.expect_turns(|_| true);
        for end in self.fabric.ends.values_mut() {
            if end.coming != BfdState::Down || end.interval_ms <= self.noticing_ms {
                end.complete_turn();
            }
        }
        self.follow_probes();
    }

    fn follow_probes(&mut self) {
        let senders = self.hosts.iter().filter(|(host, it)| it.is_alive && !self.vlan_blocked.contains(host));
        let packets = Packets::of(senders.map(|(_, it)| it.carried_out()));
        for (host, it) in self.hosts.iter().filter(|(_, it)| it.is_alive) {
            let states = self.probes.entry(*host).or_default();
            let next = states.next(it.carried_out(), &packets);
            if next != *states {
                *states = next;
                let sessions = self.leaders.iter_mut().filter_map(|leader| leader.sessions.get_mut(host));
                sessions.for_each(|session| session.is_stale = true);
            }
        }
    }

    /// Blocks or opens a host's port in the site's switch. No row shows that.
    pub fn set_vlan_blocked(&mut self, host: HostId, is_blocked: bool) {
        self.vlan_blocked.remove(&host);
        self.vlan_blocked.extend(is_blocked.then_some(host));
        self.changed(host);
    }

    /// See [`crate::fabric::Fabric::vlan_loop`].
    pub(crate) fn vlan_loop(&self) -> Option<(NetworkId, HostId)> {
        self.fabric.vlan_loop()
    }

    /// Plugs or pulls a host's cables to the VLANs.
    pub fn set_vlan_link(&mut self, host: HostId, is_up: bool) {
        self.hosts.get_mut(&host).unwrap().edit(|rows| crate::host::set_vlan_link(rows, is_up));
        self.changed(host);
    }

    /// Lets the bonds fail over.
    pub fn follow_bonds(&mut self) {
        self.rewire();
        self.fabric.follow_bonds(|_| true, |usable| usable.first().copied());
    }

    pub(super) fn with_bfd(&self, host: HostId, rows: &ObservedHost) -> ObservedHost {
        let mut rows = rows.clone();
        let is_reporting = !self.switch_disconnected.contains(&host);
        if let Some(states) = self.probes.get(&host).filter(|_| is_reporting) {
            states.report(&mut rows);
        }
        for (uuid, port) in rows.bridges.values_mut().flat_map(|bridge| bridge.ports.iter_mut()) {
            port.active = self.fabric.active_member(host, *uuid, port).filter(|_| is_reporting);
            for (row, interface) in port.interfaces.iter_mut() {
                interface.bfd_state =
                    if is_reporting { self.fabric.bfd_state(host, *row) } else { BfdState::Unreported };
            }
        }
        rows
    }

    /// A host's end of its tunnel to a peer.
    fn end(&self, network: NetworkId, host: HostId, peer: HostId) -> Option<Place<HostId>> {
        Some((host, self.hosts.get(&host)?.interface(network, peer)?))
    }

    /// The peer over which a host sends toward the root.
    pub fn active_uplink(&self, network: NetworkId, host: HostId) -> Option<HostId> {
        let is_used =
            |peer: &HostId| self.end(network, host, *peer).is_some_and(|end| self.fabric.is_used(end));
        self.hosts[&host].uplinks(network).into_iter().find(is_used)
    }

    pub fn is_up(&self, network: NetworkId, one: HostId, other: HostId) -> bool {
        let end = self.end(network, one, other).and_then(|place| self.fabric.ends.get(&place));
        end.is_some_and(|end| end.is_live && end.peer == self.end(network, other, one))
    }

    /// Whether frames pass between two hosts: the tunnel is up, and in use at both ends. A member also
    /// needs its links.
    pub fn carries(&self, network: NetworkId, one: HostId, other: HostId) -> bool {
        let vlan =
            |host| self.hosts.get(&host)?.link(network).and_then(|it| Some((it.trunk, it.columns.tag?)));
        let network = vlan(one).filter(|it| Some(*it) == vlan(other)).map_or(network, |(trunk, _)| trunk);
        let uses = |host, peer| self.end(network, host, peer).is_some_and(|end| self.fabric.is_used(end));
        self.is_up(network, one, other) && uses(one, other) && uses(other, one)
    }

    /// The links that carry broadcasts: up, not blocked, and active in their bonds.
    pub fn links_in_use(&self, network: NetworkId) -> Vec<[End<HostId>; 2]> {
        self.fabric.broadcast_links(false).remove(&network).unwrap_or_default()
    }

    /// Whether both ends have their port. This suffices for the loop check: addresses that don't match yet
    /// may match at any moment.
    pub fn is_linked(&self, network: NetworkId, one: HostId, other: HostId) -> bool {
        self.end(network, one, other).is_some() && self.end(network, other, one).is_some()
    }
}
