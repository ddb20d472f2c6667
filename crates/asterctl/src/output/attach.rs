//! Definitions and commands that attach VMs to a network's bridge.

use anyhow::Result;
use asterism_model::{NetworkId, bridge_name};

use super::svg::escape;
use crate::{exit::usage, view::network::NetworkView};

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
pub fn proxmox(network: &NetworkView) -> Result<String> {
    let bridge = bridge(network)?;
    Ok(format!(
        r#"# Run on the VM's node. NIC is an unused interface of the VM, such as net1. mtu=1 inherits the bridge's MTU.
qm set "${{VMID:?}}" "--${{NIC:?}}" virtio,bridge={bridge},mtu=1
"#
    ))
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
        let command = proxmox(&network(&[("xcp", "xapi3"), ("p1", "ast1")])).unwrap();
        assert!(command.ends_with("qm set \"${VMID:?}\" \"--${NIC:?}\" virtio,bridge=ast1,mtu=1\n"));
        let why = |bridges| libvirt(&network(bridges)).unwrap_err().to_string();
        assert!(why(&[("xcp", "xapi3")]).contains("only XCP-ng pools"));
        assert!(why(&[]).contains("version"));
    }
}
