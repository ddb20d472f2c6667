//! The rows by which hosts prove a gateway's VLAN to each other (ADR 52).
//!
//! A probe is a pair of patch ports for one peer. The *site end* is an access port in the site's bridge. The
//! *session end* runs BFD, in a bridge that forwards nothing. All probes of a host share that bridge.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    base::{
        id::{ClusterId, HostId, NetworkId, RowUuid},
        short_ids::{base36, from_base36},
        text_map::TextMap,
    },
    state::networks::bfd_address::BfdAddress,
    switch::{
        diff::PortRemoval,
        gateway_rows::{TargetVlan, VlanPlace},
        observed::BfdState,
    },
};

/// The name of the bridge with the session ends of all probes.
pub const PROBE_BRIDGE: &str = "asterism-probe";

/// Identifies a probe on one host: the gateway's network, and the host at the other end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProbeId {
    pub network: NetworkId,
    pub peer: HostId,
}

impl ProbeId {
    /// The port names of the site end and of the session end.
    pub fn names(self) -> [CompactString; 2] {
        ["ap", "ab"].map(|prefix| {
            prefix.chars().chain(base36(self.network.0)).chain(['-']).chain(base36(self.peer.0)).collect()
        })
    }

    /// The inverse of [`Self::names`].
    pub fn named(name: &str) -> Option<Self> {
        let (network, peer) = name.strip_prefix("ap").or(name.strip_prefix("ab"))?.split_once('-')?;
        Some(Self { network: NetworkId(from_base36(network)?), peer: HostId(from_base36(peer)?) })
    }
}

/// The probes that one host should have for one gateway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TargetProbes {
    pub vlan: TargetVlan,
    pub cluster: ClusterId,
    pub peers: Vec<HostId>,
    pub interval_ms: u32,
}

impl TargetProbes {
    /// `Interface.bfd` of a session end. Each end has its own MAC address. It depends on the VLAN, so that a
    /// session that is up says nothing about another one.
    pub fn session(&self, host: HostId, peer: HostId, tag: u16) -> TextMap {
        let [own, far] = [[host, peer], [peer, host]].map(|[near, far]| {
            let (network, bridge) = (self.vlan.network, &self.vlan.gateway.bridge);
            let text = format!("{} {} {} {} {tag} {bridge}", self.cluster.0, network.0, near.0, far.0);
            BfdAddress::of_hash(&Sha256::digest(text).into()).to_string()
        });
        let interval = self.interval_ms.to_string();
        TextMap::from_iter([
            ("bfd_local_dst_mac", far.as_str()),
            ("bfd_local_src_mac", own.as_str()),
            ("bfd_remote_dst_mac", own.as_str()),
            ("enable", "true"),
            ("min_rx", interval.as_str()),
            ("min_tx", interval.as_str()),
        ])
    }
}

/// What a host has of one probe: at least one end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedProbe {
    pub id: ProbeId,
    /// The site end and the session end, correct or not.
    pub ends: [Option<PortRemoval>; 2],
    /// The VLAN that the site end is in, if that port is correct.
    pub place: Option<VlanPlace>,
    /// `Interface.bfd`, if the session end is otherwise correct.
    pub session: Option<TextMap>,
    pub state: BfdState,
}

impl ObservedProbe {
    pub fn new(id: ProbeId) -> Self {
        Self { id, ends: [None, None], place: None, session: None, state: BfdState::Unreported }
    }

    /// Whether both probes have the same rows, whatever their BFD states.
    pub fn has_rows_of(&self, other: &Self) -> bool {
        (&self.ends, &self.place, &self.session) == (&other.ends, &other.place, &other.session)
    }
}

/// Schema: `Bridge`, our [`PROBE_BRIDGE`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeBridge {
    pub row: RowUuid,
    pub datapath_type: String,
    /// Whether `fail_mode` is `secure`.
    pub is_secure: bool,
    pub is_empty: bool,
}

/// A change of the [`PROBE_BRIDGE`], or a new end of a probe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProbeChange {
    /// Adds the bridge. This change comes before those that add ends.
    AddBridge {
        datapath_type: String,
    },
    RepairBridge {
        row: RowUuid,
        datapath_type: String,
    },
    RemoveBridge(RowUuid),
    AddSiteEnd(ProbeId, VlanPlace),
    AddSessionEnd(ProbeId, TextMap),
}
