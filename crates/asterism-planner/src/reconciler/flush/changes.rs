//! The changes of rows for a job.

use std::collections::BTreeSet;

use asterism_model::{
    HostDiff, NetworkId, ObservedPort, PortChange, RowUuid,
    gateway::{announcer_name, vlan_port_name},
    gateway_bridge::BranchId,
    trunk::{Side, is_trunk},
};

use super::{
    beacons,
    jobs::{Job, addresses, exit},
};
use crate::{evidence::View, reconciler::hosts::Lanes, rows::diff::Difference};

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
    match job {
        Job::Flush(peer) => flush_ports(view, view.port_to(*peer), found),
        Job::FlushTunnels => flush_ports(view, view.picture.ports_of(network), found),
        Job::FlushMemberEnds => flush_ends(view, members_with_vms(view), Side::Member, found),
        Job::FlushTrunkEnds => flush_ends(view, members_with_vms(view), Side::Trunk, found),
        Job::FlushAllTrunkEnds => {
            let links = view.picture.trunk_links.iter().filter(|(_, link)| link.trunk == Some(network));
            flush_ends(view, links.map(|(member, _)| *member), Side::Trunk, found)
        }
        Job::FlushTrunkEnd => flush_ends(view, [network], Side::Trunk, found),
        Job::FlushMemberEnd => flush_ends(view, [network], Side::Member, found),
        // The other jobs change the uplink, so each needs a transaction of its own.
        _ if found.scope.contains(network) && !beacons::can_join(job, network, &found.diff) => {
            Progress::Later
        }
        Job::StopBeacon => record(beacons::stop(view, &mut found.diff), network, found),
        _ if view.has_beacon() => Progress::Later,
        Job::Announce => {
            let changes = announcement(view);
            let is_sent = !changes.is_empty();
            found.diff.change_ports.extend(changes);
            record(is_sent, network, found)
        }
        Job::Beacon { host, network: member, mac } => {
            // The VM may have another path by now, or be on the VLAN itself.
            let is_below = exit(lanes, network, *host) == Some(found.diff.host)
                && addresses(lanes, *host, |it| it == *member).any(|(_, address)| address == mac);
            record(is_below && beacons::start(view, *member, mac, &mut found.diff), network, found)
        }
    }
}

fn record(is_sent: bool, network: NetworkId, found: &mut Difference) -> Progress {
    if !is_sent {
        return Progress::Needless;
    }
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
    let mut ends = Vec::from_iter(ends);
    if ends.is_empty() {
        return Progress::Needless;
    }
    // A job of a member and one of its trunk may name the same end.
    ends.retain(|end| !found.diff.flush_link_ends.contains(end));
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
    let vlans = picture.vlan_ports_of(network).map(|(member, vlan)| {
        let [_, branch] = BranchId { trunk: network, member }.names();
        let name = if is_trunk(network) { branch } else { vlan_port_name(network) };
        PortChange { network: member, ..change(vlan.port, &name) }
    });
    picture.ports_of(network).map(|(row, port)| change(row, &port.name)).chain(vlans).collect()
}
