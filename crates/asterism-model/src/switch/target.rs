//! What one host should have. It is derived from the choices and never stored.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

pub use crate::base::short_ids::{MAX_ID, bridge_name, bridge_network};
use crate::{
    base::{
        id::{HostId, NetworkId, XapiUuid},
        short_ids::{base36, from_base36},
        text_map::{ColumnValue, Pair, TextMap},
    },
    state::{
        networks::{
            bfd_address::BfdAddresses,
            encryption::{GUARD_MARK, Protection},
            network::{Encapsulation, Vni},
        },
        pools::pool::Datapath,
    },
    switch::switch_settings::SwitchSetting,
    switch::{
        firewall_rows::TargetFirewall, gateway_rows::TargetVlan, tunnel_kind::TunnelKind,
        vlan_probe::TargetProbes,
    },
};

/// The key in `external_ids` of Bridge, Port and Interface that makes a row ours; its value is the network's
/// id.
pub const NETWORK_KEY: &str = "asterism-network";

/// All bridges and tunnels that Asterism wants on one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostTarget {
    pub host: HostId,
    /// The revision of the state that this was derived from; it goes into the fence.
    pub revision: u64,
    pub bridges: BTreeMap<NetworkId, TargetBridge>,
    /// The settings for which the host should have a value.
    pub settings: BTreeSet<SwitchSetting>,
    /// Whether its ports get [barriers](crate::barriers), also on bridges that no target contains.
    pub has_barriers: bool,
}

/// A network's private bridge on one host (schema: `Bridge`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TargetBridge {
    /// See [`bridge_name`]; an adopted or imported one has the name that its pool gave it.
    pub name: String,
    pub network: NetworkId,
    pub owner: BridgeOwner,
    /// Set if, and only if, the owner is [`BridgeOwner::Adopted`].
    pub adoption: Option<BridgeAdoption>,
    /// `network.uuid` in the pool's XAPI, if the bridge needs [`IMPORT_KEY`].
    pub imported: Option<XapiUuid>,
    pub datapath: Datapath,
    /// In bytes, for the bridge's own port (schema: `Interface.mtu_request`).
    pub mtu: u16,
    /// Whether the bridge passes guests' link-local frames, such as those of spanning tree.
    pub forwards_bpdus: bool,
    /// Where the patch of its uplink port leads: to one VLAN for each network that uses these tunnels.
    pub vlans: Vec<TargetVlan>,
    /// The [probes](crate::vlan_probe) of a gateway's VLAN that this host takes part in.
    pub probes: Option<Box<TargetProbes>>,
    /// The [trunk](crate::trunk) that the bridge has a link to. It has no ports then.
    pub trunk: Option<NetworkId>,
    pub firewall: Option<TargetFirewall>,
    /// The bridge's tunnel ports, by name.
    pub ports: BTreeMap<CompactString, TargetPort>,
}

/// Who creates and removes a network's bridge on a host. The tunnel ports in it are ours in any case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BridgeOwner {
    /// Asterism: the row carries [`NETWORK_KEY`].
    Ours,
    /// The host's pool, whose XAPI plugs the network there: the row carries [`POOL_KEY`]. Its name or
    /// [`IMPORT_KEY`] tells the network.
    Pool,
    /// The host's pool, with its own name. The row has [`POOL_KEY`], and since its adoption also
    /// [`NETWORK_KEY`].
    Adopted,
}

/// How to recognize an adopted bridge, and what to do with the plugin's rows on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BridgeAdoption {
    /// `network.uuid` in the pool's XAPI: one of those in [`POOL_KEY`].
    pub uuid: XapiUuid,
    /// The plugin's uuid of the private network.
    pub plugin: XapiUuid,
    /// Whether the network is being handed back. The ports get the plugin's keys back, and then lose ours.
    pub is_releasing: bool,
    /// All tunnels of the host, including those that must wait for other hosts. Ports of the plugin with one
    /// of these tunnels are taken over or kept, all others are removed.
    pub tunnels: Vec<Tunnel>,
}

/// The key in `external_ids` of a pool's Bridge whose name does not tell its network. Its value is
/// `UUID/ID`, and counts only while [`POOL_KEY`] has that uuid.
pub const IMPORT_KEY: &str = "asterism-imported";

/// The key in `external_ids` of Bridge by which a pool's hosts mark the bridges that they make.
pub const POOL_KEY: &str = "xs-network-uuids";

/// A port of a private bridge: a plain one with one tunnel, or an active-backup bond of several (schema:
/// `Port`). A bridge has one uplink port at most.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TargetPort {
    /// The name for a new port. An existing port is identified by its tunnels.
    pub name: CompactString,
    pub role: PortRole,
    /// The port's tunnels by preference, the active one first. Empty only if the port has a patch.
    pub tunnels: Vec<Tunnel>,
    /// Whether the [gateway](crate::gateway)'s patch is the port's last member. Only an uplink port has one.
    pub has_patch: bool,
}

