//! What one host's picture shows of one network.

use asterism_model::{
    BfdState, BondMode, HostId, NetworkId, ObservedBridge, ObservedInterface, ObservedPort, OvsVersion,
    RowUuid, Vni, target::tunnel_peer,
};

use crate::Picture;

#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub picture: &'a Picture,
    pub network: NetworkId,
}

impl<'a> View<'a> {
    /// The state of its end of the tunnel to `peer`. `None` if it has no such tunnel.
    pub fn link(self, peer: HostId) -> Option<BfdState> {
        self.picture.tunnels_of(self.network).find(|(other, _)| *other == peer).map(|(_, state)| state)
    }

    /// Its end of the tunnel to `peer`.
    pub fn tunnel(self, peer: HostId) -> Option<&'a ObservedInterface> {
        self.interfaces().find(|interface| tunnel_peer(self.network, &interface.name) == Some(peer))
    }

    /// Whether the tunnel to `peer` is alive, even if it is drained.
    pub fn lives(self, peer: HostId) -> bool {
        matches!(self.link(peer), Some(BfdState::Up | BfdState::Drained))
    }

    /// The bridge with its tunnels.
    pub fn bridge(self) -> Option<&'a ObservedBridge> {
        self.picture.bridges_of(self.network).next()
    }

    /// Its port towards the root or the VLAN, in a network of stars.
    pub fn uplink(self) -> Option<(RowUuid, &'a ObservedPort)> {
        self.picture
            .ports_of(self.network)
            .find(|(_, port)| port.is_protected == Some(true) && !port.is_blocked)
    }

    /// The hosts to which it has a tunnel.
    pub fn peers(self) -> impl Iterator<Item = HostId> {
        self.picture.tunnels_of(self.network).map(|(peer, _)| peer)
    }

    /// Whether its bond sends over the tunnel to `peer`.
    pub fn sends_by(self, peer: HostId) -> bool {
        self.bond_of(peer).is_some()
    }

    /// The other peers to which the bond that uses the tunnel to `peer` could switch.
    pub fn alternatives(self, peer: HostId) -> impl Iterator<Item = HostId> {
        let members = self.bond_of(peer).into_iter().flat_map(|port| port.interfaces.values());
        let others = members.filter(|interface| interface.bfd_state == BfdState::Up);
        let others = others.filter_map(move |interface| tunnel_peer(self.network, &interface.name));
        others.filter(move |other| *other != peer)
    }

    /// Whether it has a bond that is not open, but could be.
    pub fn is_closed(self) -> bool {
        let is_closed = |port: &ObservedPort| port.mode.is_some_and(|mode| mode != BondMode::Open);
        self.ports().any(|port| port.interfaces.len() > 1 && is_closed(port))
    }

    /// Its uplink port, if that is [stopped](ObservedPort::is_stopped).
    pub fn stopped_bond(self) -> Option<&'a ObservedPort> {
        self.ports().find(|port| port.is_stopped)
    }

    /// Its uplink port, if that has a gateway's patch.
    pub fn patch_port(self) -> Option<&'a ObservedPort> {
        self.ports().find(|port| port.patch.is_some())
    }

    /// Whether it sends into a gateway's VLAN, and could be steered to a working tunnel.
    pub fn can_leave_patch(self) -> bool {
        let works = |port: &ObservedPort| port.interfaces.values().any(|it| it.bfd_state == BfdState::Up);
        let version = || self.picture.ovs_version.as_ref()?.parse().ok();
        self.patch_port().is_some_and(|port| port.uses_patch() && works(port))
            && version().is_some_and(OvsVersion::has_bond_primary)
    }

    /// Whether each of its tunnels has one of these keys.
    pub fn has_only(self, keys: &[Vni]) -> bool {
        self.interfaces().all(|interface| keys.iter().any(|key| interface.has_key(*key)))
    }

    fn bond_of(self, active: HostId) -> Option<&'a ObservedPort> {
        let is_its = |name: &str| tunnel_peer(self.network, name) == Some(active);
        self.ports().find(|port| port.active.as_deref().is_some_and(is_its))
    }

    fn interfaces(self) -> impl Iterator<Item = &'a ObservedInterface> {
        self.ports().flat_map(|port| port.interfaces.values())
    }

    fn ports(self) -> impl Iterator<Item = &'a ObservedPort> {
        self.picture.ports_of(self.network).map(|(_, port)| port)
    }
}
