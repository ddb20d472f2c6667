//! Checks whether a network's tunnels work: the uplinks of stars, and the direct tunnels of a mesh.

use asterism_model::{HostId, PrivateNetwork};

use super::{Harm, Inspector, Kind, Place};
use crate::{
    base::tick::Tick,
    evidence::{SessionEvidence, View},
};

/// What one end of a tunnel reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TunnelEndState {
    Up,
    /// BFD has never been up. The port has existed, or has been wanted, since this time.
    ComingUp(Tick),
    Down,
    /// There is no port.
    Missing,
}

/// The combined state of both ends of a tunnel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TunnelState {
    Up,
    ComingUp,
    /// The host whose BFD is down, and its peer.
    Down(HostId, HostId),
    /// An end does not answer; this is reported for the host.
    Unknown,
}

impl Inspector<'_> {
    pub(super) fn inspect_uplinks(&mut self, network: &PrivateNetwork, host: HostId, uplinks: &[HostId]) {
        self.verification.links += uplinks.len();
        let evidence = self.view.evidence;
        let is_blocked =
            evidence.hosts.get(&host).is_some_and(|seen| seen.blocked_networks.contains_key(&network.id));
        if uplinks.is_empty() || !evidence.answers(host) || is_blocked {
            return;
        }
        let links: Vec<(HostId, TunnelState)> =
            uplinks.iter().map(|uplink| (*uplink, self.tunnel_state(network, host, *uplink))).collect();
        let place = Place::network(network.id).at(host);
        let label = self.label(host);
        let may_carry = |(uplink, link): &(HostId, TunnelState)| {
            *link == TunnelState::ComingUp || self.end_state(network, host, *uplink) == TunnelEndState::Up
        };
        let view = evidence.view(network.id, host);
        let has_vlan = view.and_then(View::patch_port).is_some();
        let is_cut_off = !has_vlan && !links.iter().any(may_carry);
        if is_cut_off {
            let all: Vec<String> = uplinks.iter().map(|uplink| self.label(*uplink)).collect();
            let text = format!(
                "network {}: {label} has no path to the root: its tunnels to {} are down",
                self.checked.label(network),
                all.join(", ")
            );
            self.report(Harm::Loss, Kind::CutOff, place, text);
        } else if let Some(bond) = view.and_then(View::stopped_bond) {
            let (name, bond) = (self.checked.label(network), &bond.name);
            let text = format!("network {name}: {label} has no path to the root: its bond uses no tunnel");
            // Deleting the port may not help: the leader can restore it before the switch notices.
            let remedy = format!(
                "if this lasts, run `ovs-vsctl set Port {bond} bond_downdelay=1000` there; the leader \
                then resets the bond"
            );
            self.report_with(Harm::Loss, Kind::CutOff, place, text, remedy);
        }
        for (uplink, link) in links {
            match link {
                TunnelState::Up | TunnelState::Unknown => {}
                TunnelState::ComingUp => self.report_coming_up(network, host, uplink),
                TunnelState::Down(end, other) => {
                    let harm = if is_cut_off { Harm::Loss } else { Harm::Risk };
                    let (near, far) = (self.label(end), self.label(other));
                    let text = format!(
                        "network {}: BFD from {near} to {far} is not up",
                        self.checked.label(network)
                    );
                    let place = Place { peer: Some(other), ..place.at(end) };
                    self.report(harm, Kind::LinkDown, place, text);
                }
            }
        }
    }

    /// Checks a tunnel of a mesh, which has no alternative. The tunnel is not in use yet while a future mesh
    /// is probed.
    pub(super) fn inspect_direct_link(
        &mut self,
        network: &PrivateNetwork,
        [host, peer]: [HostId; 2],
        is_in_use: bool,
    ) {
        self.verification.links += 1;
        // A failed host is reported once, not for each of its peers.
        let works = |host: HostId| {
            let seen = self.view.evidence.hosts.get(&host).filter(|seen| seen.answers());
            seen.is_some_and(|seen| !seen.blocked_networks.contains_key(&network.id))
                && !self.verdicts.of(host).has_failed()
        };
        if !works(host) || !works(peer) {
            return;
        }
        match self.tunnel_state(network, host, peer) {
            TunnelState::Up | TunnelState::Unknown => {}
            TunnelState::ComingUp => self.report_coming_up(network, host, peer),
            TunnelState::Down(..) => {
                let (name, one, other) = (self.checked.label(network), self.label(host), self.label(peer));
                let (harm, effect) = match is_in_use {
                    true => (Harm::Loss, "their VMs can't reach each other"),
                    false => (Harm::Risk, "the network can't become a mesh"),
                };
                let text = format!("network {name}: {one} and {other} have no direct path, so {effect}");
                let name = self.checked.name(network);
                let remedy = format!(
                    "check routes and firewalls between the two hosts, or run `asterctl network update {name} \
                    --shape stars`"
                );
                let place = Place { peer: Some(peer), ..Place::network(network.id).at(host) };
                self.report_with(harm, Kind::LinkDown, place, text, remedy);
            }
        }
    }

    fn report_coming_up(&mut self, network: &PrivateNetwork, host: HostId, peer: HostId) {
        let (name, one, other) = (self.checked.label(network), self.label(host), self.label(peer));
        let text = format!("network {name}: the tunnel between {one} and {other} is coming up");
        let place = Place { peer: Some(peer), ..Place::network(network.id).at(host) };
        self.report(Harm::Pending, Kind::ComingUp, place, text);
    }

    fn tunnel_state(&self, network: &PrivateNetwork, host: HostId, uplink: HostId) -> TunnelState {
        if !self.view.evidence.answers(uplink) {
            return TunnelState::Unknown;
        }
        let ends = (self.end_state(network, host, uplink), self.end_state(network, uplink, host));
        let made = match ends {
            (TunnelEndState::Up, TunnelEndState::Up) => return TunnelState::Up,
            (TunnelEndState::ComingUp(made), TunnelEndState::ComingUp(later)) => Some(made.max(later)),
            // If one end re-created the tunnel, the other end has lost its BFD session.
            (TunnelEndState::ComingUp(made), TunnelEndState::Up | TunnelEndState::Down)
            | (TunnelEndState::Up | TunnelEndState::Down, TunnelEndState::ComingUp(made)) => Some(made),
            (TunnelEndState::Missing, _) | (_, TunnelEndState::Missing) => None,
            (TunnelEndState::Down, TunnelEndState::Up | TunnelEndState::Down)
            | (TunnelEndState::Up, TunnelEndState::Down) => None,
        };
        match made.filter(|_| self.may_come_up(host) && self.may_come_up(uplink)) {
            Some(made) if made + self.view.timeouts.come_up > self.view.now => TunnelState::ComingUp,
            Some(_) | None if ends.0 == TunnelEndState::Up => TunnelState::Down(uplink, host),
            Some(_) | None => TunnelState::Down(host, uplink),
        }
    }

    fn end_state(&self, network: &PrivateNetwork, host: HostId, peer: HostId) -> TunnelEndState {
        match self.view.evidence.view(network.id, host).and_then(|view| view.evidence(peer)) {
            Some(tunnel) if tunnel.lives() => TunnelEndState::Up,
            Some(tunnel) if tunnel.is_down() => TunnelEndState::Down,
            Some(tunnel) => TunnelEndState::ComingUp(tunnel.since),
            None => self
                .port_wanted_since(network, host)
                .map_or(TunnelEndState::Missing, TunnelEndState::ComingUp),
        }
    }

    /// Whether new tunnels to a host can be expected to come up. A dead host's last report remains until its
    /// session ends, but tunnels to it don't come up. A newly added host is doubtful too, since its tunnels
    /// are down, so a recent session also counts.
    fn may_come_up(&self, host: HostId) -> bool {
        let came =
            self.session_since(host).is_some_and(|since| since + self.view.timeouts.come_up > self.view.now);
        came || self.verdicts.of(host).is_able()
    }

    fn session_since(&self, host: HostId) -> Option<Tick> {
        match self.view.evidence.hosts.get(&host)?.session {
            SessionEvidence::Up { since } => Some(since),
            SessionEvidence::Awaited { .. } | SessionEvidence::Down { .. } => None,
        }
    }

    /// Since when a host should have a port that it lacks: the latest of the network's last change, the start
    /// of the host's session, and the host's turn to be written. `None` if the leader is not about to add it.
    fn port_wanted_since(&self, network: &PrivateNetwork, host: HostId) -> Option<Tick> {
        let evidence = self.view.evidence;
        let is_wanted = evidence.unsettled.get(&host).is_some_and(|scope| scope.contains(network.id));
        let admitted = self.lane(host)?.admitted_at.unwrap_or(self.view.now);
        let came = self.session_since(host)?.max(admitted);
        let changed = evidence.changed_at.get(&network.id).copied();
        let since = changed.map_or(came, |changed| changed.max(came));
        (is_wanted && self.is_worked_on(host)).then_some(since)
    }
}
