//! Starts and stops [beacons](asterism_model::ObservedPort::has_beacon).
//!
//! With own tunnels, a beacon runs on the root's patch. In a trunk, it runs on the member's branch.

use asterism_model::{
    Beacon, HostDiff, NetworkId, PortChange, RowUuid,
    gateway_bridge::{BranchId, GatewayBridgeChange},
    trunk::is_trunk,
};

use super::jobs::FlushJob;
use crate::evidence::View;

/// Whether the job is a beacon, and the transaction starts beacons only for other members of the trunk.
pub fn can_join(job: &FlushJob, trunk: NetworkId, diff: &HostDiff) -> bool {
    let FlushJob::Beacon { network, .. } = job else { return false };
    let started = diff.change_gateway_bridges.iter().filter_map(|change| {
        let GatewayBridgeChange::Beacon(id, Beacon::Start { .. }) = change else { return None };
        (id.trunk == trunk).then_some(id.member)
    });
    let mut started = started.peekable();
    started.peek().is_some() && started.all(|member| member != *network)
}

/// Starts a beacon for one VM, and returns whether the host can send it. Only a root can: a beacon uses BFD,
/// which would disable the patch in a standby's bond.
pub fn start(view: View<'_>, network: NetworkId, mac: &str, diff: &mut HostDiff) -> bool {
    let beacon = |patch| Beacon::Start { patch, mac: mac.into() };
    if !is_trunk(view.network) {
        return change_at_root(view, beacon, diff);
    }
    let is_root = view.patch_port().is_some_and(|port| port.interfaces.is_empty());
    let branch = view.picture.branches(view.network).find(|(member, _)| is_root && *member == network);
    let Some(patch) = branch.and_then(|(_, branch)| branch.patch) else { return false };
    let id = BranchId { trunk: view.network, member: network };
    diff.change_gateway_bridges.push(GatewayBridgeChange::Beacon(id, beacon(patch)));
    true
}

/// Stops the host's beacons in a network, and returns whether it had any.
pub fn stop(view: View<'_>, diff: &mut HostDiff) -> bool {
    let running = view.picture.branches(view.network).filter(|(_, branch)| branch.has_beacon);
    let stops = Vec::from_iter(running.filter_map(|(member, branch)| {
        let id = BranchId { trunk: view.network, member };
        Some(GatewayBridgeChange::Beacon(id, Beacon::Stop { patch: branch.patch? }))
    }));
    if stops.is_empty() {
        return view.has_beacon() && change_at_root(view, |patch| Beacon::Stop { patch }, diff);
    }
    diff.change_gateway_bridges.extend(stops);
    true
}

fn change_at_root(view: View<'_>, beacon: impl Fn(RowUuid) -> Beacon, diff: &mut HostDiff) -> bool {
    let Some((row, port)) = view.uplink().filter(|(_, port)| port.interfaces.is_empty()) else {
        return false;
    };
    let Some(patch) = port.patch else { return false };
    diff.change_ports
        .push(PortChange { beacon: Some(beacon(patch)), ..PortChange::none(row, &port.name, view.network) });
    true
}
