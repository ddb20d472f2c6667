//! Reads the rows of gateways, and the bridges on which they may find a VLAN.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    NetworkId, RowUuid, SiteBridge, SiteInterface, VlanPlace, VlanPort,
    gateway::{patch_name, vlan_port_name},
};

use crate::{
    forwarding::BPDU_KEY,
    guests::is_of_vm,
    observe::{carried, is_ours, network},
    replica::Replica,
    row::Row,
    schema::Table,
};

/// `Interface.type` of NICs.
const NIC_KINDS: [&str; 4] = ["", "system", "dpdk", "afxdp"];

pub(crate) fn site_bridges(replica: &Replica) -> BTreeMap<RowUuid, SiteBridge> {
    let read = |bridge: &Row| {
        let interfaces = |kinds: &[&str]| {
            let ports = replica.referred(bridge, "ports", Table::Port).filter(|(_, port)| !is_ours(port));
            let all = ports.flat_map(|(_, port)| {
                replica.referred(port, "interfaces", Table::Interface).map(move |(_, it)| (port, it))
            });
            all.filter(|(_, it)| kinds.contains(&it.text("type")) && !is_of_vm(it))
                .map(site_interface)
                .collect()
        };
        SiteBridge {
            name: bridge.text("name").to_owned(),
            datapath_type: bridge.text("datapath_type").to_owned(),
            accepts_bpdus: bridge.get("other_config", BPDU_KEY) == Some("true")
                || bridge.boolean("stp_enable")
                || bridge.boolean("rstp_enable"),
            nics: interfaces(&NIC_KINDS),
            internals: interfaces(&["internal"]),
        }
    };
    foreign_bridges(replica).map(|(uuid, bridge)| (uuid, read(bridge))).collect()
}

/// Schema: `Port`, "VLAN Configuration".
fn site_interface((port, interface): (&Row, &Row)) -> SiteInterface {
    let (tag, mode) = (tag(port), port.text("vlan_mode"));
    let mut vlans: BTreeSet<u16> = port.integers("trunks").filter_map(|it| it.try_into().ok()).collect();
    if mode == "access" || mode.is_empty() && tag != 0 {
        vlans = [tag].into();
    } else if mode.starts_with("native") && !vlans.is_empty() {
        vlans.insert(tag);
    }
    let is_up = match interface.text("link_state") {
        _ if !interface.text("error").is_empty() => Some(false),
        "" => None,
        state => Some(state == "up"),
    };
    let mtu = interface.integer("mtu").and_then(|mtu| mtu.try_into().ok());
    SiteInterface { name: interface.text("name").to_owned(), tag, vlans, is_up, mtu }
}

pub(crate) fn vlan_ports(replica: &Replica) -> BTreeMap<NetworkId, VlanPort> {
    let ports = foreign_bridges(replica).flat_map(|(uuid, bridge)| {
        replica.referred(bridge, "ports", Table::Port).filter_map(move |(port, row)| {
            let network = vlan_port_of(replica, row)?;
            let place =
                VlanPlace { bridge: uuid, bridge_name: bridge.text("name").to_owned(), tag: tag(row) };
            Some((network, VlanPort { port, place }))
        })
    });
    ports.collect()
}

/// The network whose correct VLAN port this is.
pub(crate) fn vlan_port_of(replica: &Replica, port: &Row) -> Option<NetworkId> {
    let network = network(port)?;
    let (name, mut interfaces) =
        (vlan_port_name(network), replica.referred(port, "interfaces", Table::Interface));
    let is_correct = port.text("name") == name
        && port.text("vlan_mode") == "access"
        && !port.boolean("protected")
        && interfaces
            .all(|(_, interface)| is_patch(interface, &name, &patch_name(network)) && !runs_bfd(interface));
    is_correct.then_some(network)
}

pub(crate) fn is_patch(interface: &Row, name: &str, peer: &str) -> bool {
    interface.text("type") == "patch"
        && interface.text("name") == name
        && interface.get("options", "peer") == Some(peer)
}

pub(crate) fn runs_bfd(interface: &Row) -> bool {
    interface.pairs("bfd").next().is_some()
}

fn foreign_bridges(replica: &Replica) -> impl Iterator<Item = (RowUuid, &Row)> {
    replica.rows(Table::Bridge).filter(|(_, bridge)| carried(bridge).is_none())
}

fn tag(port: &Row) -> u16 {
    port.integer("tag").and_then(|tag| tag.try_into().ok()).unwrap_or(0)
}
