//! Reads the [rows of firewalls](asterism_model::firewall_rows).

use std::collections::BTreeMap;

use asterism_model::{
    NetworkId, ObservedHost, RowUuid,
    firewall_rows::{ObservedFirewall, PortVlans, VlanMode},
    trunk::Side,
};

use crate::{barriers::is_sealed, observe::is_ours, replica::Replica, row::Row, schema::Table};

/// The key of `Bridge.external_ids` on a bridge that may have flows of ours. An emergency reset keeps it.
pub(crate) const FIREWALL_KEY: &str = "asterism-firewall";
/// Its value on a bridge that must never forward without rules.
pub(crate) const SEALED: &str = "sealed";
/// A key of `Bridge.other_config`.
pub(crate) const DATAPATH_KEY: &str = "datapath-id";
/// The loss of a primary controller would empty the table. In-band mode would add flows above ours.
pub(crate) const CONTROLLER_COLUMNS: [(&str, &str); 2] =
    [("type", "service"), ("connection_mode", "out-of-band")];
/// The longest pause between two calls, and also the time for a handshake.
pub(crate) const BACKOFF_MS: i64 = 2000;
/// What an empty `Bridge.protocols` means. Xen Orchestra adds 1.1 to the column, which would end the others.
pub(crate) const PROTOCOLS: [&str; 6] =
    ["OpenFlow10", "OpenFlow11", "OpenFlow12", "OpenFlow13", OUR_PROTOCOL, "OpenFlow15"];
const OUR_PROTOCOL: &str = "OpenFlow14";

/// Completes a picture that lists each bridge by itself.
pub(crate) fn with_firewalls(replica: &Replica, mut picture: ObservedHost) -> ObservedHost {
    let marked = replica.rows(Table::Bridge).filter(|(_, bridge)| is_marked(bridge));
    picture.firewalls = marked.filter_map(|(uuid, row)| firewall(replica, &picture, uuid, row)).collect();
    picture.join_bridges();
    picture
}

/// Whether a bridge is secure, and no firewall decides that.
pub(crate) fn is_secured_by_others(bridge: &Row) -> bool {
    bridge.text("fail_mode") == "secure" && !is_marked(bridge)
}

pub(crate) fn our_controllers<'a>(
    replica: &'a Replica,
    bridge: &'a Row,
) -> impl Iterator<Item = (RowUuid, &'a Row)> {
    replica.referred(bridge, "controller", Table::Controller).filter(|(_, row)| is_ours(row))
}

fn is_marked(bridge: &Row) -> bool {
    bridge.get("external_ids", FIREWALL_KEY).is_some()
}

fn firewall(
    replica: &Replica,
    picture: &ObservedHost,
    uuid: RowUuid,
    row: &Row,
) -> Option<(NetworkId, ObservedFirewall)> {
    let bridge = picture.bridges.get(&uuid).filter(|bridge| !bridge.is_tunnel_bridge())?;
    let (network, mut ofports) = (bridge.network?, ofports(replica, row));
    let trunk = picture.trunk_links.get(&network).and_then(|link| link.trunk);
    let patch = trunk
        .filter(|_| bridge.ports.is_empty() && bridge.plugin_ports.is_empty())
        .and_then(|trunk| ofports.remove(Side::Member.name(network, trunk).as_str()));
    ofports.retain(|name, _| bridge.guests.contains_key(name));
    let ports = |is_meant: fn(&Row) -> bool| {
        let all = replica.referred(row, "ports", Table::Port);
        all.filter(|(id, port)| {
            is_meant(port) && !bridge.ports.contains_key(id) && !bridge.plugin_ports.contains_key(id)
        })
        .map(|(id, port)| (id, port.text("name").to_owned()))
        .collect()
    };
    let firewall = ObservedFirewall {
        controller: controller(replica, row).map(str::to_owned),
        datapath_id: datapath_id(row),
        is_secure: row.text("fail_mode") == "secure",
        is_sealed: row.get("external_ids", FIREWALL_KEY) == Some(SEALED),
        open_ports: ports(|port| !port.boolean("protected")),
        sealed_ports: ports(is_sealed),
        patch,
        vlans: interfaces(replica, row)
            .map(|(port, interface)| (interface.text("name").to_owned(), vlans(port)))
            .filter(|(name, vlans)| ofports.contains_key(name) && *vlans != PortVlans::default())
            .collect(),
        ofports,
        ..ObservedFirewall::of(uuid)
    };
    Some((network, firewall))
}

/// An interface that the switch could not open has -1.
fn ofports(replica: &Replica, bridge: &Row) -> BTreeMap<String, u32> {
    interfaces(replica, bridge)
        .filter_map(|(_, it)| Some((it.text("name").to_owned(), it.integer("ofport")?.try_into().ok()?)))
        .collect()
}

/// Each with its port.
fn interfaces<'a>(replica: &'a Replica, bridge: &'a Row) -> impl Iterator<Item = (&'a Row, &'a Row)> {
    replica.referred(bridge, "ports", Table::Port).flat_map(|(_, port)| {
        replica.referred(port, "interfaces", Table::Interface).map(move |(_, interface)| (port, interface))
    })
}

fn vlans(port: &Row) -> PortVlans {
    let numbers = |column| port.integers(column).filter_map(|vlan| u16::try_from(vlan).ok());
    let tag = numbers("tag").next();
    let mode = match port.text("vlan_mode") {
        "" if tag.is_some() => VlanMode::Access,
        "access" => VlanMode::Access,
        "native-tagged" => VlanMode::NativeTagged,
        "native-untagged" => VlanMode::NativeUntagged,
        "dot1q-tunnel" => VlanMode::Tunnel,
        _ => VlanMode::Trunk,
    };
    let listed = numbers(if mode == VlanMode::Tunnel { "cvlans" } else { "trunks" }).collect();
    PortVlans { mode, tag: tag.filter(|_| mode != VlanMode::Trunk).unwrap_or(0), listed }
}

/// The switch ignores an id of another length.
pub(crate) fn datapath_id(bridge: &Row) -> Option<u64> {
    u64::from_str_radix(bridge.get("other_config", DATAPATH_KEY).filter(|id| id.len() == 16)?, 16).ok()
}

pub(crate) fn controller<'a>(replica: &'a Replica, bridge: &'a Row) -> Option<&'a str> {
    let mut ours = our_controllers(replica, bridge);
    let (_, row) = ours.next()?;
    let is_correct = ours.next().is_none()
        && CONTROLLER_COLUMNS.iter().all(|(column, value)| row.text(column) == *value)
        && row.integer("max_backoff") == Some(BACKOFF_MS)
        && bridge.texts("protocols").any(|protocol| protocol == OUR_PROTOCOL);
    Some(if is_correct { row.text("target") } else { "" })
}
