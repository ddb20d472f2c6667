//! The rows of [gateways](crate::gateway) on [shared tunnels](crate::trunk) (ADR 61).
//!
//! A trunk has one uplink, and so one patch for all its members. That patch ends in the trunk's *gateway
//! bridge*. There, each member has a *branch*: a patch with the member's tag, whose peer is its VLAN port.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::{
    base::{
        id::{NetworkId, RowUuid},
        short_ids::{base36, from_base36},
    },
    state::{networks::trunk::is_trunk, pools::pool::Datapath},
    switch::{
        diff::{Beacon, PortRemoval},
        gateway_rows::{VlanPlace, VlanPort},
        observed::ObservedHost,
    },
};

const BRIDGE_PREFIX: &str = "asg";

/// `asg` and the trunk's id in base 36.
pub fn gateway_bridge_name(trunk: NetworkId) -> String {
    BRIDGE_PREFIX.chars().chain(base36(trunk.0)).collect()
}

/// The inverse of [`gateway_bridge_name`].
pub fn trunk_of_gateway_bridge(name: &str) -> Option<NetworkId> {
    from_base36(name.strip_prefix(BRIDGE_PREFIX)?).map(NetworkId).filter(|id| is_trunk(*id))
}

/// Identifies the branch from a trunk's gateway bridge to the VLAN of one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BranchId {
    pub trunk: NetworkId,
    pub member: NetworkId,
}

impl BranchId {
    /// The names of the branch's patch and of its VLAN port. Both change with the trunk, like the names of a
    /// link.
    pub fn names(self) -> [CompactString; 2] {
        ["ag", "av"].map(|prefix| {
            prefix.chars().chain(base36(self.member.0)).chain(['-']).chain(base36(self.trunk.0)).collect()
        })
    }

    /// The inverse of [`Self::names`].
    pub fn named(name: &str) -> Option<Self> {
        let (member, trunk) = name.strip_prefix("ag").or(name.strip_prefix("av"))?.split_once('-')?;
        Some(Self { trunk: NetworkId(from_base36(trunk)?), member: NetworkId(from_base36(member)?) })
    }
}

/// What a host has of the gateways of one trunk.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TrunkGateways {
    pub bridge: Option<GatewayBridge>,
    /// The branch of each member network.
    pub branches: BTreeMap<NetworkId, Branch>,
}

/// Schema: `Bridge`, with the peer of the trunk's patch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayBridge {
    pub row: RowUuid,
    pub datapath_type: String,
    /// Whether the bridge passes all frames between the trunk and correct branches.
    pub is_correct: bool,
    pub foreign_ports: usize,
}

/// The ports on a host that have the names of a branch.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Branch {
    /// The branch's ports, whether they are correct or not.
    pub ends: Vec<PortRemoval>,
    /// The interface in the gateway bridge, if its port is correct.
    pub patch: Option<RowUuid>,
    /// The port in the site's bridge, if it is correct.
    pub vlan_port: Option<VlanPort>,
    /// See [`crate::ObservedPort::has_beacon`].
    pub has_beacon: bool,
    /// Whether `Bridge.flood_vlans` has the member's tag. A toolstack restart clears that column.
    pub is_flooded: bool,
}

/// A change of a trunk's gateway bridge, or of one of its branches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GatewayBridgeChange {
    /// Adds the bridge. This change comes before those that add its branches.
    AddBridge {
        trunk: NetworkId,
        datapath: Datapath,
    },
    RemoveBridge {
        trunk: NetworkId,
        row: RowUuid,
    },
    AddBranch(BranchId, VlanPlace),
    /// Ends the learning of addresses for an existing branch.
    Flood(BranchId),
    Beacon(BranchId, Beacon),
}

impl ObservedHost {
    /// The branches of a trunk, each with its member network.
    pub fn branches(&self, trunk: NetworkId) -> impl Iterator<Item = (NetworkId, &Branch)> {
        let branches = self.trunk_gateways.get(&trunk).into_iter().flat_map(|shown| &shown.branches);
        branches.map(|(member, branch)| (*member, branch))
    }

    /// The VLAN ports that the patch of `owner` leads to, by network. `owner` is a trunk, or a network with
    /// its own tunnels.
    pub fn vlan_ports_of(&self, owner: NetworkId) -> impl Iterator<Item = (NetworkId, &VlanPort)> {
        let connected = self.branches(owner).filter(|(_, branch)| branch.patch.is_some());
        let shared = connected.filter_map(|(member, branch)| Some((member, branch.vlan_port.as_ref()?)));
        self.vlan_ports.get(&owner).map(|port| (owner, port)).into_iter().chain(shared)
    }

    /// The VLAN port of one network that uses the tunnels of `owner`.
    pub fn vlan_port(&self, owner: NetworkId, network: NetworkId) -> Option<&VlanPort> {
        self.vlan_ports_of(owner).find_map(|(id, port)| (id == network).then_some(port))
    }
}
