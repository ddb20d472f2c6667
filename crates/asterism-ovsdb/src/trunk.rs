//! Reads the links between networks and their [trunks](asterism_model::trunk).

use std::collections::BTreeMap;

use asterism_model::{
    LinkEnd, NetworkId, Qinq, TrunkLink,
    target::bridge_name,
    trunk::{is_trunk, member_end_name, tag_of, trunk_end_name},
};

use crate::{
    forwarding::{lacks_snooping_keys, needs_reset},
    gateway::{is_patch, runs_bfd},
    observe::{FORGETTING_KEY, carried, network},
    replica::Replica,
    row::Row,
    schema::{Schema, Table},
};

/// The `Port.vlan_mode` that adds the port's tag to every frame, also to one with a guest's tag.
pub(crate) const TAGGING_MODE: &str = "dot1q-tunnel";

/// `Port.cvlans` came together with that mode.
pub(crate) fn qinq(root: &Row, schema: &Schema) -> Qinq {
    match root.get("other_config", "vlan-limit").and_then(|limit| limit.parse::<u32>().ok()) {
        _ if !schema.has(Table::Port, "cvlans") => Qinq::Missing,
        None | Some(1) => Qinq::OneTag,
        Some(_) => Qinq::TwoTags,
    }
}

pub(crate) fn trunk_links(replica: &Replica) -> BTreeMap<NetworkId, TrunkLink> {
    let mut found: BTreeMap<NetworkId, (TrunkLink, bool)> = BTreeMap::new();
    for (uuid, bridge) in replica.rows(Table::Bridge) {
        for (port, row) in replica.referred(bridge, "ports", Table::Port) {
            let Some(member) = member_of_end(row) else { continue };
            let holder =
                carried(bridge).map(|(id, _)| id).filter(|id| bridge.text("name") == bridge_name(*id));
            let (link, has_member_end) = found.entry(member).or_default();
            if is_trunk_end(replica, bridge, row, member) {
                link.trunk = holder.filter(|id| is_trunk(*id));
            }
            *has_member_end |= holder == Some(member) && is_member_end(replica, bridge, row, member);
            let [bridge_name, name] = [bridge, row].map(|row| row.text("name").to_owned());
            link.ends.push(LinkEnd { bridge: uuid, bridge_name, port, name });
        }
    }
    let links = found.into_iter().map(|(member, (link, has_member_end))| {
        (member, TrunkLink { trunk: link.trunk.filter(|_| has_member_end && link.ends.len() == 2), ..link })
    });
    links.collect()
}

/// The network whose link this port belongs to, whether it is correct or not.
pub(crate) fn member_of_end(port: &Row) -> Option<NetworkId> {
    let name = port.text("name");
    network(port).filter(|id| name == member_end_name(*id) || name == trunk_end_name(*id))
}

fn is_member_end(replica: &Replica, bridge: &Row, port: &Row, member: NetworkId) -> bool {
    is_plain_patch(replica, port, &member_end_name(member), &trunk_end_name(member))
        && port.integers("trunks").next().is_none()
        && !needs_reset(replica, bridge, port)
}

fn is_trunk_end(replica: &Replica, bridge: &Row, port: &Row, member: NetworkId) -> bool {
    let tag = i64::from(tag_of(member));
    is_plain_patch(replica, port, &trunk_end_name(member), &member_end_name(member))
        && port.text("vlan_mode") == TAGGING_MODE
        && port.integer("tag") == Some(tag)
        && port.integers("trunks").eq([tag])
        && port.integers("cvlans").next().is_none()
        && port.get("other_config", FORGETTING_KEY).is_none()
        && !lacks_snooping_keys(bridge, port)
}

fn is_plain_patch(replica: &Replica, port: &Row, name: &str, peer: &str) -> bool {
    let mut interfaces = replica.referred(port, "interfaces", Table::Interface);
    port.text("name") == name
        && !port.boolean("protected")
        && matches!(port.text("lacp"), "" | "off")
        && interfaces
            .all(|(_, it)| is_patch(it, name, peer) && !runs_bfd(it) && it.integer("cfm_mpid").is_none())
}
