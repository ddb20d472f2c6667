//! The probes of gateways' VLANs in the model of a host's OVSDB.

use asterism_model::{
    HostDiff, ObservedHost, PortRemoval, RowUuid,
    vlan_probe::{ObservedProbe, PROBE_BRIDGE, ProbeBridge, ProbeChange, ProbeId},
};

use super::next_row;

/// Returns the rows of the ends that were removed.
pub(super) fn apply(
    rows: &mut ObservedHost,
    diff: &HostDiff,
    last_row: &mut u128,
) -> Result<Vec<RowUuid>, String> {
    let removed = remove(rows, |end| diff.remove_ports.contains(end));
    for change in &diff.change_probes {
        match (change.clone(), rows.probe_bridge.clone()) {
            (ProbeChange::AddBridge { datapath_type }, None) => {
                let row = next_row(last_row);
                rows.probe_bridge = Some(ProbeBridge { row, datapath_type, is_secure: true, is_empty: true });
            }
            (ProbeChange::RepairBridge { datapath_type, .. }, Some(bridge)) => {
                rows.probe_bridge = Some(ProbeBridge { datapath_type, is_secure: true, ..bridge });
            }
            (ProbeChange::RemoveBridge(_), Some(bridge)) if bridge.is_empty => rows.probe_bridge = None,
            (ProbeChange::AddSiteEnd(id, place), Some(_))
                if rows.site_bridges.contains_key(&place.bridge) =>
            {
                let probe = add(rows, id, 0, (place.bridge, &place.bridge_name), next_row(last_row))?;
                probe.place = Some(place);
            }
            (ProbeChange::AddSessionEnd(id, session), Some(bridge)) => {
                add(rows, id, 1, (bridge.row, PROBE_BRIDGE), next_row(last_row))?.session = Some(session);
                rows.probe_bridge = Some(ProbeBridge { is_empty: false, ..bridge });
            }
            (change, _) => return Err(format!("the bridges do not allow {change:?}")),
        }
    }
    Ok(removed)
}

/// Ports go with their bridge.
pub(super) fn follow_bridges(rows: &mut ObservedHost) {
    let own = rows.probe_bridge.as_ref().map(|bridge| bridge.row);
    let bridges = Vec::from_iter(rows.site_bridges.keys().copied().chain(own));
    remove(rows, |end| !bridges.contains(&end.bridge));
}

fn remove(rows: &mut ObservedHost, is_meant: impl Fn(&PortRemoval) -> bool) -> Vec<RowUuid> {
    let mut removed = Vec::new();
    rows.vlan_probes.retain_mut(|ObservedProbe { ends, place, session, .. }| {
        removed.extend(ends.iter_mut().filter_map(|end| end.take_if(|it| is_meant(it))).map(|end| end.port));
        place.take_if(|_| ends[0].is_none());
        session.take_if(|_| ends[1].is_none());
        ends.iter().any(Option::is_some)
    });
    if let Some(bridge) = &mut rows.probe_bridge {
        bridge.is_empty = rows.vlan_probes.iter().all(|probe| probe.ends[1].is_none());
    }
    removed
}

fn add<'a>(
    rows: &'a mut ObservedHost,
    id: ProbeId,
    side: usize,
    (bridge, bridge_name): (RowUuid, &str),
    port: RowUuid,
) -> Result<&'a mut ObservedProbe, String> {
    let at = rows.vlan_probes.partition_point(|probe| probe.id < id);
    if rows.vlan_probe(id).is_none() {
        rows.vlan_probes.insert(at, ObservedProbe::new(id));
    }
    let end =
        PortRemoval { bridge, bridge_name: bridge_name.into(), port, name: id.names()[side].to_string() };
    let probe = &mut rows.vlan_probes[at];
    match probe.ends[side].replace(end) {
        Some(old) => Err(format!("constraint violation: the name {} is taken", old.name)),
        None => Ok(probe),
    }
}
