//! A complete picture of the relevant rows in a host's OVSDB.

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

pub use crate::state::networks::guest::ObservedGuest;
use crate::{
    base::{
        id::{NetworkId, RowUuid, XapiUuid},
        name::Name,
        shared::Shared,
        short_ids::bridge_name,
        text_map::TextMap,
    },
    state::networks::{
        encryption::{Guard, IpsecDaemon},
        network::Vni,
    },
    switch::{
        barriers::HostPort,
        fence::StoredFence,
        firewall_rows::ObservedFirewall,
        gateway_bridge::TrunkGateways,
        gateway_rows::{SiteBridge, VlanPort, patch_name},
        path_bridge::ObservedPathBridge,
        state_version::StateVersion,
        switch_settings::SwitchSettings,
        target::{BondMode, BridgeOwner},
        trunk_link::TrunkLink,
        vlan_probe::{ObservedProbe, ProbeBridge, ProbeId},
    },
};

/// A host's OVSDB at one moment. Rows that are not ours appear only as names taken and ports counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedHost {
    /// Counts up with each picture of one session; a later picture shows what an earlier one may not yet.
    pub picture: u64,
    /// The one row of table `Open_vSwitch`.
    pub root: RowUuid,
    pub fence: StoredFence,
    /// The version of the state that the host was last written from, if the controller recorded it.
    #[serde(default)]
    pub state: Option<StateVersion>,
    /// `Open_vSwitch.ovs_version`; absent until `ovs-vswitchd` has started once.
    pub ovs_version: Option<String>,
    /// Whether the switch has yet to apply the rows (schema: `Open_vSwitch.next_cfg` and `cur_cfg`). Until
    /// then it may use the previous ones.
    #[serde(default)]
    pub lags: bool,
    /// Whether the host reports an active guard.
    pub guard: Guard,
    /// The name in the host's certificate for IPsec, if it has one.
    pub certificate: Option<Name>,
    /// The IPsec daemon, if the host reports it.
    #[serde(default)]
    pub ipsec_daemon: Option<IpsecDaemon>,
    /// Paths that foreign interfaces encrypt, by `Interface.type` and `options:remote_ip`, with the
    /// interface's name.
    #[serde(with = "pairs")]
    pub encrypted_by_others: BTreeMap<(String, String), String>,
    /// The largest MTU that any other bridge with a NIC can carry, and that bridge's name.
    #[serde(default)]
    pub largest_mtu: Option<(u16, String)>,
    /// Tunnels that are not ours, nor on a bridge that a network was adopted with.
    #[serde(default)]
    pub foreign_tunnels: BTreeSet<ForeignTunnel>,
    /// Our bridges, bridges that a pool created for our networks, and foreign bridges with a port of ours.
    pub bridges: BTreeMap<RowUuid, Shared<ObservedBridge>>,
    /// The other bridges that a pool made. A network that may be adopted is found on one of them.
    pub pool_bridges: BTreeMap<RowUuid, PoolBridge>,
    /// The bridges on which a gateway may find its VLAN.
    #[serde(default)]
    pub site_bridges: BTreeMap<RowUuid, SiteBridge>,
    /// The VLAN port of each gateway whose network has its own tunnels.
    #[serde(default)]
    pub vlan_ports: BTreeMap<NetworkId, VlanPort>,
    /// The gateway bridge and the branches of each trunk. These rows are not listed in `bridges` or
    /// `vlan_ports`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub trunk_gateways: BTreeMap<NetworkId, TrunkGateways>,
    /// The probes of gateways' VLANs, ordered by id. Their ports are not listed in `bridges`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vlan_probes: Vec<ObservedProbe>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe_bridge: Option<ProbeBridge>,
    /// The bridge for test packets. Its ports are not listed in `bridges`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path_bridge: Option<ObservedPathBridge>,
    /// The link of each member network to its trunk. These ports are not listed in `bridges`.
    #[serde(default)]
    pub trunk_links: Shared<BTreeMap<NetworkId, TrunkLink>>,
    /// The [switch settings](crate::switch_settings) that the leader may write.
    #[serde(default)]
    pub settings: SwitchSettings,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub firewalls: BTreeMap<NetworkId, ObservedFirewall>,
    /// The `Controller.target` at which this host reaches this leader, while it listens. Not from a row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub callback: Option<String>,
    /// Names of all bridges, ports and interfaces that are not ours, nor a pool's bridge of a network of
    /// ours. A target that needs one of them must wait.
    pub foreign_names: BTreeSet<String>,
}

impl ObservedHost {
    pub fn vlan_probe(&self, id: ProbeId) -> Option<&ObservedProbe> {
        self.vlan_probes.get(self.vlan_probes.binary_search_by_key(&id, |probe| probe.id).ok()?)
    }

