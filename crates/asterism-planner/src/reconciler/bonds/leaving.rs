//! Removes a tunnel only after it is no longer used.
//!
//! A host whose role changes, for example from standby to leaf, may still send over an uplink that it should
//! no longer have. If both ends removed the tunnel at once, frames in transit would be lost, and the bond
//! might take a member that is not up. So both ends keep the tunnel while the host
//! has another wanted uplink that is up. The upper end drains the tunnel, and it is removed once the host
//! shows that its bond has moved. Nothing waits for a host that does not answer or has no other path, or for
//! a tunnel that a conversion interrupts anyway.

use asterism_model::{HostId, HostTarget, NetworkId, ObservedInterface, PortRole, TargetBridge, TargetPort};

use super::orders::BondOrder;
use crate::{
    evidence::{View, picture::Picture},
    layout::{links::UplinkPeers, loop_guard::Peers},
    reconciler::{hosts::Lanes, readdressing::leads_elsewhere},
    rows::target::Targets,
};

/// Puts tunnels that are still used back into a host's target. Returns their peers.
pub fn keep_used_tunnels(
    lanes: &Lanes,
    targets: &Targets<'_>,
    picture: &Picture,
    target: &mut HostTarget,
) -> Peers {
    let (host, mut kept) = (target.host, Peers::new());
    for bridge in target.bridges.values_mut() {
        let network = bridge.network;
        let mut wanted: Vec<HostId> =
            bridge.ports.values().flat_map(|port| &port.tunnels).map(|it| it.peer).collect();
        wanted.sort_unstable();
        let unwanted: Vec<HostId> =
            View { picture, network }.peers().filter(|peer| wanted.binary_search(peer).is_err()).collect();
        for peer in unwanted {
            let is_above = is_to_be_left(lanes, targets, network, host, peer);
            // If both ends use it as their uplink, it leads to no root, and neither end would drain it.
            if is_above == is_to_be_left(lanes, targets, network, peer, host) {
                continue;
            }
            let Some(tunnel) = targets.end(host, network, peer, is_above) else { continue };
            let is_useless = |shown: &ObservedInterface| {
                !shown.has_key(tunnel.key) || leads_elsewhere(targets.members().state(), host, peer, shown)
            };
            if (View { picture, network }).tunnel(peer).is_some_and(is_useless) {
                continue;
            }
            if is_above {
                let uplink = bridge.ports.values_mut().find(|port| port.role == PortRole::Uplink);
                let Some(uplink) = uplink else { continue };
                uplink.tunnels.push(tunnel);
            } else {
                bridge.ports.insert(tunnel.name.clone(), TargetPort::plain(PortRole::Downlink, tunnel));
            }
            kept.entry(network).or_default().insert(peer);
        }
    }
    kept
}

/// The orders for the tunnels that a host has kept.
pub fn leave_unwanted(bridge: &TargetBridge, kept: &Peers) -> impl Iterator<Item = BondOrder> {
    kept.get(&bridge.network).into_iter().flatten().filter_map(move |&peer| {
        let port =
            bridge.ports.values().find(|port| port.tunnels.iter().any(|tunnel| tunnel.peer == peer))?;
        (port.role != PortRole::Uplink).then_some(BondOrder::Drain { below: peer })
    })
}

/// Whether a host sends over its tunnel to another one above it, should not, and has another wanted path.
fn is_to_be_left(
    lanes: &Lanes,
    targets: &Targets<'_>,
    network: NetworkId,
    below: HostId,
    above: HostId,
) -> bool {
    let views = lanes.view(network, below).zip(lanes.view(network, above));
    views.is_some_and(|(its, others)| {
        let is_in_use = its.sends_by(above) && its.lives(above) && others.lives(below);
        let wanted = if is_in_use { targets.uplinks(below, network) } else { UplinkPeers::default() };
        !wanted.contains(&above) && its.alternatives(above).any(|other| wanted.contains(&other))
    })
}
