//! The rows that a firewall needs on a host (ADR 57).
//!
//! Flows are only in the VMs' bridge, whose one other port is a [link](crate::trunk). A network with its own
//! tunnels keeps them in a *tunnel bridge*, and is its own trunk without a tag. Pictures show both bridges as
//! one, so only a comparison has to tell them apart.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        id::{HostId, NetworkId, RowUuid},
        short_ids::base36,
    },
    switch::observed::{ObservedBridge, ObservedHost},
};

/// What a firewall wants of its network's bridge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TargetFirewall {
    /// Whether the bridge forwards nothing without flows (`Bridge.fail_mode`).
    pub is_secure: bool,
}

/// A bridge that may have flows of ours.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedFirewall {
    /// The VMs' bridge.
    pub bridge: RowUuid,
    /// `Controller.target` of our row. Empty if other columns keep the switch from calling as it should.
    pub controller: Option<String>,
    /// `Bridge.other_config:datapath-id`.
    pub datapath_id: Option<u64>,
    pub is_secure: bool,
    /// Whether the bridge is marked as one that must never forward without rules.
    #[serde(default)]
    pub is_sealed: bool,
    /// The names of the ports that are not `protected`, apart from tunnels.
    #[serde(default)]
    pub open_ports: BTreeMap<RowUuid, String>,
    /// The names of the ports that Asterism has [sealed](crate::barriers).
    #[serde(default)]
    pub sealed_ports: BTreeMap<RowUuid, String>,
    /// The OpenFlow port of the link, if that is correct and the only way to other hosts.
    pub patch: Option<u32>,
    /// The OpenFlow ports of [`ObservedBridge::guests`] that the switch has opened.
    pub ofports: BTreeMap<String, u32>,
    /// The VLAN settings of the guests' ports that do not pass all VLANs unchanged, by port name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub vlans: BTreeMap<String, PortVlans>,
    pub tunnel_bridge: Option<TunnelBridge>,
}

/// The VLAN settings of a port. A switch applies them only in `NORMAL`, so a firewall's flows repeat them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PortVlans {
    pub mode: VlanMode,
    /// The VLAN of untagged frames; 0 on a trunk.
    pub tag: u16,
    /// The tags that the VM may use: `Port.trunks`, or `Port.cvlans` of a tunnel. Empty for all.
    pub listed: BTreeSet<u16>,
}

/// `Port.vlan_mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum VlanMode {
    #[default]
    Trunk,
    Access,
    NativeTagged,
    NativeUntagged,
    Tunnel,
}

/// A tunnel bridge whose ports are listed in the VMs' bridge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TunnelBridge {
    pub row: RowUuid,
    pub without_ports: ObservedBridge,
    pub ports: BTreeSet<RowUuid>,
}

/// A change of the VMs' bridge, which exists or is added by the same transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerChange {
    pub network: NetworkId,
    pub bridge_name: String,
    pub step: ControllerStep,
}

/// A step in setting up or removing a firewall on a bridge.
///
/// Removal takes two steps, since OVSDB can't delete flows. But a switch replaces them with `NORMAL` when a
/// bridge stops being secure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ControllerStep {
    /// Marks the bridge, and makes it call the controller, if there is one.
    Attach { controller: Option<String>, datapath_id: u64, is_secure: bool, is_sealed: bool },
    /// Removes the controller, and makes the bridge secure.
    Detach,
    /// Ends the secure fail mode, and removes the firewall's mark. The switch must have applied
    /// [`Self::Detach`] before.
    Release,
}

impl ObservedFirewall {
    /// A bridge that has the firewall's mark, and none of its other settings.
    pub fn of(bridge: RowUuid) -> Self {
        Self {
            bridge,
            controller: None,
            datapath_id: None,
            is_secure: false,
            is_sealed: false,
            open_ports: BTreeMap::new(),
            sealed_ports: BTreeMap::new(),
            patch: None,
            ofports: BTreeMap::new(),
            vlans: BTreeMap::new(),
            tunnel_bridge: None,
        }
    }

    /// Whether the bridge has lost its network, and stays shut for the VMs that remain on it.
    pub fn is_left_shut(&self) -> bool {
        self.is_sealed && self.is_secure && self.datapath_id.is_none() && self.controller.is_none()
    }
}

impl ObservedBridge {
    pub fn is_tunnel_bridge(&self) -> bool {
        self.network.is_some_and(|network| is_tunnel_bridge(network, &self.name))
    }
}

impl ObservedHost {
    /// A network's bridge, if it is set to call this leader.
    pub fn firewall(&self, network: NetworkId) -> Option<&ObservedFirewall> {
        self.firewalls.get(&network).filter(|it| it.controller.is_some() && it.controller == self.callback)
    }

    pub fn tunnel_bridge(&self, network: NetworkId) -> Option<&TunnelBridge> {
        self.firewalls.get(&network)?.tunnel_bridge.as_ref()
    }

    /// Makes each tunnel bridge a part of its VMs' bridge. One without that bridge stays as it is.
    pub fn join_bridges(&mut self) {
        let found = self.bridges.iter().filter(|(_, bridge)| bridge.is_tunnel_bridge());
        for (row, bridge) in Vec::from_iter(found.map(|(row, bridge)| (*row, ObservedBridge::clone(bridge))))
        {
            let Some(firewall) = bridge.network.and_then(|id| self.firewalls.get_mut(&id)) else { continue };
            let Some(joined) = self.bridges.get_mut(&firewall.bridge) else { continue };
            let (ports, mut without_ports) = (bridge.ports.keys().copied().collect(), bridge);
            joined.ports.append(&mut without_ports.ports);
            firewall.tunnel_bridge = Some(TunnelBridge { row, without_ports, ports });
            self.bridges.remove(&row);
        }
    }

    /// The inverse of [`Self::join_bridges`], for the selected networks.
    pub fn split_bridges(&mut self, is_selected: impl Fn(NetworkId) -> bool) {
        for (_, firewall) in self.firewalls.iter_mut().filter(|(network, _)| is_selected(**network)) {
            let Some(TunnelBridge { row, without_ports: mut bridge, ports }) = firewall.tunnel_bridge.take()
            else {
                continue;
            };
            if let Some(joined) = self.bridges.get_mut(&firewall.bridge) {
                bridge.ports.extend(joined.ports.extract_if(.., |port, _| ports.contains(port)));
            }
            self.bridges.insert(row, bridge.into());
        }
    }
}

/// `asf` and the network's id in base 36.
pub fn tunnel_bridge_name(network: NetworkId) -> String {
    TUNNEL_BRIDGE_PREFIX.chars().chain(base36(network.0)).collect()
}

pub fn is_tunnel_bridge(network: NetworkId, name: &str) -> bool {
    name.strip_prefix(TUNNEL_BRIDGE_PREFIX).is_some_and(|id| id.chars().eq(base36(network.0)))
}

const TUNNEL_BRIDGE_PREFIX: &str = "asf";

/// The OpenFlow datapath id by which a bridge introduces itself. The switch would derive one from a MAC
/// address, which may change with the VMs, or be the same on several hosts.
pub fn datapath_id(host: HostId, network: NetworkId) -> u64 {
    u64::from(host.0) << 32 | u64::from(network.0)
}

/// The inverse of [`datapath_id`].
pub fn datapath_owner(id: u64) -> (HostId, NetworkId) {
    let half = |shift: u32| u32::try_from(id >> shift & u64::from(u32::MAX)).unwrap_or_default();
    (HostId(half(32)), NetworkId(half(0)))
}
