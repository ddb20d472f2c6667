//! The gateway from a private network to a VLAN: what an operator asks for, and its rows on a host.
//!
//! A gateway host has a pair of patch interfaces. The *patch* is a member of the network's uplink port. Its
//! peer is the *VLAN port*, an access port of a bridge that is not ours.

use std::{collections::BTreeSet, fmt, ops::RangeInclusive};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    CompactString, Datapath, Name, NetworkId, NetworkState, PoolId, PrivateNetwork, RowUuid, TransportName,
    config::scalars, network::is_default, target::base36,
};

/// IEEE 802.1Q reserves 0 and 4095.
pub const TAGS: RangeInclusive<u16> = 1..=4094;

/// Joins a network to a VLAN. The network is then no longer isolated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Gateway {
    /// The pool of the network whose hosts have the VLAN.
    pub pool: Name,
    /// The bridge with the NIC, or the VLAN's own bridge. In an XCP-ng pool, also a network's label or uuid.
    #[serde(alias = "xapi_network")]
    pub bridge: String,
    /// If omitted: the tag of a VLAN's own bridge, or else untagged frames.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "scalars::optional")]
    #[schemars(range(min = *TAGS.start(), max = *TAGS.end()))]
    pub vlan: Option<u16>,
    /// Required for an encrypted network, whose frames cross the VLAN in clear.
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "scalars::required")]
    pub allow_unencrypted: bool,
}

impl Gateway {
    pub fn has_same_place(&self, other: &Self) -> bool {
        (&self.pool, &self.bridge, self.vlan) == (&other.pool, &other.bridge, other.vlan)
    }
}

impl fmt::Display for Gateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.vlan {
            Some(tag) => write!(f, "VLAN {tag} on {} in pool {}", self.bridge, self.pool),
            None => write!(f, "{} in pool {}", self.bridge, self.pool),
        }
    }
}

impl NetworkState {
    /// A network's gateway, and the id of its pool.
    pub fn gateway_of<'a>(&self, network: &'a PrivateNetwork) -> Option<(PoolId, &'a Gateway)> {
        let gateway = network.gateway.as_ref()?;
        Some((self.pool_named(&gateway.pool)?.id, gateway))
    }
}

/// What is needed to find a gateway's VLAN on one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TargetVlan {
    pub network: NetworkId,
    pub bridge: String,
    pub tag: Option<u16>,
    pub datapath: Datapath,
    /// The bridges on which the host has an address, if its pool reports them.
    pub addressed: Option<BTreeSet<TransportName>>,
}

/// Schema: `Bridge`, one that carries no private network.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SiteBridge {
    pub name: String,
    /// `Bridge.datapath_type`.
    pub datapath_type: String,
    /// Whether it forwards BPDUs, or runs spanning tree.
    pub accepts_bpdus: bool,
    pub nics: Vec<SiteInterface>,
    /// Its internal interfaces. XCP-ng's bridge for a VLAN is listed here too: Open vSwitch stores such a
    /// "fake bridge" as a tagged internal port of its parent.
    pub internals: Vec<SiteInterface>,
}

/// Schema: `Interface` and its `Port`, in a [`SiteBridge`].
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SiteInterface {
    pub name: String,
    /// `Port.tag`; 0 without one.
    pub tag: u16,
    /// The VLANs that it carries; empty for all.
    pub vlans: BTreeSet<u16>,
    /// `None` until the switch has reported it.
    pub is_up: Option<bool>,
    pub mtu: Option<u16>,
}

/// A correct VLAN port. Any other port of ours in a foreign bridge is removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VlanPort {
    pub port: RowUuid,
    pub place: VlanPlace,
}

/// A VLAN in one host's switch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VlanPlace {
    pub bridge: RowUuid,
    pub bridge_name: String,
    /// 0 for untagged frames.
    pub tag: u16,
}

pub fn patch_name(network: NetworkId) -> CompactString {
    "ag".chars().chain(base36(network.0)).collect()
}

pub fn vlan_port_name(network: NetworkId) -> CompactString {
    "av".chars().chain(base36(network.0)).collect()
}

/// See [`crate::ObservedPort::announcer`].
pub fn announcer_name(network: NetworkId) -> CompactString {
    "an".chars().chain(base36(network.0)).collect()
}
