//! The arguments of [operations](super::command::Operation): new hosts and networks, and changes to them.

use std::{collections::BTreeMap, fmt, net::IpAddr};

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        endpoint::OvsdbEndpoint,
        name::{Name, TransportName},
    },
    state::{
        networks::{
            addresses::{InterfaceChanges, InterfaceConfig, Subnet, SubnetChange},
            gateway::Gateway,
            network::{Detection, Encapsulation, Resilience, Shape, Vni, is_default},
            options::{updated, with_options},
            trunk::TunnelMode,
        },
        pools::pool::{Datapath, Transport},
    },
};

/// A host as operators write it: `pool/host`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HostRef {
    pub pool: Name,
    pub host: Name,
}

impl fmt::Display for HostRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.pool, self.host)
    }
}

impl std::str::FromStr for HostRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (pool, host) =
            text.split_once('/').ok_or_else(|| format!("`{text}` is not a host: expected POOL/HOST"))?;
        let parse = |part: &str| part.parse::<Name>().map_err(|error| error.to_string());
        Ok(Self { pool: parse(pool)?, host: parse(host)? })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostSpec {
    pub name: Name,
    pub ovsdb: OvsdbEndpoint,
    pub datapath: Datapath,
    pub transports: BTreeMap<TransportName, Transport>,
}

/// A change of a host; absent fields keep their values.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ovsdb: Option<OvsdbEndpoint>,
    /// Transports to change, or to add.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set_transports: BTreeMap<TransportName, TransportChange>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remove_transports: Vec<TransportName>,
    /// Whether the next machine that answers counts as the host, whichever key it has.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_new_key: bool,
}

/// The changes of a transport; absent fields stay as they are. A new transport needs an address; its MTU is
/// that of Ethernet unless given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TransportChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtu: Option<u16>,
    /// `Some(None)` takes the outside address away.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub outside: Option<Option<IpAddr>>,
}

with_options! {
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    pub struct NetworkSpec {
        pub name: Name,
        #[serde(default, skip_serializing_if = "is_default")]
        pub description: String,
        pub encapsulation: Encapsulation,
        /// In bytes. The default is the largest MTU that fits all transports, at most 1500. Without hosts, it
        /// is the MTU that fits Ethernet over IPv6.
        pub mtu: Option<u16>,
        /// If absent, the planner allocates a VNI.
        pub vni: Option<Vni>,
        pub resilience: Resilience,
        #[serde(default, skip_serializing_if = "is_default")]
        pub detection: Detection,
        #[serde(default, skip_serializing_if = "is_default")]
        pub shape: Shape,
        pub pools: BTreeMap<Name, PoolAttachmentSpec>,
        pub preferred_pool: Option<Name>,
        ..values,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub gateway: Option<Gateway>,
        /// If absent, a network that can share tunnels gets the cluster's default.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub tunnels: Option<TunnelMode>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub subnet: Option<Box<Subnet>>,
        #[serde(default, skip_serializing_if = "is_default")]
        pub interfaces: BTreeMap<Name, InterfaceConfig>,
    }
}

impl NetworkSpec {
    /// A network with the default of each option.
    pub fn new(name: Name, pools: BTreeMap<Name, PoolAttachmentSpec>) -> Self {
        with_options!(Self {
            name,
            description: String::new(),
            encapsulation: Encapsulation::default(),
            mtu: None,
            vni: None,
            resilience: Resilience::default(),
            detection: Detection::default(),
            shape: Shape::default(),
            pools,
            preferred_pool: None,
            gateway: None,
            tunnels: None,
            subnet: None,
            interfaces: BTreeMap::new(),
            ..Default
        })
    }

    /// Sets the options that a new network has in common with a change. Pools and the subnet stay.
    #[must_use]
    pub fn with(self, change: NetworkChange) -> Self {
        let mut spec = Self {
            description: change.description.unwrap_or(self.description),
            mtu: change.mtu.or(self.mtu),
            resilience: change.resilience.unwrap_or(self.resilience),
            detection: change.detection.unwrap_or(self.detection),
            shape: change.shape.unwrap_or(self.shape),
            preferred_pool: change.prefer_pool.unwrap_or(self.preferred_pool),
            gateway: change.gateway.unwrap_or(self.gateway),
            tunnels: change.tunnels.or(self.tunnels),
            ..self
        };
        with_options!(spec = updated(spec, change));
        spec
    }
}

/// How a pool takes part in a network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolAttachmentSpec {
    pub transport: TransportName,
    pub preferred_host: Option<Name>,
}

with_options! {
    /// A change of a network; absent fields keep their values.
    #[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
    pub struct NetworkChange {
        #[serde(default, skip_serializing_if = "is_default")]
        pub description: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub mtu: Option<u16>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub resilience: Option<Resilience>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub detection: Option<Detection>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub shape: Option<Shape>,
        ..changes,
        /// Pools to add, or whose attachment to replace.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub set_pools: BTreeMap<Name, PoolAttachmentSpec>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub remove_pools: Vec<Name>,
        /// The hosts to prefer, by pool; no host takes the preference away.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub prefer_hosts: BTreeMap<Name, Option<Name>>,
        /// The pool to prefer; `Some(None)` takes the preference away.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
        pub prefer_pool: Option<Option<Name>>,
        /// `Some(None)` removes the gateway.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
        pub gateway: Option<Option<Gateway>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub tunnels: Option<TunnelMode>,
        /// `Some(None)` removes the subnet.
        #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
        pub subnet: Option<Option<Box<SubnetChange>>>,
        #[serde(default, skip_serializing_if = "is_default")]
        pub interfaces: InterfaceChanges,
    }
}

/// Distinguishes "keep" from "remove" in JSON: an absent field from null.
pub(crate) mod double_option {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    // The signature is serde's: it passes a reference to the field.
    #[allow(clippy::ref_option)]
    pub fn serialize<S: Serializer, T: Serialize>(
        value: &Option<Option<T>>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        value.as_ref().and_then(Option::as_ref).serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
        deserializer: D,
    ) -> Result<Option<Option<T>>, D::Error> {
        Option::deserialize(deserializer).map(Some)
    }
}
