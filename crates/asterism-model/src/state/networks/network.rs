//! Private networks: what an operator asked for.

use std::{collections::BTreeMap, fmt, net::IpAddr, str::FromStr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    base::{
        id::{HostId, NetworkId, PoolId},
        name::{Name, TransportName},
        text_map::ColumnValue,
    },
    state::{
        networks::{
            addresses::Addresses,
            adoption::{AdoptedNetwork, Adoption},
            encryption::ESP_OVERHEAD,
            firewall::Firewall,
            gateway::Gateway,
            options::with_options,
            trunk::{TAG_OVERHEAD, TunnelMode},
        },
        pools::pool::{Host, Transport},
    },
};

with_options! {
    /// One isolated layer-2 segment over one pool or several.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    pub struct PrivateNetwork {
        pub id: NetworkId,
        /// Unique in the cluster.
        pub name: Name,
        /// Free text for people.
        #[serde(default, skip_serializing_if = "is_default")]
        pub description: String,
        pub encapsulation: Encapsulation,
        /// The largest IP packet that a VM may send, in bytes. It is at most the smallest MTU of the
        /// transports, less the tunnel's overhead.
        pub mtu: u16,
        /// The VNI that the operator asked for; the one in use is in the topology.
        pub requested_vni: Option<Vni>,
        pub resilience: Resilience,
        #[serde(default, skip_serializing_if = "is_default")]
        pub detection: Detection,
        /// The pools that the network spans. Never empty.
        pub pools: BTreeMap<PoolId, PoolAttachment>,
        /// The preferred pool-center; one of `pools`.
        pub preferred_pool: Option<PoolId>,
        /// The shape that the operator asked for; the one in use is the [`crate::Wiring`] of the topology.
        #[serde(default, skip_serializing_if = "is_default")]
        pub shape: Shape,
        /// Set if the network was adopted from Xen Orchestra's plugin.
        #[serde(default, skip_serializing_if = "is_default")]
        pub adoption: Option<Adoption>,
        ..values,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub gateway: Option<Gateway>,
        #[serde(default, skip_serializing_if = "is_default")]
        pub tunnels: TunnelMode,
        /// The [trunk](crate::trunk) whose tunnels the network uses. Set if, and only if, `tunnels` is
        /// `shared`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub trunk: Option<NetworkId>,
        /// The number from which the network's VNI is derived, instead of its id. A network gets one when it
        /// leaves a trunk, since a host may still have its earlier tunnels under the earlier VNI.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub vni_number: Option<NetworkId>,
        /// The network's firewall. A trunk never has one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub firewall: Option<Firewall>,
        /// The network's subnet, and the addresses of its VMs. A trunk has none.
        #[serde(default, skip_serializing_if = "is_default")]
        pub addresses: Addresses,
        /// The state's revision when this record last changed, apart from members and their addresses.
        pub revision: u64,
    }
}

impl PrivateNetwork {
    /// Whether the host takes part in the network: it is in one of its pools, has the network's transport, is
    /// not leaving, and can encrypt if the network is encrypted. A host of a static pool is refused without
    /// that transport; a pool's XAPI may list hosts that lack it.
    pub fn spans(&self, host: &Host) -> bool {
        host.is_participant() && self.transport_of(host).is_some() && self.obstacle_on(host).is_none()
    }

    /// Bytes between a VM's IP packet and the packet that leaves by a transport of that IP version.
    pub fn overhead(&self, transport: IpAddr) -> u16 {
        let tag = if self.tunnels == TunnelMode::Shared { TAG_OVERHEAD } else { 0 };
        self.encapsulation.overhead(transport) + tag + if self.is_encrypted { ESP_OVERHEAD } else { 0 }
    }

    /// Whether the network is being handed back to Xen Orchestra's plugin.
    pub fn is_releasing(&self) -> bool {
        self.adoption.is_some_and(|adoption| adoption.is_releasing)
    }

    /// The transport that carries the network's tunnels on a host. `None` if the host lacks it, or is in
    /// another pool.
    pub fn transport_of<'a>(&self, host: &'a Host) -> Option<&'a Transport> {
        host.transports.get(&self.pools.get(&host.pool)?.transport)
    }
}