impl TargetPort {
    /// A port with one tunnel and its name.
    pub fn plain(role: PortRole, tunnel: Tunnel) -> Self {
        Self { name: tunnel.name.clone(), role, tunnels: vec![tunnel], has_patch: false }
    }

    /// The number of the port's interfaces.
    pub fn members(&self) -> usize {
        self.tunnels.len() + usize::from(self.has_patch)
    }
}

/// Which traffic a bond accepts and sends. No bond runs LACP, since it would take a guest for its partner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BondMode {
    /// Sends and receives only on the active member: `bond_mode` is `active-backup`, and `lacp` is off.
    Backup,
    /// Any other setting. The bond may send on all members or on none, or return to a member on its own.
    /// Older versions set and recorded two modes with LACP.
    #[serde(alias = "Ready", alias = "Open")]
    Other,
}

/// The purpose of a port. All ports but downlinks are protected (`Port.protected`): the switch forwards no
/// frame between two of them.
///
/// Stars need a side effect of this column: when it changes, the switch clears the addresses that it learned
/// on the port. A host that becomes center keeps its tunnel to the old center, but the addresses learned
/// there are wrong from then on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortRole {
    /// The tunnels toward the root.
    Uplink,
    /// A tunnel away from the root.
    Downlink,
    /// A tunnel of a mesh.
    Direct,
    /// A tunnel of a future mesh. The port is blocked: BFD tests the path, but frames of VMs do not pass.
    Probe,
    /// No direction: the port has a carrier. Such ports never forward frames to each other, so they can't
    /// form a loop.
    Carrier,
}

impl PortRole {
    /// The value of `Port.protected`.
    pub fn is_protected(self) -> bool {
        match self {
            Self::Uplink | Self::Direct | Self::Probe | Self::Carrier => true,
            Self::Downlink => false,
        }
    }
}

/// One end of a tunnel between two hosts (schema: `Interface`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tunnel {
    /// See [`tunnel_name`].
    pub name: CompactString,
    pub peer: HostId,
    pub kind: TunnelKind,
    /// `options:local_ip`.
    pub local_ip: IpAddr,
    /// `options:remote_ip`; frames from any other address are not taken.
    pub remote_ip: IpAddr,
    /// `options:key`.
    pub key: Vni,
    /// `options:out_key`, if it sends with another key than it receives.
    pub out_key: Option<Vni>,
    pub protection: Protection,
    /// Whether the outer header gets the DSCP of the inner packet: CS6 for BFD, and a guest's own for its
    /// packets. Open vSwitch can't mark BFD alone.
    pub inherits_dscp: bool,
    /// `None` on a carrier, since the tunnels that it serves run BFD.
    pub bfd: Option<Bfd>,
}

/// Bidirectional forwarding detection on a tunnel (RFC 5880; schema: `Interface.bfd`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bfd {
    /// Both `min_tx` and `min_rx`, in milliseconds.
    pub interval_ms: u32,
    /// `mult`: the tunnel is down after so many intervals without a packet. The default is three.
    pub multiplier: Option<u32>,
    /// `cpath_down`: tells the peer not to send frames over this tunnel, while the session stays up.
    pub is_drained: bool,
    pub addresses: BfdAddresses,
}

/// The key of `Interface.bfd` that drains a tunnel.
const CPATH_DOWN: &str = "cpath_down";

impl Bfd {
    /// The content of `Interface.bfd`, ordered by key.
    fn pairs(&self) -> impl Iterator<Item = Pair<'_>> {
        let pairs: [Option<Pair<'_>>; 5] = [
            self.is_drained.then_some((CPATH_DOWN, &true)),
            Some(("enable", &true)),
            Some(("min_rx", &self.interval_ms)),
            Some(("min_tx", &self.interval_ms)),
            self.multiplier.as_ref().map(|multiplier| -> Pair<'_> { ("mult", multiplier) }),
        ];
        self.addresses.pairs().into_iter().chain(pairs).flatten()
    }
}

impl Tunnel {
    /// The content of `Interface.options`, with a secret replaced by its id.
    pub fn to_options(&self) -> TextMap {
        self.options().collect()
    }

    /// Whether an observed `Interface.options` has exactly this tunnel's options.
    pub fn is_shown_by(&self, options: &TextMap) -> bool {
        options.consists_of(self.options())
    }

    /// The content of `Interface.bfd`.
    pub fn to_bfd(&self) -> TextMap {
        self.bfd.iter().flat_map(Bfd::pairs).collect()
    }