    /// Reuses equal bridges and interfaces of an earlier picture. Both pictures then share them in memory,
    /// and comparing them is cheap.
    pub fn share(&mut self, earlier: &Self) {
        if self.trunk_links == earlier.trunk_links {
            self.trunk_links.clone_from(&earlier.trunk_links);
        }
        for (uuid, bridge) in &mut self.bridges {
            let Some(earlier) = earlier.bridges.get(uuid) else { continue };
            if earlier == bridge {
                bridge.clone_from(earlier);
                continue;
            }
            for (uuid, port) in &mut bridge.ports {
                if let Some(same) = earlier.ports.get(uuid).filter(|it| it.interfaces == port.interfaces) {
                    port.interfaces.clone_from(&same.interfaces);
                }
            }
        }
    }
}

/// Schema: `Interface`, a foreign tunnel.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ForeignTunnel {
    pub name: String,
    /// `Interface.type`.
    pub kind: String,
    /// `options:remote_ip`.
    pub remote_ip: String,
    /// `options:in_key` or `options:key`, where it is a number that a network of ours could have; `None`: it
    /// is `flow`, and the tunnel takes every key that no other tunnel to that peer has.
    pub key: Option<Vni>,
}

impl ForeignTunnel {
    /// Whether the switch can't distinguish the frames of this tunnel from those of one of ours.
    pub fn is_mistaken_for(&self, ours: &ObservedInterface) -> bool {
        let key = self.key.map(|key| key.to_string());
        key.is_some() && ours.options.get("key") == key.as_deref() && self.has_ends_of(ours)
    }

    /// Whether frames of this tunnel come to one of ours if flows give them its key.
    pub fn may_lose_to(&self, ours: &ObservedInterface) -> bool {
        self.key.is_none() && self.has_ends_of(ours)
    }

    fn has_ends_of(&self, ours: &ObservedInterface) -> bool {
        self.kind == ours.kind && ours.options.get("remote_ip") == Some(&self.remote_ip)
    }
}

/// Serializes a map whose keys are pairs as a list, since JSON keys must be strings.
mod pairs {
    use std::collections::BTreeMap;

    use serde::{Deserialize as _, Deserializer, Serializer};

    type Map = BTreeMap<(String, String), String>;

    pub fn serialize<S: Serializer>(map: &Map, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Map, D::Error> {
        Vec::deserialize(deserializer).map(|pairs| pairs.into_iter().collect())
    }
}

/// Schema: `Bridge`, with the interface of the bridge's own port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedBridge {
    pub name: String,
    /// The network, if the row carries our key with a number that can be one, or if a pool made the bridge
    /// under the network's name. `None`: the bridge is foreign.
    pub network: Option<NetworkId>,
    /// The owner of a bridge that carries a network.
    pub owner: BridgeOwner,
    /// `Bridge.datapath_type`; empty means `system`.
    pub datapath_type: String,
    /// Whether the bridge waits for a controller, and has none (`fail_mode` and `controller`). It forwards
    /// nothing then, and BFD stays up.
    #[serde(default)]
    pub is_secure: bool,
    #[serde(default)]
    pub settings: BridgeSettings,
    /// `mtu_request` of the bridge's own interface, in bytes, and that row's uuid.
    pub own_interface: Option<(RowUuid, Option<u16>)>,
    /// Ports that carry our key, the bridge's own left out.
    pub ports: BTreeMap<RowUuid, ObservedPort>,
    /// The ports that Xen Orchestra's plugin left on an adopted bridge.
    pub plugin_ports: BTreeMap<RowUuid, PluginPort>,
    /// Ports without our key, such as those of VMs. The bridge is never deleted while there are any.
    pub foreign_ports: usize,
    /// What is plugged into the network, by port: interfaces of VMs and of the operator, no tunnels.
    #[serde(default)]
    pub guests: BTreeMap<String, ObservedGuest>,
}

impl ObservedBridge {
    /// Whether a port only gets the copies of a mirror, as that of `ovs-tcpdump` does, and belongs to no VM.
    pub fn is_capture(&self, port: &str) -> bool {
        self.settings.mirror_outputs.contains(port)
            && self.guests.get(port).is_some_and(|guest| guest.mac.is_empty() && guest.vm.is_empty())
    }

    /// The network or trunk whose main bridge this is. A pool may choose the name; our own must fit.
    pub fn main_of(&self) -> Option<NetworkId> {
        self.network.filter(|id| self.owner != BridgeOwner::Ours || self.name == bridge_name(*id))
    }
}

