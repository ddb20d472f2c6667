//! What must change on one host to bring it from observed to target.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::{
    base::id::{HostId, NetworkId, RowUuid, XapiUuid},
    switch::{
        barriers::BarrierChange,
        firewall_rows::ControllerChange,
        gateway_bridge::GatewayBridgeChange,
        gateway_rows::VlanPlace,
        observed::PluginPort,
        path_bridge::PathBridgeChange,
        switch_settings::{SettingChange, SwitchSetting},
        target::{BondMode, TargetBridge, TargetPort, Tunnel},
        trunk_link::LinkEnd,
        vlan_probe::ProbeChange,
    },
};

/// The changes of one host, applied as one OVSDB transaction. It names only our rows, except for rows of an
/// adopted network that are taken over or removed, and for [barriers](crate::barriers). It never removes a
/// row that it adds again unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostDiff {
    pub host: HostId,
    /// The revision of the target.
    pub revision: u64,
    /// Whole bridges with their ports.
    pub add_bridges: Vec<TargetBridge>,
    pub remove_bridges: Vec<BridgeRemoval>,
    pub add_ports: Vec<PortAddition>,
    pub remove_ports: Vec<PortRemoval>,
    /// The VLAN ports to add for gateways, each with its network.
    pub add_vlan_ports: Vec<(NetworkId, VlanPlace)>,
    /// Changes of trunks' gateway bridges. Branches are removed by `remove_ports`.
    pub change_gateway_bridges: Vec<GatewayBridgeChange>,
    /// Changes of VLAN probes. The ports of a probe are removed by `remove_ports`.
    pub change_probes: Vec<ProbeChange>,
    /// The links to add, each as a member and its trunk. Both bridges exist, or are in `add_bridges`.
    pub add_trunk_links: Vec<(NetworkId, NetworkId)>,
    /// The ports of trunk links on which the switch must clear its learned MAC addresses.
    pub flush_link_ends: Vec<(NetworkId, LinkEnd)>,
    pub change_bridges: Vec<BridgeChange>,
    pub change_controllers: Vec<ControllerChange>,
    pub change_barriers: Vec<BarrierChange>,
    pub change_path_bridge: Option<PathBridgeChange>,
    pub change_settings: BTreeMap<SwitchSetting, SettingChange>,
    /// Whether the switch is asked for a confirmation even if no row changes, to learn whether it runs.
    pub asks_switch: bool,
    pub change_ports: Vec<PortChange>,
    pub change_interfaces: Vec<InterfaceChange>,
    /// Bridges of adopted networks that are made ours.
    pub claim_bridges: Vec<BridgeClaim>,
    pub claim_ports: Vec<PortClaim>,
    /// The plugin's ports on an adopted bridge that lead to no host of the network.
    pub remove_strays: Vec<PortRemoval>,
    pub release_bridges: Vec<BridgeRelease>,
}

impl HostDiff {
    pub fn empty(host: HostId, revision: u64) -> Self {
        Self {
            host,
            revision,
            add_bridges: Vec::new(),
            remove_bridges: Vec::new(),
            add_ports: Vec::new(),
            remove_ports: Vec::new(),
            add_vlan_ports: Vec::new(),
            change_gateway_bridges: Vec::new(),
            change_probes: Vec::new(),
            add_trunk_links: Vec::new(),
            flush_link_ends: Vec::new(),
            change_bridges: Vec::new(),
            change_controllers: Vec::new(),
            change_barriers: Vec::new(),
            change_path_bridge: None,
            change_settings: BTreeMap::new(),
            asks_switch: false,
            change_ports: Vec::new(),
            change_interfaces: Vec::new(),
            claim_bridges: Vec::new(),
            claim_ports: Vec::new(),
            remove_strays: Vec::new(),
            release_bridges: Vec::new(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The tunnels that are written, new ones and changed ones.
    pub fn tunnels(&self) -> impl Iterator<Item = &Tunnel> {
        let new = self.add_bridges.iter().flat_map(|bridge| bridge.ports.values());
        let new =
            new.chain(self.add_ports.iter().map(|addition| &addition.port)).flat_map(|port| &port.tunnels);
        let members = self.change_ports.iter().flat_map(|change| &change.add_tunnels);
        new.chain(members).chain(self.change_interfaces.iter().map(|change| &change.tunnel))
    }

    /// The number of affected rows, including the ports of new bridges.
    pub fn len(&self) -> usize {
        let new_ports: usize = self.add_bridges.iter().map(|bridge| bridge.ports.len()).sum();
        self.add_bridges.len()
            + new_ports
            + self.remove_bridges.len()
            + self.add_ports.len()
            + self.remove_ports.len()
            + self.add_vlan_ports.len()
            + self.change_gateway_bridges.len()
            + self.change_probes.len()
            + 2 * self.add_trunk_links.len()
            + self.flush_link_ends.len()
            + self.change_bridges.len()
            + self.change_controllers.len()
            + self.change_barriers.iter().filter(|change| change.port.is_some()).count()
            + usize::from(self.change_path_bridge.is_some())
            + self.change_settings.len()
            + usize::from(self.asks_switch)
            + self.change_ports.len()
            + self.change_interfaces.len()
            + self.claim_bridges.len()
            + self.claim_ports.len()
            + self.remove_strays.len()
            + self.release_bridges.iter().map(|release| 1 + release.ports.len()).sum::<usize>()
    }
}

/// A bridge of ours that no target contains and that has no foreign port. Its ports are removed with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BridgeRemoval {
    pub bridge: RowUuid,
    pub name: String,
}

/// A port to add to an existing bridge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortAddition {
    pub bridge: RowUuid,
    pub bridge_name: String,
    pub network: NetworkId,
    pub port: TargetPort,
}

/// A port of ours to remove from its bridge, with its interfaces.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortRemoval {
    pub bridge: RowUuid,
    pub bridge_name: String,
    pub port: RowUuid,
    pub name: String,
}

