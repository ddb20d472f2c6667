//! Reads the links between networks and their [trunks](asterism_model::trunk).

use std::collections::BTreeMap;

use asterism_model::{
    BridgeOwner, NetworkId, RowUuid, bridge_network,
    firewall_rows::is_tunnel_bridge,
    trunk::{LinkEnd, Side, TrunkLink, is_trunk, tag_of},
};

use crate::{
    barriers::is_protected_by_others,
    forwarding::{lacks_snooping_keys, needs_reset},
    gateway::{is_patch, runs_bfd},
    observe::{FORGETTING_KEY, carried, network},
    replica::Replica,
    row::Row,
    schema::Table,
};

/// The `Port.vlan_mode` that adds the port's tag to every frame, also to one with a guest's tag.
pub(crate) const TAGGING_MODE: &str = "dot1q-tunnel";

/// A port and its bridge.
type End<'a> = [(RowUuid, &'a Row); 2];

pub(crate) fn trunk_links(replica: &Replica) -> BTreeMap<NetworkId, TrunkLink> {
    let mut found: BTreeMap<NetworkId, Vec<End<'_>>> = BTreeMap::new();
    for bridge in replica.rows(Table::Bridge) {
        for port in replica.referred(bridge.1, "ports", Table::Port) {
            if let Some(member) = member_of_end(port.1) {
                found.entry(member).or_default().push([port, bridge]);
            }
        }
    }
    let links = found.into_iter().map(|(member, mut ends)| {
        ends.sort_by_key(|[(_, port), _]| port.text("name"));
        let trunk = correct_trunk(replica, member, &ends);
        let ends = ends.into_iter().map(|end| {
            let [(port, name), (bridge, bridge_name)] =
                end.map(|(uuid, row)| (uuid, row.text("name").into()));
            LinkEnd { bridge, bridge_name, port, name }
        });
        (member, TrunkLink { ends: ends.collect(), trunk })
    });
    links.collect()
}

/// The network whose link this port belongs to, whether it is correct or not.
pub(crate) fn member_of_end(port: &Row) -> Option<NetworkId> {
    let name = port.text("name");
    network(port).filter(|id| Side::BOTH.iter().any(|side| side.is_named(*id, name)))
}

fn correct_trunk(replica: &Replica, member: NetworkId, ends: &[End<'_>]) -> Option<NetworkId> {
    let &[[(_, inner), (_, own_bridge)], [(_, outer), (_, trunk_bridge)]] = ends else { return None };
    let own = carried(trunk_bridge)
        .filter(|(id, _)| *id == member && is_tunnel_bridge(member, trunk_bridge.text("name")));
    let trunk = own.map(|_| member).or_else(|| holder(trunk_bridge).filter(|id| is_trunk(*id)))?;
    let [inner_name, outer_name] = Side::BOTH.map(|side| side.name(member, trunk));
    let is_correct = holder(own_bridge) == Some(member)
        && is_plain_patch(replica, inner, &inner_name, &outer_name)
        && is_plain_patch(replica, outer, &outer_name, &inner_name)
        && is_untagged(replica, own_bridge, inner)
        && if trunk == member {
            is_untagged(replica, trunk_bridge, outer)
        } else {
            adds_tag(trunk_bridge, outer, tag_of(member).into())
        };
    is_correct.then_some(trunk)
}

/// The network or trunk whose main bridge this is.
pub(crate) fn holder(bridge: &Row) -> Option<NetworkId> {
    let (id, owner) = carried(bridge)?;
    (owner != BridgeOwner::Ours || bridge_network(bridge.text("name")) == Some(id)).then_some(id)
}

pub(crate) fn is_untagged(replica: &Replica, bridge: &Row, port: &Row) -> bool {
    port.integers("trunks").next().is_none() && !needs_reset(replica, bridge, port)
}

pub(crate) fn adds_tag(bridge: &Row, port: &Row, tag: i64) -> bool {
    port.text("vlan_mode") == TAGGING_MODE
        && port.integer("tag") == Some(tag)
        && port.integers("trunks").eq([tag])
        && port.integers("cvlans").next().is_none()
        && port.get("other_config", FORGETTING_KEY).is_none()
        && !lacks_snooping_keys(bridge, port)
}

pub(crate) fn is_plain_patch(replica: &Replica, port: &Row, name: &str, peer: &str) -> bool {
    let mut interfaces = replica.referred(port, "interfaces", Table::Interface);
    port.text("name") == name
        && !is_protected_by_others(port)
        && matches!(port.text("lacp"), "" | "off")
        && interfaces
            .all(|(_, it)| is_patch(it, name, peer) && !runs_bfd(it) && it.integer("cfm_mpid").is_none())
}