/// Further settings of a network's bridge and of the ports in it that decide which frames pass.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BridgeSettings {
    /// `other_config:forward-bpdu`.
    pub forwards_bpdus: bool,
    /// `other_config:mac-table-size`.
    #[serde(default)]
    pub mac_table_size: Option<u32>,
    /// `stp_enable` or `rstp_enable`.
    pub runs_spanning_tree: bool,
    /// Whether `fail_mode` is `secure`, and none of its controllers is connected.
    pub has_lost_controller: bool,
    /// Ports that a mirror sends to. They carry no other frames.
    pub mirror_outputs: BTreeSet<String>,
    /// Ports of VMs with a VLAN tag.
    pub tagged: BTreeSet<String>,
    /// Ports of VMs whose `trunks` exclude frames without a VLAN tag.
    pub trunks: BTreeSet<String>,
    /// The ports that lead into the host, by name.
    #[serde(default)]
    pub host_ports: BTreeMap<String, HostPort>,
}

/// Whether an id is a number, as in Proxmox VE. Such an id of a VM is unique only in its pool, and that of an
/// interface only in its VM.
pub fn is_local_id(id: &str) -> bool {
    id.parse::<u32>().is_ok()
}

/// Schema: `Port`, one of ours.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedPort {
    pub name: CompactString,
    pub network: Option<NetworkId>,
    /// `Port.protected`.
    pub is_protected: bool,
    /// Whether the port is limited to an unused VLAN; see [`crate::PortRole::Probe`].
    #[serde(default)]
    pub is_blocked: bool,
    /// Whether a column that Asterism leaves empty can stop frames, or the port lacks what multicast snooping
    /// on its bridge requires.
    #[serde(default)]
    pub needs_reset: bool,
    /// The bond mode that the port's columns select.
    pub mode: BondMode,
    /// The interface that a bond forwards over, by name: that whose `Interface.mac_in_use` is
    /// `Port.bond_active_slave`. `None` for a plain port, and where the switch does not say.
    pub active: Option<CompactString>,
    /// Whether the port is a bond that uses no member, although one of its tunnels works.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_stopped: bool,
    /// The port's tunnels. The patch and the announcer are not among them.
    pub interfaces: Shared<BTreeMap<RowUuid, ObservedInterface>>,
    /// A correct patch to a [gateway](crate::gateway)'s VLAN.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patch: Option<RowUuid>,
    /// A temporary member that never comes up. Adding it makes the switch announce all addresses that it has
    /// learned on other ports, with a RARP frame each.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub announcer: Option<RowUuid>,
    /// Whether the patch has a temporary BFD session, which broadcasts one frame with a VM's address. The
    /// session never comes up, so a bond would not use this patch.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_beacon: bool,
}

impl ObservedPort {
    /// The number of the port's interfaces that can carry frames.
    pub fn members(&self) -> usize {
        self.interfaces.len() + usize::from(self.patch.is_some())
    }

    /// Whether the port sends into a gateway's VLAN.
    pub fn uses_patch(&self) -> bool {
        self.patch.is_some() && (self.interfaces.is_empty() || self.active == self.network.map(patch_name))
    }
}

/// Schema: `Interface`, of a port of ours.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedInterface {
    pub name: CompactString,
    /// `Interface.type`.
    pub kind: CompactString,
    pub options: TextMap,
    /// `Interface.bfd`.
    pub bfd: TextMap,
    /// From `Interface.bfd_status`.
    pub bfd_state: BfdState,
    /// `Interface.error`: why the switch could not make the device.
    pub error: Option<String>,
}

impl ObservedInterface {
    pub fn has_key(&self, key: Vni) -> bool {
        self.options.get("key").is_some_and(|text| text.parse() == Ok(key.get()))
    }
}

/// The BFD state of a tunnel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BfdState {
    /// The row has no `bfd_status`. The switch has not written it since the row was made, or since the
    /// database server started: the column is ephemeral. The BFD state is unknown.
    Unreported,
    /// The session was never up: the switch has started it a moment ago, or the other end is not there yet.
    Unknown,
    /// The session was up, and `state` is `down`, `init` or `admin_down`.
    Down,
    /// The session is up, and the peer says that frames are not to be sent this way (`forwarding` is false:
    /// RFC 5880 §4.1, diagnostic 6, concatenated path down).
    Drained,
    Up,
}

/// Schema: `Bridge`, one that a pool made for a network that is not ours (yet).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolBridge {
    pub name: String,
    /// `external_ids:xs-network-uuids`, as far as it can be read: several, where VLANs share the bridge.
    pub networks: Vec<XapiUuid>,
    pub ports: BTreeMap<RowUuid, PluginPort>,
}

/// Schema: `Port` with its one interface: a tunnel that appears to be from Xen Orchestra's plugin.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PluginPort {
    pub name: String,
    /// Whether the port has the plugin's key. An emergency reset of the switch removes this key. The plugin
    /// then ignores the port, and we recognize it by its name.
    pub is_marked: bool,
    pub interface: RowUuid,
    pub interface_name: String,
    /// `Interface.type`.
    pub kind: String,
    pub options: TextMap,
}