/// Columns of a bridge that differ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BridgeChange {
    pub bridge: RowUuid,
    pub name: String,
    /// `Bridge.datapath_type`, where it differs.
    pub datapath_type: Option<String>,
    /// Whether to reset `Bridge.fail_mode`, so that the bridge forwards without a controller.
    pub ends_secure: bool,
    /// Whether to turn off `Bridge.stp_enable` and `rstp_enable`.
    pub ends_spanning_tree: bool,
    /// `other_config:forward-bpdu`, where it differs. The only change that a pool's bridge may get.
    pub forwards_bpdus: Option<bool>,
    /// `other_config:mac-table-size` of a trunk, where it differs.
    pub mac_table_size: Option<u32>,
    /// `mtu_request` of the bridge's own interface (its row and the value in bytes), where it differs.
    pub mtu_request: Option<(RowUuid, u16)>,
}

impl BridgeChange {
    /// An empty change.
    pub fn none(bridge: RowUuid, name: &str) -> Self {
        Self {
            bridge,
            name: name.to_owned(),
            datapath_type: None,
            ends_secure: false,
            ends_spanning_tree: false,
            forwards_bpdus: None,
            mac_table_size: None,
            mtu_request: None,
        }
    }
}

/// A port of ours that stays, and whose direction or members change, in place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortChange {
    pub port: RowUuid,
    pub name: String,
    pub network: NetworkId,
    /// The new `Port.protected`, where it differs; see [`crate::PortRole`].
    pub is_protected: Option<bool>,
    /// Blocks or unblocks the port, where this differs; see [`crate::PortRole::Probe`].
    pub is_blocked: Option<bool>,
    /// Whether the switch must clear the addresses that it learned on the port, although the port does not
    /// change.
    pub forgets: bool,
    /// Whether to reset the columns that can stop frames; see [`crate::ObservedPort::needs_reset`].
    pub resets: bool,
    /// The next mode of the bond, if it changes; never [`BondMode::Other`].
    pub mode: Option<BondMode>,
    /// The member that the bond must change to. The port's mode is [`BondMode::Other`] until it is set again.
    pub primary: Option<CompactString>,
    /// Members that the port gains.
    pub add_tunnels: Vec<Tunnel>,
    pub adds_patch: bool,
    /// Whether the port gains an [announcer](crate::ObservedPort::announcer).
    pub announces: bool,
    pub beacon: Option<Beacon>,
    /// Members that the port loses, by row and name. One may be taken off here and given to another port
    /// under the same name, as a new row.
    pub remove_interfaces: Vec<(RowUuid, String)>,
}

/// A change of the [beacon](crate::ObservedPort::has_beacon) on a patch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Beacon {
    Start { patch: RowUuid, mac: String },
    Stop { patch: RowUuid },
}

impl PortChange {
    /// The number of interfaces that the port gains.
    pub fn added(&self) -> usize {
        self.add_tunnels.len() + usize::from(self.adds_patch) + usize::from(self.announces)
    }

    /// An empty change.
    pub fn none(port: RowUuid, name: &str, network: NetworkId) -> Self {
        Self {
            port,
            name: name.to_owned(),
            network,
            is_protected: None,
            is_blocked: None,
            forgets: false,
            resets: false,
            mode: None,
            primary: None,
            add_tunnels: Vec::new(),
            adds_patch: false,
            announces: false,
            beacon: None,
            remove_interfaces: Vec::new(),
        }
    }
}

/// An interface of ours whose type, options or BFD settings differ; all three are written, in place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InterfaceChange {
    pub interface: RowUuid,
    pub tunnel: Tunnel,
}

/// A bridge that its pool made is marked as ours: it carries an adopted or imported network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BridgeClaim {
    pub bridge: RowUuid,
    pub name: String,
    pub network: NetworkId,
    /// The uuid of the pool's network, which the bridge must still have.
    pub uuid: XapiUuid,
    /// Whether the bridge stays its pool's, and gets only [`crate::IMPORT_KEY`].
    pub is_imported: bool,
}

/// A port of the plugin's on an adopted bridge is made ours, with the tunnel that it carries. Its rows stay.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortClaim {
    pub bridge: RowUuid,
    pub bridge_name: String,
    pub port: RowUuid,
    /// The observed port, which must still be unchanged.
    pub seen: PluginPort,
    pub network: NetworkId,
    pub is_protected: bool,
    pub tunnel: Tunnel,
}

/// Releases an adopted bridge: the plugin's key replaces ours.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BridgeRelease {
    pub bridge: RowUuid,
    pub name: String,
    pub network: NetworkId,
    /// The plugin's uuid of the network; `None` if there are no ports that the plugin has to find.
    pub plugin: Option<XapiUuid>,
    pub ports: Vec<PortRelease>,
}

/// A port of ours that becomes the plugin's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortRelease {
    pub port: RowUuid,
    pub name: String,
    pub interface: RowUuid,
    pub tunnel: Tunnel,
}
