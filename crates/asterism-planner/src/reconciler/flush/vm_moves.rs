//! Clears learned addresses in a mesh when a VM may have moved.
//!
//! Hypervisors announce a migrated VM. If that announcement is missing or lost, each host of a mesh keeps
//! sending to the VM's old host, which does not forward the frames. So all hosts clear their port to a host
//! that a VM has left. A failed host reports no such thing: ports to it are cleared when a VM starts
//! elsewhere.

use std::collections::BTreeSet;

use asterism_model::{BfdState, HostId, NetworkId, NetworkState, Topology};

use super::schedule;
use crate::{Picture, Tick, reconciler::hosts::Lanes, timing};

/// Compares the VM ports in a host's new picture with those `before`.
pub fn observe(lanes: &mut Lanes, state: &NetworkState, host: HostId, before: &Picture, now: Tick) {
    let Some(after) = lanes.picture(host) else { return };
    let mut vacated = BTreeSet::new();
    for (uuid, earlier) in &before.bridges {
        // The bridge is gone if the host has rebooted.
        let bridge = after.bridges.get(uuid);
        if bridge.is_some_and(|bridge| bridge.is_one_with(earlier)) {
            continue;
        }
        let is_mesh = |network: &NetworkId| state.topologies().get(network).is_some_and(Topology::is_mesh);
        let Some(network) = earlier.network.filter(is_mesh) else { continue };
        if earlier.guests.keys().any(|name| bridge.is_none_or(|bridge| !bridge.guests.contains_key(name))) {
            vacated.insert((network, host));
        }
        if bridge.is_some_and(|bridge| bridge.guests.keys().any(|name| !earlier.guests.contains_key(name))) {
            let failed = after.tunnels_of(network).filter(|(_, state)| *state == BfdState::Down);
            vacated.extend(failed.map(|(peer, _)| (network, peer)));
        }
    }
    for (network, host) in vacated {
        clear_ports_to(lanes, network, host);
        if let Some(lane) = lanes.get_mut(host) {
            lane.flushes_mut().vacated.insert(network, now + timing::RELEARNING);
        }
    }
}

/// Clears the ports again: switches learn the old host once more when they count the VM's last packets.
pub fn follow(lanes: &mut Lanes, now: Tick) {
    let mut due = Vec::new();
    for (host, lane) in lanes.iter_mut() {
        due.extend(
            lane.flushes_mut()
                .vacated
                .extract_if(.., |_, at| *at <= now)
                .map(|(network, _)| (network, *host)),
        );
    }
    for (network, host) in due {
        clear_ports_to(lanes, network, host);
    }
}

pub fn deadline(lanes: &Lanes) -> Option<(Tick, &'static str)> {
    lanes
        .values()
        .flat_map(|lane| lane.flushes().vacated.values())
        .map(|at| (*at, "a VM that has moved"))
        .min()
}

fn clear_ports_to(lanes: &mut Lanes, network: NetworkId, host: HostId) {
    let has_tunnel = |peer: &HostId| lanes.view(network, *peer).is_some_and(|view| view.link(host).is_some());
    let peers: Vec<HostId> = lanes.hosts().into_iter().filter(has_tunnel).collect();
    schedule(lanes, network, peers.into_iter().map(|peer| (peer, host)));
}
