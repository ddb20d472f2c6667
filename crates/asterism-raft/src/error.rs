//! Errors, grouped by how the caller handles them.

use std::{io, path::PathBuf, time::Duration};

use asterism_model::{Name, NodeId, Refusal};

use crate::Peer;

/// Why a replica doesn't start. Nothing on disk was changed, unless it is a first start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// `key` is the field of [`ReplicaConfig`](crate::ReplicaConfig).
    #[error("{key}: {problem}; expected {expected}")]
    Config { key: &'static str, problem: String, expected: String },
    #[error("can't open {}", path.display())]
    DataDir {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("{} is in use by another process", path.display())]
    InUse { path: PathBuf },
    #[error(
        "{} holds the data of controller {found_node} of cluster `{found_cluster}`, and this is controller {node} of cluster \
         `{cluster}`; point data_dir to this controller's own directory",
        path.display()
    )]
    Foreign { path: PathBuf, found_node: NodeId, found_cluster: Name, node: NodeId, cluster: Name },
    /// What was promised to the other replicas may be gone: this node must not vote again under its id.
    #[error(
        "{} is damaged: {what}. Nothing was changed. Keep the directory, remove this controller from the cluster and add it \
        again under a new node id with an empty directory; the other controllers have its data",
        path.display()
    )]
    Damaged { path: PathBuf, what: String },
    #[error("{} was written by a newer version: {what}; run that version", path.display())]
    Newer { path: PathBuf, what: String },
    #[error(transparent)]
    Fatal(#[from] FatalError),
}

/// The replica has stopped itself. The process must exit with this message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{sentence}")]
pub struct FatalError {
    sentence: String,
    pub remedy: Remedy,
}

/// The remedy for a replica that has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// An operator must intervene: the disk failed or is full, or this version is too old for the cluster.
    Operator,
    /// A restart: the cause is a bug, and the data on disk is intact.
    Restart,
}

impl FatalError {
    pub(crate) fn new(sentence: impl Into<String>, remedy: Remedy) -> Self {
        Self { sentence: sentence.into(), remedy }
    }
}

/// Why a first boot didn't happen. May be tried again, on any member, with the same members.
#[derive(Debug, thiserror::Error)]
pub enum InitError {
    #[error("{problem}; expected {expected}")]
    Members { problem: String, expected: String },
    /// Every member has to answer before the first boot, so that a wrong address or certificate shows at
    /// once.
    #[error("controller {} at {} can't take part: {problem}", member.node, member.address)]
    Member { member: Peer, problem: String },
    #[error(
        "controller {node} is already a member of a running cluster, of {}; `asterctl controller add` adds more controllers to it",
        list(members)
    )]
    AlreadyInitialised { node: NodeId, members: Vec<Peer> },
    #[error("the cluster was not created within {} ms", deadline.as_millis())]
    Deadline { deadline: Duration },
    #[error(transparent)]
    Stopped(#[from] FatalError),
}

/// Why a proposal failed.
#[derive(Debug, thiserror::Error)]
pub enum ProposeError {
    /// Not proposed; ask the leader, or again when there is one.
    #[error("this controller doesn't lead; {}", leader_is(leader.as_ref()))]
    NotLeader { leader: Option<Peer> },
    /// Not proposed: this node leads but didn't hear from a majority for a while.
    #[error("no quorum: the leader can't reach a majority of the controllers")]
    NoQuorum,
    /// Not proposed.
    #[error("the command is too large: {size} bytes; expected {max} at most")]
    TooLarge { size: usize, max: usize },
    /// Not proposed: a replica of an older version could not read it.
    #[error(transparent)]
    Closed(Refusal),
    /// Not proposed.
    #[error("too many changes are in progress; try again later")]
    Busy,
    /// The outcome is unknown, and the command may still be applied. Check, or retry with the same request
    /// id.
    #[error("outcome unknown: {reason}")]
    Unknown { reason: String },
    #[error(transparent)]
    Stopped(#[from] FatalError),
}

/// Why a linearizable read wasn't answered.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// No leader could be asked; `leader` is who it seems to be.
    #[error("this controller doesn't lead and couldn't ask the leader ({reason}); {}", leader_is(leader.as_ref()))]
    NotLeader { leader: Option<Peer>, reason: String },
    #[error("no quorum: the leader can't reach a majority of the controllers")]
    NoQuorum,
    #[error("the read wasn't answered within {} ms: {waited_for}", deadline.as_millis())]
    Deadline { deadline: Duration, waited_for: String },
    #[error(transparent)]
    Stopped(#[from] FatalError),
}

/// Why a leadership transfer failed.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    #[error("this controller doesn't lead; {}", leader_is(leader.as_ref()))]
    NotLeader { leader: Option<Peer> },
    #[error("controller {node} can't lead: {problem}; expected {expected}")]
    Target { node: NodeId, problem: String, expected: String },
    #[error("no other voter is caught up and answering")]
    NoTarget,
    /// Another election follows by itself.
    #[error("controller {to} didn't take over within {} ms", deadline.as_millis())]
    NotTaken { to: NodeId, deadline: Duration },
    #[error("controller {to} didn't take over; the leader is {leader} now")]
    TakenByAnother { to: NodeId, leader: Peer },
    #[error(transparent)]
    Stopped(#[from] FatalError),
}

impl TransferError {
    /// The refusal of a target whose disk hangs.
    pub fn disk_hangs(node: NodeId) -> Self {
        Self::Target {
            node,
            problem: "its disk hangs".to_owned(),
            expected: "a voter that can store".to_owned(),
        }
    }
}

/// Why a membership change failed.
#[derive(Debug, thiserror::Error)]
pub enum MembershipError {
    #[error("this controller doesn't lead; {}", leader_is(leader.as_ref()))]
    NotLeader { leader: Option<Peer> },
    #[error("controller {node}: {problem}; expected {expected}")]
    Refused { node: NodeId, problem: String, expected: String },
    #[error("outcome unknown: {reason}")]
    Unknown { reason: String },
    #[error(transparent)]
    Stopped(#[from] FatalError),
}

/// Why no connection to a peer could be set up at all.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("address `{address}` of controller {node} can't be used; expected host:port")]
    Address {
        node: NodeId,
        address: String,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    #[error("{what} can't be used")]
    Tls {
        what: &'static str,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

fn leader_is(leader: Option<&Peer>) -> String {
    leader.map_or_else(|| "no leader is known".to_owned(), |peer| format!("the leader is {peer}"))
}

fn list(peers: &[Peer]) -> String {
    peers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
