//! The changes of rows for a job.

use std::collections::BTreeSet;

use asterism_model::{
    Beacon, HostDiff, NetworkId, ObservedPort, PortChange, RowUuid,
    gateway::{announcer_name, vlan_port_name},
    trunk::{Side, is_trunk},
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
        Job::Flush(peer) => return flush_ports(view, view.port_to(*peer), found),
        Job::FlushTunnels => return flush_ports(view, view.picture.ports_of(network), found),
        Job::FlushMemberEnds => return flush_ends(view, members_with_vms(view), Side::Member, found),
        Job::FlushTrunkEnds => return flush_ends(view, members_with_vms(view), Side::Trunk, found),
        Job::FlushLink => return flush_ends(view, [network], Side::Trunk, found),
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
fn flush_ports<'a>(
    view: View<'_>,
    ports: impl IntoIterator<Item = (RowUuid, &'a ObservedPort)>,
    found: &mut Difference,
) -> Progress {
    let HostDiff { remove_bridges, remove_ports, change_ports, .. } = &mut found.diff;
    let mut progress = Progress::Needless;
    for (uuid, port) in ports {
        progress = Progress::Sent;
        let mut bridges =
            remove_bridges.iter().filter_map(|removal| view.picture.bridges.get(&removal.bridge));
        if bridges.any(|bridge| bridge.ports.contains_key(&uuid))
            || remove_ports.iter().any(|removal| removal.port == uuid)
        {
            continue;
        }
        match change_ports.iter_mut().find(|change| change.port == uuid) {
            Some(change) => change.forgets = change.is_protected.is_none(),
            None => change_ports
                .push(PortChange { forgets: true, ..PortChange::none(uuid, &port.name, view.network) }),
        }
        found.scope.add(view.network);
    }
    progress
}

/// The networks with VMs whose link leads to these tunnels.
fn members_with_vms(View { picture, network }: View<'_>) -> impl Iterator<Item = NetworkId> {
    let has_links = is_trunk(network) || picture.trunk_links.contains_key(&network);
    let bridges = has_links.then(|| picture.bridges.values()).into_iter().flatten();
    let with_vms = bridges.filter(|bridge| !bridge.guests.is_empty()).filter_map(|bridge| bridge.network);
    with_vms.filter(move |id| picture.trunk_links.get(id).is_some_and(|link| link.trunk == Some(network)))
}

fn flush_ends(
    view: View<'_>,
    members: impl IntoIterator<Item = NetworkId>,
    side: Side,
    found: &mut Difference,
) -> Progress {
    let removed = BTreeSet::from_iter(found.diff.remove_ports.iter().map(|removal| removal.port));
    let ends = members.into_iter().filter_map(|member| {
        let end = view
            .picture
            .trunk_links
            .get(&member)?
            .ends
            .iter()
            .find(|end| side.is_named(member, &end.name))?;
        (!removed.contains(&end.port)).then(|| (member, end.clone()))
    });
    let ends = Vec::from_iter(ends);
    if ends.is_empty() {
        return Progress::Needless;
    }
    found.diff.flush_link_ends.extend(ends);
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
