//! How replicas talk: openraft's messages in envelopes over gRPC.
//!
//! Every envelope names the cluster, both nodes and the sender's data directory, and each side checks them;
//! the certificate proves the sender. Every call has a deadline. Heartbeats and votes, log entries, and
//! snapshots have connections of their own, so that a large one never holds up a small one.

mod addresses;
mod clearance;
mod client;
mod connector;
mod description;
mod known_peers;
mod link;
mod local_node;
mod majority;
mod merging;
pub mod past;
pub mod peer_problems;
mod pings;
mod rounds;
mod service;
mod succession;
mod wire;

use std::time::Duration;

pub use addresses::Addresses;
pub use clearance::Clearance;
pub use client::Network;
pub use connector::{PeerConnector, PlainPeers, TlsPeers};
pub use description::{Description, Inspection, Question};
pub use known_peers::{Clock, KnownPeers, Refused};
pub use link::{CallError, CallErrorKind, Class, Links, Method};
pub use local_node::{LocalNode, LossReport, Misdirected, Sender};
pub use rounds::ReadRounds;
use serde::{Deserialize, Serialize};
pub use service::{PeerService, describe};
pub use succession::Succession;
pub use wire::Appended;

use crate::types::{LogId, SnapshotMeta, Vote};

/// The largest message: a batch of entries (2 MiB), and one entry more, in its form between replicas.
pub const MAX_MESSAGE_BYTES: usize = 16 << 20;

/// A snapshot travels in pieces of that size.
const SNAPSHOT_CHUNK_BYTES: usize = 256 << 10;

/// Far above what a state of thousands of networks and hosts takes; a longer one is refused before it fills
/// memory.
const MAX_SNAPSHOT_BYTES: u64 = 1 << 30;

/// How long a replica waits for the next piece of a snapshot.
const SNAPSHOT_IDLE: Duration = Duration::from_secs(5);

/// From this round trip on, a message should not wait for the answer to a less urgent one.
const DISTANT: Duration = Duration::from_millis(20);

/// What precedes the pieces of a snapshot.
#[derive(Debug, Serialize, Deserialize)]
struct SnapshotHead {
    vote: Vote,
    meta: SnapshotMeta,
    /// In bytes.
    length: u64,
}

/// A leader's answer to a follower that wants to read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadIndex {
    /// A read that has applied up to this entry sees everything that was acknowledged before it was asked
    /// for.
    Applied(LogId),
    NotLeader,
    NoQuorum,
}
