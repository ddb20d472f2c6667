//! Shared tunnels (ADR 50).
//!
//! A *trunk* is a hidden network that has the topology and the tunnels. Its *members* are VLANs in it. On
//! each host, a *link* joins a member's bridge to the trunk's: a pair of patch ports, of which the trunk's
//! end adds the tag. An *owner* of tunnels is a trunk, or a network with its own tunnels.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    base::{id::NetworkId, short_ids::MAX_ID},
    state::{
        NetworkState,
        networks::{gateway::TAGS, network::PrivateNetwork, topology::Topology},
    },
};

/// The bytes that a member's VLAN tag adds to each frame.
pub const TAG_OVERHEAD: u16 = 4;
/// How many MAC addresses a trunk's bridge can learn. All members share this one table, so it is larger than
/// the 8,192 entries of other bridges.
pub const MAC_TABLE_SIZE: u32 = 65_536;
/// The lowest id of a trunk: `z0000` in base 36. The ids of networks are below it. VNIs follow ids, so the
/// VNIs of trunks differ from those of networks too.
pub(crate) const FIRST_TRUNK_ID: u32 = 35 * 36_u32.pow(4);

/// Whether a network has tunnels of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum TunnelMode {
    /// The network has its own tunnels and centers.
    #[default]
    Own,
    /// Networks with equal pools and settings share tunnels, and fail over together. Costs 4 bytes of MTU.
    Shared,
}

/// Marks an event of a trunk. The event names the oldest member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedEvent {
    pub trunk: NetworkId,
    /// The number of further members.
    pub others: u32,
}

/// Whether the id is in the range of trunks. The trunk need not exist.
pub fn is_trunk(id: NetworkId) -> bool {
    (FIRST_TRUNK_ID..=MAX_ID).contains(&id.0)
}

/// A network's VLAN tag in any trunk. All members of a trunk, also former ones, are in one block of 4,094
/// ids. Ids are never reused, so a tag of a trunk never stands for another network.
pub fn tag_of(network: NetworkId) -> u16 {
    let offset = network.0.saturating_sub(1) % u32::from(*TAGS.end());
    TAGS.start() + u16::try_from(offset).unwrap_or_default()
}

/// The number of the block of 4,094 ids that contains a network's id. Only networks of one block can share a
/// trunk; see [`tag_of`].
pub(crate) fn block_of(network: NetworkId) -> u32 {
    network.0.saturating_sub(1) / u32::from(*TAGS.end())
}

impl NetworkState {
    /// All trunks. A trunk has the name of its oldest member, and the settings that all members have in
    /// common. A trunk's gateway names only the pool.
    pub fn trunks(&self) -> &BTreeMap<NetworkId, PrivateNetwork> {
        &self.trunks
    }

    /// All networks and trunks, ordered by id. Each has a bridge on its hosts.
    pub fn networks_and_trunks(&self) -> impl Iterator<Item = &PrivateNetwork> + Clone {
        self.networks.values().chain(self.trunks.values())
    }

    pub fn network_or_trunk(&self, id: NetworkId) -> Option<&PrivateNetwork> {
        if is_trunk(id) { self.trunks.get(&id) } else { self.networks.get(&id) }
    }

    /// The trunks, and the networks with their own tunnels, ordered by id. Only these have a topology.
    pub fn tunnel_owners(&self) -> impl Iterator<Item = &PrivateNetwork> + Clone {
        self.networks_and_trunks().filter(|network| network.trunk.is_none())
    }

    /// The id of the owner of a network's tunnels: the trunk for a member, and otherwise `id` itself.
    pub fn owner_id(&self, id: NetworkId) -> NetworkId {
        self.networks.get(&id).and_then(|network| network.trunk).unwrap_or(id)
    }

    /// The owner of a network's tunnels: its trunk, or else the network itself.
    pub fn tunnel_owner(&self, id: NetworkId) -> Option<&PrivateNetwork> {
        self.network_or_trunk(self.owner_id(id))
    }

    /// The topology of the tunnels that a network uses.
    pub fn topology(&self, id: NetworkId) -> Option<&Topology> {
        self.topologies.get(&self.owner_id(id))
    }

    /// The members of a trunk, oldest first. For the id of a network, only that network.
    pub fn members_of(&self, owner: NetworkId) -> impl Iterator<Item = &PrivateNetwork> + Clone {
        let ids = if is_trunk(owner) { NetworkId(0)..=owner } else { owner..=owner };
        let networks = self.networks.range(ids).map(|(_, network)| network);
        networks.filter(move |network| network.id == owner || network.trunk == Some(owner))
    }

    /// What operators call a network, or the members of a trunk. A deleted network is written by its id.
    pub fn network_label(&self, id: NetworkId) -> String {
        let mut members = self.members_of(id);
        match members.next() {
            Some(first) => and_others(first.name.as_str(), members.count()),
            None if is_trunk(id) => "former shared tunnels".into(),
            None => id.to_string(),
        }
    }
}

/// Names several networks by the first of them.
pub fn and_others(first: &str, others: usize) -> String {
    match others {
        0 => first.into(),
        1 => format!("{first} and 1 other network"),
        _ => format!("{first} and {others} other networks"),
    }
}