    /// Whether an observed `Interface.bfd` has exactly this tunnel's BFD settings.
    pub fn has_bfd(&self, column: &TextMap) -> bool {
        self.bfd.map_or(column.is_empty(), |bfd| column.consists_of(bfd.pairs()))
    }

    /// Whether `Interface.options` has this content, possibly without the host's own address, as for the
    /// plugin's tunnels. Adding the address would make the switch re-create the tunnel, which can lose a
    /// packet.
    pub fn is_carried_by(&self, options: &TextMap) -> bool {
        let pairs: [Pair<'_>; 2] = [("key", &self.key), ("remote_ip", &self.remote_ip)];
        options.consists_of(pairs.into_iter()) || self.is_shown_by(options)
    }

    /// Whether an interface has the same kind, key and ends. A host can't have two such tunnels.
    pub fn is_at(&self, kind: &str, options: &TextMap) -> bool {
        kind.parse().is_ok_and(|kind: TunnelKind| kind.encapsulation() == self.kind.encapsulation())
            && options.get("key").is_some_and(|key| self.key.is_written_as(key))
            && options.get("remote_ip").is_some_and(|remote| self.remote_ip.is_written_as(remote))
            && options.get("local_ip").is_none_or(|local| self.local_ip.is_written_as(local))
    }

    /// The content of `Interface.options`, ordered by key.
    fn options(&self) -> impl Iterator<Item = Pair<'_>> {
        let [mark, secret, name]: [Option<Pair<'_>>; 3] = match &self.protection {
            Protection::None => [None; 3],
            Protection::Marked => [Some((MARK_OPTION, &GUARD_MARK)), None, None],
            Protection::Carrier(secret) => [None, Some((SECRET_OPTION, secret)), None],
            Protection::Certified(peer) => [None, None, Some((CERTIFIED_OPTION, peer))],
        };
        let pairs: [Option<Pair<'_>>; 8] = [
            mark,
            Some(("key", &self.key)),
            Some(("local_ip", &self.local_ip)),
            self.out_key.as_ref().map(|key| -> Pair<'_> { ("out_key", key) }),
            secret,
            Some(("remote_ip", &self.remote_ip)),
            name,
            self.inherits_dscp.then_some((DSCP_OPTION, &"inherit")),
        ];
        pairs.into_iter().flatten()
    }
}

/// See [`Tunnel::inherits_dscp`].
pub const DSCP_OPTION: &str = "tos";

/// The option that marks what a tunnel sends, BFD included (Open vSwitch 2.8 and later).
pub const MARK_OPTION: &str = "egress_pkt_mark";

/// The option with the secret for a host's IPsec daemon. Pictures and targets contain the secret's id
/// instead.
pub const SECRET_OPTION: &str = "psk";

/// The option that names the peer's certificate, used instead of a secret.
pub const CERTIFIED_OPTION: &str = "remote_name";

/// The name of a tunnel's port and interface: at most 13 of the 15 bytes that Linux allows, since `apply`
/// allocates no id above [`MAX_ID`]; 14 for carriers. It depends only on network and peer, so that creating a
/// tunnel twice fails because of its name.
pub fn tunnel_name(network: NetworkId, peer: HostId) -> CompactString {
    let mut name = CompactString::const_new("at");
    name.extend(base36(network.0));
    name.push('-');
    name.extend(base36(peer.0));
    name
}

/// The name of a new uplink port: `au` and the network's id in base 36. A port that changes direction in
/// place keeps its name.
pub fn uplink_name(network: NetworkId) -> CompactString {
    "au".chars().chain(base36(network.0)).collect()
}

/// The peer whose tunnel of `network` bears that name: the inverse of [`tunnel_name`].
pub fn tunnel_peer(network: NetworkId, name: &str) -> Option<HostId> {
    let (its_network, peer) = name.strip_prefix("at")?.split_once('-')?;
    if from_base36(its_network)? != network.0 {
        return None;
    }
    from_base36(peer).map(HostId)
}

/// The number that represents a host's carriers of one type in its database, as if they were a network. It is
/// above the numbers of networks. Further carriers to the same peer, for networks with other addresses, have
/// the next `place`.
pub fn carrier_network(encapsulation: Encapsulation, place: u32) -> NetworkId {
    let kind = match encapsulation {
        Encapsulation::Vxlan => 1,
        Encapsulation::Gre => 2,
        Encapsulation::Geneve => 3,
    };
    NetworkId(MAX_ID + kind + place * 3)
}

/// Whether the id denotes a host's carriers rather than a network.
pub fn is_carrier_network(network: NetworkId) -> bool {
    network.0 > MAX_ID
}
