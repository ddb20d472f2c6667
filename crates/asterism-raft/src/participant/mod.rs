//! The protocol around openraft must be tested in virtual time, where neither tokio nor gRPC runs.
//!
//! A [`Participant`] therefore contains that protocol, and is generic over its [`Transport`] and runtime. A
//! [`Replica`](crate::Replica) and the protocol simulation run the same one. `answers` serves the peers,
//! `questions` asks them, `elections` times elections, and `changes` changes the members.

mod answers;
pub(crate) mod changes;
mod elections;
mod questions;
pub(crate) mod status;

use std::{
    fmt::Display,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use asterism_model::{NodeId, chain};
use openraft::AsyncRuntime;
use tokio::sync::{Mutex, watch};

use crate::{
    FatalError, Peer, Remedy,
    failure::Failure,
    machine::StateMachine,
    net::{Clearance, Description, LocalNode, Sender, peer_problems::PeerProblems},
    timing::{ElectionTimer, Timeouts},
    types::Types,
};

type TypesOf<T> = Types<<T as Transport>::Runtime>;
type Raft<T> = openraft::Raft<TypesOf<T>, StateMachine>;
pub(crate) type InstantOf<T> = <<T as Transport>::Runtime as AsyncRuntime>::Instant;

/// The calls between replicas that are not openraft's.
pub trait Transport: Send + Sync + 'static {
    type Runtime: AsyncRuntime;
    type Error: Display + Send;

    /// Asks a node about itself. Both judge and record each other.
    fn describe(
        &self,
        peer: &Peer,
        deadline: Duration,
    ) -> impl Future<Output = Result<Description, Self::Error>> + Send;

    /// Asks which process answers at a node's address. Neither judges the other.
    fn probe(
        &self,
        peer: &Peer,
        deadline: Duration,
    ) -> impl Future<Output = Result<(Sender, Description), Self::Error>> + Send;

    /// Whether a node answers on the connection for entries. This keeps it open for a new leader.
    fn ping(&self, peer: &Peer, deadline: Duration) -> impl Future<Output = bool> + Send;

    /// Resolves after one round trip to a node's machine, whether its process answers or not.
    fn reach_machine(&self, peer: &Peer) -> impl Future<Output = ()> + Send;

    /// Instructs a node that lost data to set its data directory aside. `loss` is why this node refuses the
    /// directory, if it does: the peers that the node asked at its start may not have known.
    fn renew(
        &self,
        peer: &Peer,
        loss: Option<&str>,
        deadline: Duration,
    ) -> impl Future<Output = Result<(), Self::Error>> + Send;
}

/// One start of a node, as a member of its cluster.
pub struct Participant<T: Transport> {
    pub raft: Raft<T>,
    pub local_node: Arc<LocalNode>,
    pub transport: Arc<T>,
    pub failure: Failure,
    /// Set on shutdown, so that the stop isn't mistaken for a failure.
    pub(crate) closing: Arc<AtomicBool>,
    is_election_allowed: AtomicBool,
    timer: std::sync::Mutex<ElectionTimer<InstantOf<T>>>,
    refusals: PeerProblems,
    renewal: watch::Sender<bool>,
    /// Held during a membership change, since openraft leaves a change incomplete if two run at once.
    changing_members: Mutex<()>,
}

impl<T: Transport> Participant<T> {
    /// The node takes no part until [`Self::ask_for_clearance`] has ended.
    pub fn new(raft: Raft<T>, local_node: Arc<LocalNode>, transport: Arc<T>, failure: Failure) -> Arc<Self> {
        raft.runtime_config().elect(false);
        Arc::new(Self {
            raft,
            local_node,
            transport,
            failure,
            closing: Arc::default(),
            is_election_allowed: AtomicBool::new(false),
            timer: ElectionTimer::new().into(),
            refusals: PeerProblems::default(),
            renewal: watch::Sender::new(false),
            changing_members: Mutex::default(),
        })
    }

    pub fn node(&self) -> NodeId {
        self.local_node.node()
    }

    pub fn timeouts(&self) -> &Timeouts {
        &self.local_node.timeouts
    }

    /// Becomes true when the cluster tells this node to restart with an empty data directory.
    pub fn renewal(&self) -> watch::Receiver<bool> {
        self.renewal.subscribe()
    }

    /// Whether this node stands for election, as far as its data directory permits. It votes in any case. Not
    /// stored over a restart.
    pub fn allow_election(&self, is_allowed: bool) {
        self.is_election_allowed.store(is_allowed, Ordering::SeqCst);
        self.follow_gate();
    }

    /// Tells openraft whether to stand, after the gate or the log may have changed.
    fn follow_gate(&self) {
        self.raft.runtime_config().elect(self.may_lead());
    }

    pub(crate) fn may_lead(&self) -> bool {
        let gate = &self.local_node.gate;
        self.is_election_allowed.load(Ordering::SeqCst)
            && gate.state() == Clearance::Granted
            && gate.is_complete()
            && !self.local_node.log.hangs()
    }

    /// # Errors
    /// The replica failed, or was shut down.
    pub(crate) fn check_running(&self) -> Result<(), FatalError> {
        match self.failure.get() {
            Some(fatal) => Err(fatal),
            None if self.closing.load(Ordering::SeqCst) => {
                Err(FatalError::new("the controller was shut down", Remedy::Restart))
            }
            None => Ok(()),
        }
    }

    /// Why openraft stopped; a disk failure takes precedence.
    pub(crate) fn stopped(&self, error: &dyn std::error::Error) -> FatalError {
        self.check_running().err().unwrap_or_else(|| {
            FatalError::new(format!("openraft stopped: {}", chain(error)), Remedy::Restart)
        })
    }
}
