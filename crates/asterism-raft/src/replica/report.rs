//! The status types of a replica.

use std::{fmt, sync::Arc, time::Duration};

use asterism_model::{NetworkState, NodeId, Reply, problem::hung_disks};

/// A replica and its address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    pub node: NodeId,
    /// `host:port`
    pub address: String,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "controller {} at {}", self.node, self.address)
    }
}

/// The state at an index of the log; a value that doesn't change under the reader.
#[derive(Debug, Clone)]
pub struct View {
    /// The index of the last applied entry; 0 before the first.
    pub index: u64,
    pub state: Arc<NetworkState>,
}

/// Signals that an entry was applied. [`Replica::read_stale`](crate::Replica::read_stale) returns the new
/// state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Applied {
    pub index: u64,
}

/// Who leads, as far as this node knows.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Leadership {
    pub leader: Option<Peer>,
    /// This node leads, as far as it knows: never enough to write to a host (claim an epoch first).
    pub is_leader: bool,
    pub term: u64,
}

/// A proposal that was committed and applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposed {
    pub index: u64,
    pub reply: Reply,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Leader,
    Follower,
    Candidate,
    /// Receives the log and doesn't vote; also a node before its first boot.
    Learner,
    Stopped,
}

/// The status of this node and, while it leads, of its peers. A log index is absent if there is no such entry
/// yet.
#[derive(Debug, Clone)]
pub struct Status {
    pub node: NodeId,
    pub role: Role,
    pub term: u64,
    pub leader: Option<Peer>,
    pub last_log: Option<u64>,
    pub committed: Option<u64>,
    pub applied: Option<u64>,
    pub snapshot: Option<u64>,
    /// The index of the last purged entry.
    pub purged: Option<u64>,
    /// Empty before the first boot.
    pub members: Vec<MemberStatus>,
    /// On the leader: the age of the last heartbeat that a majority answered.
    pub last_quorum_ack: Option<Duration>,
    /// The age of the last message from a leader; on the leader, of the last answer from a majority
    /// that can store.
    pub last_contact: Option<Duration>,
}

impl Status {
    pub fn member(&self, node: NodeId) -> Option<&MemberStatus> {
        self.members.iter().find(|member| member.peer.node == node)
    }

    /// Names the voters whose disks hang, if there are any.
    pub fn hung_disks(&self) -> Option<String> {
        hung_disks(self.members.iter().filter(|it| it.voter && it.disk_hangs).map(|it| it.peer.node.0))
    }

    pub(crate) fn has_working_majority(&self) -> bool {
        let voters = self.members.iter().filter(|member| member.voter);
        voters.clone().filter(|member| member.is_working).count() > voters.count() / 2
    }
}

#[derive(Debug, Clone)]
pub struct MemberStatus {
    pub peer: Peer,
    /// Or a learner.
    pub voter: bool,
    /// On the leader: up to which entry the member's log is known to be equal.
    pub matched: Option<u64>,
    /// On the leader: how many entries it is behind.
    pub lag: Option<u64>,
    /// On the leader: the age of the last message that it answered.
    pub last_heard: Option<Duration>,
    /// Of another member: by its answer to the last ping.
    pub disk_hangs: bool,
    /// It can store, and has not been silent to this leader for longer than an election takes.
    pub is_working: bool,
}
