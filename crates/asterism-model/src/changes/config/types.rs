//! The configuration of pools, hosts, networks and settings, with the field names of `asterctl -o json`.
//!
//! Controllers compare digests of these types ([`Configuration::version`]). A field that a later release adds
//! must therefore be omitted until its feature level is reached.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::{FirewallConfig, Identity, NAME_PATTERN};
use crate::state::requests::scalars;
use crate::{
    base::{
        endpoint::OvsdbEndpoint,
        name::{Name, TransportName},
    },
    changes::apply::{MAX_DESCRIPTION, MIN_MTU, TRANSPORT_MTU},
    state::{
        cluster::settings::SettingsConfig,
        networks::{
            addresses::{InterfaceConfig, Subnet},
            gateway::Gateway,
            network::{Detection, Encapsulation, Resilience, Shape, Vni, is_default},
            options::with_options,
            trunk::TunnelMode,
        },
        pools::{
            pool::{Datapath, ETHERNET_MTU, Standing},
            xapi::{CertificateFingerprint, XapiAccess, XapiAddress, XapiTrust},
        },
        requests::command::HostRef,
    },
};

/// The configuration of a cluster, or a part of it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Configuration {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<SettingsConfig>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pools: Vec<PoolConfig>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<HostConfig>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<NetworkConfig>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<Identity>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PoolConfig {
    pub name: Name,
    /// Omitted for a static pool.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub xapi: Option<XapiConfig>,
}

/// How to connect to the XAPI of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct XapiConfig {
    #[serde(deserialize_with = "parse_addresses")]
    pub addresses: BTreeSet<XapiAddress>,
    #[serde(default = "root")]
    pub user: String,
    pub trust: TrustConfig,
    /// The file from which `asterctl apply` reads the password.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub password_file: Option<String>,
    /// The environment variable from which `asterctl apply` reads the password.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub password_env: Option<String>,
}

impl XapiConfig {
    /// Whether the stored access satisfies this configuration, apart from the password. It may have more
    /// fingerprints, since the cluster learns those of the pool's other hosts.
    pub fn is_satisfied_by(&self, access: &XapiAccess) -> bool {
        let is_trusted = match (&self.trust, &access.trust) {
            (TrustConfig::FirstUse, _) => true,
            (TrustConfig::Authority(wanted), XapiTrust::Authority(stored)) => wanted.trim() == stored.trim(),
            (TrustConfig::Fingerprints(wanted), XapiTrust::Fingerprints(stored)) => wanted.is_subset(stored),
            (TrustConfig::Authority(_) | TrustConfig::Fingerprints(_), _) => false,
        };
        is_trusted && self.addresses == access.addresses && self.user == access.user
    }
}

/// How the certificates of a pool's hosts are verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum TrustConfig {
    /// The CA certificate, as PEM.
    Authority(String),
    Fingerprints(BTreeSet<CertificateFingerprint>),
    /// Trust the certificates that a new pool presents. An existing pool keeps its trust.
    FirstUse,
}

/// A host. In an XCP-ng pool it has only `name` and `standing`; the pool reports the rest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostConfig {
    /// `pool/host`.
    #[serde(serialize_with = "write_host", deserialize_with = "parse_host")]
    #[schemars(with = "String", regex(pattern = format!("^{NAME_PATTERN}/{NAME_PATTERN}$")))]
    pub name: HostRef,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ovsdb: Option<OvsdbEndpoint>,
    /// Can't be changed. Default: `system`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub datapath: Option<Datapath>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, TransportConfig>")]
    pub transports: BTreeMap<TransportName, TransportConfig>,
    /// `enabled`, or `disabled` for a drained host. If omitted, the host keeps its standing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standing: Option<Standing>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TransportConfig {
    pub address: IpAddr,
    #[serde(default = "ethernet_mtu", deserialize_with = "scalars::required")]
    #[schemars(range(min = TRANSPORT_MTU.0))]
    pub mtu: u16,
    /// Where other hosts reach it, if it is behind 1:1 NAT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside: Option<IpAddr>,
}

with_options! {
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
    #[serde(deny_unknown_fields)]
    pub struct NetworkConfig {
        pub name: Name,
        /// One line of free text. XCP-ng pools show it.
        #[serde(default, skip_serializing_if = "is_default", deserialize_with = "scalars::text")]
        #[schemars(length(max = MAX_DESCRIPTION))]
        pub description: String,
        /// Can't be changed.
        #[serde(default)]
        pub encapsulation: Encapsulation,
        /// If omitted, a network keeps its MTU, and a new one gets the largest that fits, up to 1500.
        #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::optional")]
        #[schemars(range(min = MIN_MTU))]
        pub mtu: Option<u16>,
        /// Can't be changed. If omitted, the cluster allocates a VNI.
        #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::optional")]
        pub requested_vni: Option<Vni>,
        /// Defaults to `stars`. A mesh stores the options for stars, but does not use them.
        #[serde(default, skip_serializing_if = "is_default")]
        pub shape: ShapeConfig,
        #[serde(default)]
        pub resilience: Resilience,
        #[serde(default)]
        pub detection: Detection,
        ..keys,
        #[schemars(with = "BTreeMap<String, AttachmentConfig>")]
        pub pools: BTreeMap<Name, AttachmentConfig>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub preferred_pool: Option<Name>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub gateway: Option<Gateway>,
        /// If omitted, a network keeps its tunnels, and a new one gets the cluster's default if it can share.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub tunnels: Option<TunnelMode>,
        /// The addresses that DHCP gives to the VMs. If omitted, the network has no subnet.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub subnet: Option<Subnet>,
        /// The declared interfaces of VMs, by name. If omitted, a network keeps them; `{}` removes all.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schemars(with = "Option<BTreeMap<String, InterfaceConfig>>")]
        pub interfaces: Option<BTreeMap<Name, InterfaceConfig>>,
        /// Replaces the firewall; `none` removes it. If omitted, a network keeps its firewall.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub firewall: Option<FirewallConfig>,
    }
}

/// The shapes that an operator can choose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum ShapeConfig {
    /// Traffic passes through elected centers: few tunnels, and hosts must reach only the centers.
    #[default]
    Stars,
    /// A tunnel between any two hosts: the fastest paths, but all hosts must reach each other.
    Mesh,
}

impl From<Shape> for ShapeConfig {
    fn from(shape: Shape) -> Self {
        match shape {
            Shape::Stars | Shape::OneStar => Self::Stars,
            Shape::Mesh => Self::Mesh,
        }
    }
}

impl From<ShapeConfig> for Shape {
    fn from(shape: ShapeConfig) -> Self {
        match shape {
            ShapeConfig::Stars => Self::Stars,
            ShapeConfig::Mesh => Self::Mesh,
        }
    }
}

/// How a pool takes part in a network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AttachmentConfig {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transport: Option<TransportName>,
    /// In an XCP-ng pool, instead of `transport`: the label of the network that carries the tunnels.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub xapi_network: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preferred_host: Option<Name>,
}

fn root() -> String {
    "root".into()
}

fn ethernet_mtu() -> u16 {
    ETHERNET_MTU
}

/// The stored form of an address is read unchecked, but this is an operator's input.
fn parse_addresses<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<XapiAddress>, D::Error> {
    let texts = Vec::<String>::deserialize(deserializer)?;
    texts.iter().map(|text| text.parse().map_err(D::Error::custom)).collect()
}

fn parse_host<'de, D: Deserializer<'de>>(deserializer: D) -> Result<HostRef, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
}

fn write_host<S: Serializer>(host: &HostRef, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(host)
}
