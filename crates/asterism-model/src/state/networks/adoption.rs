//! Networks that were adopted from Xen Orchestra's plugin, or are being released.
//!
//! Adoption keeps the pool's network, its bridge and its tunnels. This module defines the plugin's keys for
//! the OVSDB and XAPI crates.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        id::XapiUuid,
        name::{Name, TransportName},
    },
    state::networks::network::{Encapsulation, Shape, Vni, is_default},
};

/// The plugin's key in `network.other_config` of a pool's XAPI and in `Port.other_config` of a host's OVSDB:
/// the uuid of the private network, the same in all of its pools.
pub const PLUGIN_NETWORK_KEY: &str = "xo:sdn-controller:private-network-uuid";

/// The keys in `Port.other_config` with which the plugin marked its ports before it used
/// [`PLUGIN_NETWORK_KEY`].
pub const OLD_PLUGIN_PORT_KEYS: [&str; 4] = [
    "private_pool_wide",
    "cross_pool",
    "xo:sdn-controller:private-pool-wide",
    "xo:sdn-controller:cross-pool",
];

/// The key in `external_ids` of an adopted Interface that holds the tunnel's Asterism name.
pub const TUNNEL_KEY: &str = "asterism-tunnel";

/// Marks a network as adopted from Xen Orchestra's plugin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adoption {
    /// The plugin's uuid of the private network.
    pub plugin: XapiUuid,
    /// Whether the network is being handed back to the plugin. The network is removed from the state once
    /// none of Asterism's keys is left on it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_releasing: bool,
}

/// The XAPI network object that carries an adopted or imported network in one pool.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AdoptedNetwork {
    /// `network.uuid` in the pool's XAPI.
    pub uuid: XapiUuid,
    /// `network.bridge`: the pool chooses this name, and all of its hosts use it.
    pub bridge: String,
}

/// A network to adopt, as the leader found it in the pools.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptionSpec {
    pub name: Name,
    pub plugin: XapiUuid,
    pub encapsulation: Encapsulation,
    pub mtu: u16,
    pub vni: Vni,
    #[serde(default, skip_serializing_if = "is_default")]
    pub shape: Shape,
    /// The network's pools, by name. Never empty.
    pub pools: BTreeMap<Name, AdoptedPoolSpec>,
    /// The pool that the plugin made the pool-center; one of `pools`.
    pub pool_center: Name,
}

/// One pool's part of a network to adopt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptedPoolSpec {
    pub network: AdoptedNetwork,
    pub transport: TransportName,
    /// The star-center of the pool.
    pub center: Name,
}
