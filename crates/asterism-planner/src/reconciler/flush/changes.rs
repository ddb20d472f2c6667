//! The changes of rows for a job.

use asterism_model::{
    Beacon, HostDiff, HostId, PortChange, RowUuid,
    gateway::{announcer_name, vlan_port_name},
};

use super::jobs::{Job, addresses, exit};
use crate::{diff::Difference, evidence::View, reconciler::hosts::Lanes};

#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    Sent,
    /// It must wait for a later transaction.
    Later,
    Needless,
}

/// Adds a job to the changes of its host.
pub fn add(lanes: &Lanes, view: View<'_>, job: &Job, found: &mut Difference) -> Progress {
    let network = view.network;
    let has_beacon = || view.uplink().is_some_and(|(_, port)| port.has_beacon);
    let changes = match job {
        Job::Flush(peer) => return add_flush(view, *peer, found),
        // The other jobs change the uplink, so each needs a transaction of its own.
        _ if found.scope.contains(network) => return Progress::Later,
        Job::StopBeacon if has_beacon() => at_root(view, |patch| Beacon::Stop { patch }),
        Job::StopBeacon => Vec::new(),
        _ if has_beacon() => return Progress::Later,
        Job::Announce => announcement(view),
        Job::Beacon { host, mac } => {
            // The VM may have another path by now, or be on the VLAN itself.
            let is_below = exit(lanes, network, *host) == Some(found.diff.host)
                && addresses(lanes, network, *host).any(|address| address == mac);
            if is_below {
                at_root(view, |patch| Beacon::Start { patch, mac: mac.clone() })
            } else {
                Vec::new()
            }
        }
    };
    if changes.is_empty() {
        return Progress::Needless;
    }
    found.diff.change_ports.extend(changes);
    found.scope.add(network);
    Progress::Sent
}

/// A port that is removed or changes its direction loses its addresses anyway.
fn add_flush(view: View<'_>, peer: HostId, found: &mut Difference) -> Progress {
    let Some((uuid, port)) = view.port_to(peer) else { return Progress::Needless };
    let HostDiff { remove_bridges, remove_ports, change_ports, .. } = &mut found.diff;
    let mut bridges = remove_bridges.iter().filter_map(|removal| view.picture.bridges.get(&removal.bridge));
    if bridges.any(|bridge| bridge.ports.contains_key(&uuid))
        || remove_ports.iter().any(|removal| removal.port == uuid)
    {
        return Progress::Sent;
    }
    match change_ports.iter_mut().find(|change| change.port == uuid) {
        Some(change) => change.forgets = change.is_protected.is_none(),
        None => change_ports
            .push(PortChange { forgets: true, ..PortChange::none(uuid, &port.name, view.network) }),
    }
    found.scope.add(view.network);
    Progress::Sent
}

/// Flush and announcement share a transaction. Between two, the switch could learn an outdated address again.
fn announcement(view @ View { picture, network }: View<'_>) -> Vec<PortChange> {
    let can_announce = picture.can_bond && !picture.foreign_names.contains(announcer_name(network).as_str());
    let works = |port| view.usable_members(port).next().is_some();
    let uplink = view.uplink().filter(|(_, port)| can_announce && (port.patch.is_some() || works(port)));
    let change = |row, name: &str| PortChange {
        forgets: true,
        announces: uplink.is_some_and(|(uplink, _)| uplink == row),
        ..PortChange::none(row, name, network)
    };
    let vlan = picture.vlan_ports.get(&network).map(|vlan| change(vlan.port, &vlan_port_name(network)));
    picture.ports_of(network).map(|(row, port)| change(row, &port.name)).chain(vlan).collect()
}

/// Only a root has beacons: BFD would disable the patch in a standby's bond.
fn at_root(view: View<'_>, beacon: impl Fn(RowUuid) -> Beacon) -> Vec<PortChange> {
    let uplink = view.uplink().filter(|(_, port)| port.interfaces.is_empty());
    Vec::from_iter(uplink.and_then(|(row, port)| {
        Some(PortChange {
            beacon: Some(beacon(port.patch?)),
            ..PortChange::none(row, &port.name, view.network)
        })
    }))
}
