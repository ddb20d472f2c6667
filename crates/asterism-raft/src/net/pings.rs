//! What the peers have told in their answers to the last ping.
//!
//! A replica whose disk hangs can't store a vote, so openraft keeps its old leader, which may be that replica
//! itself. It learns the new leader here.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_model::NodeId;

use super::{Description, LocalNode, Sender};

#[derive(Default)]
pub struct Pings(Mutex<Told>);

#[derive(Default)]
struct Told {
    hung: BTreeSet<NodeId>,
    /// With the time of its answer.
    leader: Option<(NodeId, Duration)>,
}

impl LocalNode {
    /// A peer that does not answer tells nothing about its disk.
    pub(super) fn record_ping(&self, peer: NodeId, answer: Option<(Description, Sender)>) {
        let mut told = self.told();
        if answer.as_ref().is_some_and(|(description, _)| description.disk_hangs) {
            told.hung.insert(peer);
        } else {
            told.hung.remove(&peer);
        }
        if !self.log.hangs() {
            told.leader = None;
        } else if answer.is_some_and(|(_, sender)| sender.leader == Some(peer)) {
            told.leader = Some((peer, self.timeouts.now()));
        }
    }

    /// Whether the disk of this node or of a peer hangs.
    pub(crate) fn disk_hangs(&self, node: NodeId) -> bool {
        if node == self.node() { self.log.hangs() } else { self.told().hung.contains(&node) }
    }

    /// The last peer that led a majority while this node's disk hung, and the age of its answer.
    pub(crate) fn told_leader(&self) -> Option<(NodeId, Duration)> {
        self.told().leader.map(|(node, at)| (node, self.timeouts.now().saturating_sub(at)))
    }

    fn told(&self) -> MutexGuard<'_, Told> {
        self.pings.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
