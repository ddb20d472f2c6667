//! Whether this replica is part of a majority that works.
//!
//! openraft names its last leader for as long as no other is elected, so the messages are observed here.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_model::NodeId;

use super::Clock;
use crate::machine::StateMachine;

/// How long a message counts. Longer than a lease and two elections, so that a change of leaders is no
/// interruption.
fn recent(lease: Duration) -> Duration {
    lease.saturating_mul(3).max(Duration::from_secs(3))
}

pub struct Majority {
    node: NodeId,
    clock: Clock,
    machine: StateMachine,
    contacts: Mutex<Contacts>,
}

#[derive(Default)]
struct Contacts {
    followed: Option<(NodeId, Duration)>,
    followers: BTreeMap<NodeId, Duration>,
}

impl Majority {
    pub fn new(node: NodeId, clock: Clock, machine: StateMachine) -> Self {
        Self { node, clock, machine, contacts: Mutex::default() }
    }

    /// This node has accepted a message from a leader whose log contains all entries that were applied here.
    pub fn follows(&self, leader: NodeId) {
        *self.lock() = Contacts { followed: Some((leader, (self.clock)())), followers: BTreeMap::new() };
    }

    /// A node has accepted this one as its leader.
    pub fn is_followed_by(&self, node: NodeId) {
        let mut contacts = self.lock();
        contacts.followed = None;
        contacts.followers.insert(node, (self.clock)());
    }

    /// The leader that this node follows, or this node if a majority follows it.
    pub fn leader(&self, lease: Duration) -> Option<NodeId> {
        let (contacts, now) = (self.lock(), (self.clock)());
        let is_recent = |at: &Duration| now.saturating_sub(*at) < recent(lease);
        if let Some((leader, _)) = contacts.followed.filter(|(_, at)| is_recent(at)) {
            return Some(leader);
        }
        let agrees = |voter| voter == self.node || contacts.followers.get(&voter).is_some_and(is_recent);
        self.machine.has_majority(agrees).then_some(self.node)
    }

    fn lock(&self) -> MutexGuard<'_, Contacts> {
        self.contacts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
