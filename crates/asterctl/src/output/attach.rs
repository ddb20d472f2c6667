//! Definitions and commands that attach VMs to a network's bridge.

use anyhow::Result;
use asterism_model::{NetworkId, bridge_name};
use serde_json::json;

use super::svg::escape;
use crate::{
    exit::usage,
    view::{network::NetworkView, subnet::InterfaceView},
};

/// A definition for `virsh net-define`.
pub fn libvirt(network: &NetworkView) -> Result<String> {
    let (name, bridge) = (escape(&network.name), bridge(network)?);
    Ok(format!(
        r#"<network>
  <name>{name}</name>
  <forward mode="bridge"/>
  <bridge name="{bridge}"/>
  <virtualport type="openvswitch"/>
</network>
"#
    ))
}

/// A shell command for a node of Proxmox VE.
pub fn proxmox(network: &NetworkView, mac: Option<&str>) -> Result<String> {
    let (bridge, mac) = (bridge(network)?, mac.map(|mac| format!("={mac}")).unwrap_or_default());
    Ok(format!(
        r#"# Run on the VM's node. NIC is an unused interface of the VM, such as net1. mtu=1 inherits the bridge's MTU.
qm set "${{VMID:?}}" "--${{NIC:?}}" virtio{mac},bridge={bridge},mtu=1
"#
    ))
}

/// An element for a domain's devices. It needs no network in libvirt.
pub fn libvirt_interface(network: &NetworkView, mac: &str) -> Result<String> {
    let (bridge, mtu) = (bridge(network)?, network.mtu);
    Ok(format!(
        r#"<interface type="bridge">
  <mac address="{mac}"/>
  <source bridge="{bridge}"/>
  <virtualport type="openvswitch"/>
  <model type="virtio"/>
  <mtu size="{mtu}"/>
</interface>
"#
    ))
}

/// A shell command for each XCP-ng pool of the network.
pub fn xe(network: &NetworkView, mac: &str) -> Result<String> {
    let commands = network.pools.iter().filter_map(|(pool, attachment)| {
        let uuid = attachment.xapi_uuid.as_ref()?;
        Some(format!(
            r#"# Run in pool {pool}. VM is the VM's uuid, and DEVICE an unused number of an interface, such as 1.
xe vif-create vm-uuid="${{VM:?}}" device="${{DEVICE:?}}" network-uuid={uuid} mac={mac}
"#
        ))
    });
    let problem = || {
        usage(format!("this format is not available for network `{}`: no XCP-ng pool has it", network.name))
    };
    Some(String::from_iter(commands)).filter(|text| !text.is_empty()).ok_or_else(problem)
}

/// A network configuration of version 2, with what DHCP would give to the interface.
pub fn cloud_init(
    network: &NetworkView,
    InterfaceView { name, interface }: &InterfaceView,
) -> Result<String> {
    let Some((subnet, address)) = network.subnet.as_ref().zip(interface.assigned_address.as_ref()) else {
        return Err(usage(format!("interface `{name}` has no address; expected a subnet with a free one")));
    };
    let tags = interface.tags.iter().map(|tag| format!("tag:{tag}"));
    let mut selectors = tags.chain([format!("vm:{name}"), format!("mac:{}", interface.mac)]);
    let router = subnet.router.as_ref().filter(|_| !selectors.any(|it| subnet.unrouted.contains(&it)));
    let routes =
        subnet.routes.iter().map(|(to, via)| (to.as_str(), via)).chain(router.map(|via| ("0.0.0.0/0", via)));
    let routes = routes.filter(|(_, via)| *via != address).map(|(to, via)| json!({"to": to, "via": via}));
    let length = subnet.prefix.split_once('/').map_or("32", |(_, length)| length);
    let ethernet = json!({
        "match": {"macaddress": interface.mac},
        "addresses": [format!("{address}/{length}")],
        "mtu": network.mtu,
        "routes": Vec::from_iter(routes),
        "nameservers": {"addresses": subnet.dns, "search": Vec::from_iter(&subnet.domain)},
    });
    // JSON is YAML, in which no parser takes a MAC address for a number.
    Ok(format!("{:#}\n", json!({"version": 2, "ethernets": {name: ethernet}})))
}

/// Shell commands for any host.
pub fn ovs_vsctl(network: &NetworkView) -> Result<String> {
    let (bridge, mtu) = (bridge(network)?, network.mtu);
    Ok(format!(
        r#"# Run on the VM's host. PORT is the VM's device; VM and MAC identify it in `asterctl vm`.
[ -n "$MAC" ] || echo "warning: MAC is not set, so a firewall in mode enforce will cut this VM off" >&2
ip link show dev "${{PORT:?}}" >/dev/null &&
    ovs-vsctl --may-exist add-port {bridge} "$PORT" -- set Interface "$PORT" mtu_request={mtu} \
        "external_ids:vm-id=\"$(printf %s "$VM" | sed 's/["\\]/\\&/g')\"" "external_ids:attached-mac=\"$MAC\"" &&
    ip link set dev "$PORT" up
"#
    ))
}

/// The bridge that Asterism names. An adopted or imported network has other names only in XCP-ng pools.
fn bridge(network: &NetworkView) -> Result<String> {
    let own = bridge_name(NetworkId(network.id));
    let problem = match network.bridges().as_slice() {
        bridges if bridges.contains(&own.as_str()) => return Ok(own),
        [] => "the controller runs a version that does not report the bridge",
        _ => "it spans only XCP-ng pools; attach VMs with Xen Orchestra or `xe`",
    };
    Err(usage(format!("this format is not available for network `{}`: {problem}", network.name)))
}

#[cfg(test)]
mod tests {
    use asterism_api::v1;

    use super::*;

    fn network(bridges: &[(&str, &str)]) -> NetworkView {
        let pools = bridges.iter().map(|&(pool, _)| (pool.into(), v1::PoolAttachment::default())).collect();
        let bridges = bridges.iter().map(|&(pool, bridge)| (pool.into(), bridge.into())).collect();
        v1::Network { id: 1, mtu: 1450, pools, bridges, ..Default::default() }.into()
    }

    #[test]
    fn commands_use_the_bridge_of_the_pools_that_were_not_adopted() {
        let command = proxmox(&network(&[("xcp", "xapi3"), ("p1", "ast1")]), None).unwrap();
        assert!(command.ends_with("qm set \"${VMID:?}\" \"--${NIC:?}\" virtio,bridge=ast1,mtu=1\n"));
        let why = |bridges| libvirt(&network(bridges)).unwrap_err().to_string();
        assert!(why(&[("xcp", "xapi3")]).contains("only XCP-ng pools"));
        assert!(why(&[]).contains("version"));
    }
}
