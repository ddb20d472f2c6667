//! Consensus: the replicated log, and the one way to change [`NetworkState`](asterism_model::NetworkState).
//!
//! Owns the log on disk, the snapshots, the traffic between replicas, and openraft in between. Everything
//! above talks to a [`Replica`]: it proposes [`Operation`](asterism_model::Operation)s, reads a [`View`], and
//! watches what was applied and who leads. openraft's type parameters stop at this crate's edge.
//!
//! Never decides anything about networks, never listens (the daemon adds [`Replica::service`] to its server),
//! and never answers after its disk failed: it stops, and [`Replica::failed`] says why.
//!
//! Reading order: [`Replica`] (the API), `types` (openraft's type configuration), `disk` (the storage
//! guarantees), `log` and `machine` (built on them), [`Participant`] (the peer protocol), `net` (its
//! messages), [`membership`] (the leader's changes of the members).

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod blocking;
mod config;
mod data_dir;
mod disk;
mod error;
mod failure;
mod history;
mod log;
mod machine;
pub mod membership;
mod meters;
mod net;
mod participant;
mod recovery;
mod rehearsal;
mod replica;
mod timing;
mod types;

pub use config::ReplicaConfig;
pub use data_dir::set_aside;
pub use error::{
    ConnectError, FatalError, InitError, MembershipError, ProposeError, ReadError, Remedy, StartError,
    TransferError,
};
pub use meters::{Meters, ProposalLabels};
pub use net::{Inspection, PeerConnector, PeerService, PlainPeers, Refused, TlsPeers};
pub use participant::{Participant, Transport};
pub use recovery::{Contents, RecoverError, Survivor};
pub use rehearsal::{occupant, rehearse};
pub use replica::{
    Applied, Leadership, MemberStatus, Peer, Proposed, RaftService, Replica, Role, Status, View, WINDOW_BYTES,
};
pub use timing::{Timeouts, Timing};

/// The pieces of a replica, for simulations and tests that put them together on other disks, networks and
/// clocks.
pub mod parts {
    pub use crate::{
        blocking::{Blocking, SyncQueue},
        config::openraft_config,
        data_dir::{DataDir, Identity},
        disk::{
            Batch, LogDisk, Slot, SnapshotDisk,
            files::SnapshotFiles,
            rocks::RocksLog,
            sim::{Fault, SimLog, SimSnapshots},
        },
        failure::Failure,
        history::Position,
        log::{LogStore, RecordError},
        machine::{SnapshotData, SnapshotError, Snapshots, StateMachine, read_snapshot},
        net::{
            Addresses, Appended, Clearance, Clock, Description, LocalNode, LossReport, Misdirected, Question,
            Sender,
        },
        proto::Envelope,
        timing::ANSWER,
        types::{
            Address, Answer, CommittedLeaderId, Entry, LeaderId, LogId, Membership, Payload, Proposal,
            Snapshot, SnapshotMeta, StoredMembership, TokioTypes, Types, Vote,
        },
    };
}

mod proto {
    #![allow(clippy::all, clippy::pedantic, missing_docs)]
    tonic::include_proto!("asterism.raft.v1");
}