/// How one pool takes part in a network.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PoolAttachment {
    /// The transport that carries the tunnels on the pool's hosts.
    pub transport: TransportName,
    /// The preferred star-center; a host of the pool.
    pub preferred_host: Option<HostId>,
    /// The pool's existing network object, if the network was adopted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub adopted: Option<AdoptedNetwork>,
}

/// Which hosts of a network have a tunnel between them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Shape {
    /// A star in each pool, and a star of their centers.
    #[default]
    Stars,
    /// One star: the hosts of all pools lead to the root. Only adopted networks have this shape.
    #[strum(to_string = "one star")]
    OneStar,
    /// A tunnel between any two hosts, and no centers.
    Mesh,
}

/// The tunnel protocol between hosts (schema: `Interface.type`).
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[derive(strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case", const_into_str)]
pub enum Encapsulation {
    #[default]
    Vxlan,
    Gre,
    Geneve,
}

impl Encapsulation {
    /// All encapsulations, for help and errors.
    pub const ALL: [Self; 3] = [Self::Vxlan, Self::Gre, Self::Geneve];

    /// Whether a pool's XAPI has tunnels of this kind (`tunnel.protocol`), without which its hosts' firewalls
    /// drop them.
    pub fn is_known_to_xapi(self) -> bool {
        match self {
            Self::Vxlan | Self::Gre => true,
            Self::Geneve => false,
        }
    }

    /// Bytes between a VM's IP packet and the transport's: the inner Ethernet header (14), the tunnel's own
    /// header, and the outer IP header (20 or 40). VXLAN (RFC 7348 §5) and Geneve without options (RFC 8926
    /// §3) have 8 bytes over UDP's 8; GRE with a key (RFC 2784 §2, RFC 2890 §2) has 8 over IP.
    pub fn overhead(self, transport: IpAddr) -> u16 {
        let outer = if transport.is_ipv4() { 20 } else { 40 };
        let tunnel = match self {
            Self::Vxlan | Self::Geneve => 8 + 8,
            Self::Gre => 8,
        };
        outer + tunnel + 14
    }
}

impl FromStr for Encapsulation {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL
            .into_iter()
            .find(|encapsulation| encapsulation.into_str() == text)
            .ok_or_else(|| format!("`{text}` is not an encapsulation: expected vxlan, gre or geneve"))
    }
}

/// How much redundancy the network's tunnels have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Resilience {
    /// Each host has one tunnel; a failed center is replaced by an election.
    Single,
    /// Each host has tunnels to a center and its standby; switches fail over by themselves.
    #[default]
    Dual,
}

/// How fast the network's hosts notice that a tunnel is dead. There is only one speed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Detection {
    /// BFD every 100 ms: a failed tunnel is detected after 300 ms.
    #[default]
    Normal,
    /// Only in data from before feature level 8, where it has no effect.
    #[schemars(skip)]
    #[cfg_attr(feature = "clap", value(skip))]
    Fast,
}

/// Lets the stored form omit fields that have their default.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The number that identifies a network's frames on the wire: the VNI of VXLAN (RFC 7348 §5) and Geneve, the
/// key of GRE. Always 24 bits wide, so that a network can change its encapsulation; never 0, which carriers
/// use.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct Vni(u32);

impl Vni {
    /// The key of carriers, which no network can have.
    pub const OF_CARRIERS: Self = Self(0);
    pub const MIN: Self = Self(1);
    pub const MAX: Self = Self(0x00ff_ffff);

    /// The VNI of that number, if it is 1 to 16,777,215.
    pub fn new(number: u32) -> Option<Self> {
        (Self::MIN.0..=Self::MAX.0).contains(&number).then_some(Self(number))
    }

    pub fn get(self) -> u32 {
        self.0
    }

    /// The following VNI, unless this is the greatest.
    pub fn next(self) -> Option<Self> {
        Self::new(self.0 + 1)
    }
}

impl TryFrom<u32> for Vni {
    type Error = String;

    fn try_from(number: u32) -> Result<Self, String> {
        Self::new(number).ok_or_else(|| format!("VNI {number} is out of range: expected 1 to 16777215"))
    }
}

impl From<Vni> for u32 {
    fn from(vni: Vni) -> Self {
        vni.0
    }
}

impl fmt::Display for Vni {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Debug for Vni {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "vni {}", self.0)
    }
}

impl ColumnValue for Vni {
    fn is_written_as(&self, text: &str) -> bool {
        self.get().is_written_as(text)
    }
}
