//! Types for the output of `asterctl -o json` and for the fence on a host.
//!
//! Pure. Only the fields that the laboratory reads are declared.

use std::collections::BTreeMap;

use serde::Deserialize;

/// `asterctl controller status -o json`.
#[derive(Clone, Debug, Deserialize)]
pub struct ClusterStatus {
    pub replicas: Vec<ControllerStatus>,
}

/// A controller as the answering controller sees it.
#[derive(Clone, Debug, Deserialize)]
pub struct ControllerStatus {
    pub node: u64,
    /// `None` while the controller is unreachable.
    pub status: Option<ControllerProgress>,
}

/// Role and progress of a controller.
#[derive(Clone, Debug, Deserialize)]
pub struct ControllerProgress {
    pub role: String,
    pub term: u64,
    pub leader: Option<u8>,
    pub applied_index: u64,
    /// Counts state changes.
    pub revision: u64,
    pub digest: String,
    pub epoch: u64,
}

/// `asterctl host show -o json`.
#[derive(Deserialize)]
pub(crate) struct HostAnswer {
    pub(crate) status: Option<HostStatus>,
}

/// A host as the leader sees it.
#[derive(Clone, Debug, Deserialize)]
pub struct HostStatus {
    pub session: String,
    /// The host's reconciliation phase: `settled`, `writing` ...
    pub phase: String,
    pub target: String,
    pub ovs_version: String,
}

/// `asterctl network show -o json`.
#[derive(Clone, Debug, Deserialize)]
pub struct NetworkStatus {
    pub id: u32,
    pub name: String,
    pub vni: Option<u32>,
    pub mtu: u16,
    pub root: Option<String>,
}

/// `asterctl pool vif-map VM --to POOL -o json`.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct VifMap {
    /// Maps the UUID of each interface to the UUID of its network in the destination pool.
    pub(crate) map: BTreeMap<String, String>,
}

/// `asterctl topology NETWORK -o json`.
#[derive(Clone, Debug, Deserialize)]
pub struct TopologyStatus {
    pub(crate) network: String,
    pub(crate) resilience: String,
    pub(crate) shape: Option<String>,
    pub(crate) conversion: Option<Conversion>,
    pub root: Option<String>,
    /// The pool that becomes pool-center.
    pub(crate) next_pool: Option<serde_json::Value>,
    pub stars: Vec<StarStatus>,
    pub links: Vec<LinkStatus>,
}

/// The star of one pool.
#[derive(Clone, Debug, Deserialize)]
pub struct StarStatus {
    pub pool: String,
    pub center: Option<Holder>,
    /// `pool/host`.
    pub standby: Option<String>,
    /// The host that becomes star-center.
    pub(crate) next: Option<serde_json::Value>,
    /// The previous star-center, while it still carries frames.
    pub(crate) drain: Option<serde_json::Value>,
    pub(crate) members: Vec<Member>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Member {
    pub(crate) host: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Conversion {
    pub(crate) stage: String,
}

impl TopologyStatus {
    /// Whether a planned move is in progress.
    pub fn is_moving(&self) -> bool {
        self.next_pool.is_some() || self.stars.iter().any(|star| star.next.is_some() || star.drain.is_some())
    }
}

/// The holder of a role.
#[derive(Clone, Debug, Deserialize)]
pub struct Holder {
    pub holder: String,
}

/// A tunnel.
#[derive(Clone, Debug, Deserialize)]
pub struct LinkStatus {
    pub from: String,
    pub to: String,
    pub state: String,
}

/// A line of `asterctl events -o json`.
#[derive(Deserialize)]
pub(crate) struct Event {
    pub(crate) event: String,
    pub(crate) text: String,
}

/// The texts of the events that trouble between pools must not cause, oldest first.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Reactions {
    /// A star-center was elected.
    pub centers: Vec<String>,
    /// The BFD of a whole host got another speed.
    pub bfd: Vec<String>,
}

/// Identifies the last leader that wrote to a host: `<cluster>:<epoch>:<revision>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fence {
    pub cluster: String,
    pub epoch: u64,
    pub revision: u64,
}

impl Fence {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(':');
        let (cluster, epoch, revision) = (parts.next()?, parts.next()?, parts.next()?);
        Some(Self { cluster: cluster.into(), epoch: epoch.parse().ok()?, revision: revision.parse().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fence_is_read_and_garbage_is_not() {
        let fence = Fence { cluster: "c0ffee".into(), epoch: 3, revision: 41 };
        assert_eq!(Fence::parse("c0ffee:3:41"), Some(fence));
        assert_eq!(Fence::parse("c0ffee:3"), None);
        assert_eq!(Fence::parse("c0ffee:x:1"), None);
    }
}
