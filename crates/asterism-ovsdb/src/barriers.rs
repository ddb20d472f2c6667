//! Reads the [barriers](asterism_model::barriers) on the ports of a network's bridge.

use std::collections::BTreeMap;

use asterism_model::{barriers::HostPort, firewall_rows::is_tunnel_bridge, trunk::is_trunk};

use crate::{
    guests::is_of_vm,
    observe::{BLOCKING_VLAN, carried},
    replica::Replica,
    row::Row,
    schema::Table,
};

/// The key of `Port.external_ids` that tells our `protected` from that of an administrator.
pub(crate) const SEAL_KEY: &str = "asterism-sealed";
/// In this `Port.vlan_mode`, only `trunks` counts.
pub(crate) const BLOCKING_MODE: &str = "trunk";

/// Hypervisors attach some VMs by internal ports, and an operator can declare the host as one.
pub(crate) fn host_ports(replica: &Replica, bridge: &Row) -> BTreeMap<String, HostPort> {
    let is_for_vms = carried(bridge)
        .is_some_and(|(network, _)| !is_trunk(network) && !is_tunnel_bridge(network, bridge.text("name")));
    let ports = replica.referred(bridge, "ports", Table::Port).filter_map(|(port, row)| {
        let mut interfaces = replica.referred(row, "interfaces", Table::Interface);
        let (_, interface) = interfaces.find(|(_, interface)| interface.text("type") == "internal")?;
        let is_declared = is_for_vms && is_of_vm(interface);
        Some((row.text("name").to_owned(), HostPort { port, is_declared, is_blocked: is_blocked(row) }))
    });
    ports.collect()
}

fn is_blocked(port: &Row) -> bool {
    port.text("vlan_mode") == BLOCKING_MODE && port.integers("trunks").eq([BLOCKING_VLAN])
}

pub(crate) fn is_sealed(port: &Row) -> bool {
    port.get("external_ids", SEAL_KEY).is_some()
}

/// Whether somebody else has set `Port.protected`.
pub(crate) fn is_protected_by_others(port: &Row) -> bool {
    port.boolean("protected") && !is_sealed(port)
}
