//! The crate's main API: one replica of the cluster.
//!
//! [`Replica::start`] opens the data directory and starts openraft; a separate task monitors it. Each
//! operation has its own file: `propose`, `read`, `bootstrap`, `transfer`.

mod addresses;
mod batches;
mod bootstrap;
mod depositions;
mod propose;
mod read;
mod report;
mod transfer;
mod watch;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use asterism_model::{NodeId, chain};
use batches::Batches;
use depositions::Depositions;
use futures::future::BoxFuture;
pub use report::{Applied, Leadership, MemberStatus, Peer, Proposed, Role, Status, View};
use tokio::{
    sync::{Semaphore, watch as channel},
    task::JoinHandle,
    time::{Instant, timeout},
};

pub use crate::participant::status::metrics;
use crate::{
    FatalError, Remedy, ReplicaConfig, StartError, Timeouts,
    blocking::Blocking,
    data_dir::DataDir,
    failure::Failure,
    log::LogStore,
    machine::StateMachine,
    membership::RECENT,
    meters::Meters,
    net::{
        Addresses, Links, LocalNode, MAX_MESSAGE_BYTES, Network, PeerConnector, PeerService, ReadRounds,
        Refused, Succession,
    },
    participant::{
        Participant,
        status::{leader, role},
    },
    proto,
    types::TokioTypes,
};

/// openraft, with all its types.
pub type Raft = openraft::Raft<TokioTypes, StateMachine>;

/// The gRPC service between replicas, to be added to the daemon's server.
pub type RaftService = proto::raft_server::RaftServer<PeerService>;

/// How many bytes of a message may be in transit on one connection, for the daemon's server. On a slow line,
/// later messages wait that long, including heartbeats.
pub const WINDOW_BYTES: u32 = 256 << 10;

/// How many proposals may wait for their commit at once. With the largest command, what they take of memory
/// is bounded.
const MAX_PROPOSALS: usize = 1024;

/// How long a shutdown may take: openraft stops at once, and a sync takes milliseconds.
const SHUTDOWN: Duration = Duration::from_secs(5);

/// A handle on this node's replica; clones are the same replica.
#[derive(Clone)]
pub struct Replica {
    inner: Arc<Inner>,
}

struct Inner {
    config: ReplicaConfig,
    raft: Raft,
    reads: ReadRounds,
    machine: StateMachine,
    log: LogStore,
    meters: Meters,
    links: Arc<Links>,
    service: PeerService,
    participant: Arc<Participant<Links>>,
    leadership: channel::Receiver<Leadership>,
    depositions: Arc<Depositions>,
    proposals: Semaphore,
    batches: Batches,
    tasks: Vec<JoinHandle<()>>,
}

impl Replica {
    /// Opens the data directory and starts to take part. Peers are answered once [`Replica::service`] is
    /// served.
    ///
    /// # Errors
    /// The configuration or the data directory is refused; the sentence says why and what would be valid.
    pub fn start(
        config: ReplicaConfig,
        peers: Arc<dyn PeerConnector>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        // The code of an unboxed future, here all of openraft, is compiled again in each crate that awaits
        // it.
        Box::pin(Self::open(config, peers))
    }

    async fn open(config: ReplicaConfig, peers: Arc<dyn PeerConnector>) -> Result<Self, StartError> {
        let raft_config = config.validate()?;
        peers.verify_own(config.node).map_err(|problem| StartError::Config {
            key: "tls.cert",
            problem,
            expected: format!("the certificate of controller {}", config.node),
        })?;
        let failure = Failure::default();
        let data = open_data_dir(&config, failure.clone()).await?;
        let log = data.log;
        let machine = StateMachine::new(data.snapshots, Blocking::Threads, failure.clone());
        let unreadable = |source| StartError::DataDir { path: config.data_dir.clone(), source };
        let addresses = Addresses::new(config.advertise.clone(), config.peers.clone());
        let began = Instant::now();
        let clock = Arc::new(move || began.elapsed());
        let local_node =
            LocalNode::open(data.identity, addresses, &log, &machine, clock, config.timing).await;
        let local_node = local_node.map_err(unreadable)?;
        let local_node = Arc::new(local_node);
        let links = Arc::new(Links::new(local_node.clone(), peers));
        let network = Network { links: links.clone() };
        let raft = Raft::new(config.node.0, raft_config, network, log.clone(), machine.clone());
        let raft = raft.await.map_err(|error| start_failed(&failure, &error))?;
        let participant = Participant::new(raft.clone(), local_node, links.clone(), failure.clone());
        let reads = ReadRounds::new(participant.clone());
        let succession = Succession::new(participant.clone());
        let service = PeerService::new(participant.clone(), reads.clone(), succession.clone());
        let batches = Batches::start(raft.clone(), &failure, MAX_PROPOSALS);
        let depositions = Arc::<Depositions>::default();
        let (leadership, watcher) = watch::spawn(participant.clone(), depositions.clone());
        tracing::info!(node = %config.node, cluster = %config.cluster, dir = %config.data_dir.display(), "replica started");
        let tasks = vec![
            watcher,
            failure.spawn(log.clone().watch_disk()),
            failure.spawn(addresses::search(participant.clone())),
            failure.spawn(succession.watch()),
            failure.spawn(participant.clone().time_elections()),
            failure.spawn(participant.clone().measure_round_trips()),
        ];
        let inner = Inner {
            config,
            raft,
            reads,
            machine,
            meters: Meters::new(log.sync_meter()),
            log,
            links,
            service,
            participant,
            leadership,
            depositions,
            proposals: Semaphore::new(MAX_PROPOSALS),
            batches,
            tasks,
        };
        let replica = Self { inner: Arc::new(inner) };
        replica.participant().ask_for_clearance().await;
        Ok(replica)
    }

    /// What answers the other replicas, to be added to the daemon's server. Sizes of messages are set here;
    /// keepalive, windows ([`WINDOW_BYTES`]) and limits of connections are the server's, and `TCP_NODELAY` is
    /// its listener's: without it each small answer waits some 40 ms for an acknowledgement. (`tonic`'s
    /// `Server::tcp_nodelay` does nothing for a listener of one's own; `TcpIncoming::with_nodelay` does.)
    pub fn service(&self) -> RaftService {
        RaftService::new(self.inner.service.clone())
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    /// Changes the members, and asks them about themselves.
    pub fn participant(&self) -> &Arc<Participant<Links>> {
        &self.inner.participant
    }

    /// The measured round trips, and the timeouts that follow from them.
    pub fn timeouts(&self) -> &Timeouts {
        self.participant().timeouts()
    }

    pub fn status(&self) -> Status {
        self.participant().status()
    }

    /// Whether openraft's own task takes a question within `deadline`: it is alive, quorum or not. A task
    /// that waits for a hung disk is alive too, since a restart would only silence the replica.
    pub async fn is_alive(&self, deadline: Duration) -> bool {
        let asked = self.inner.raft.with_raft_state(|_| ());
        matches!(timeout(deadline, asked).await, Ok(Ok(()))) || self.disk_hangs()
    }

    /// Whether no sync of the log has succeeded for ten seconds. The replica takes no part until one does.
    pub fn disk_hangs(&self) -> bool {
        self.inner.log.hangs()
    }

    /// Why this node takes no part, if its data directory is refused.
    pub fn refusal(&self) -> Option<String> {
        self.participant().local_node.gate.refusal()
    }

    /// If this node was removed from its cluster: a member that has said so. A node in a working majority
    /// ignores that, since the other one then belongs to a second cluster that a recovery has made.
    pub fn removed_by(&self) -> Option<Peer> {
        let member = self.inner.links.removed_by.borrow().clone()?;
        self.participant().local_node.leader().is_none().then_some(member)
    }

    /// The members whose messages this node has refused lately, since their data directories lack something.
    pub fn refused_members(&self) -> BTreeMap<NodeId, Refused> {
        self.inner.links.known_peers().refused(RECENT)
    }

    /// Resolves when the cluster tells this node to restart with an empty directory: after [`Self::shutdown`]
    /// call [`crate::set_aside`], then start it again.
    pub async fn renewal(&self) {
        // The sender lives as long as `self`.
        let _ = self.participant().renewal().wait_for(|is_wanted| *is_wanted).await;
    }

    /// Reports the progress of applying entries.
    pub fn watch_applied(&self) -> channel::Receiver<Applied> {
        self.inner.machine.watch_applied()
    }

    /// The current leader. After a failure or a shutdown there is none.
    pub fn watch_leadership(&self) -> channel::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    /// How often this replica lost leadership within that time, without giving it away.
    pub fn times_deposed(&self, within: Duration) -> usize {
        self.inner.depositions.within(within)
    }

    /// What it has counted since it started.
    pub fn meters(&self) -> &Meters {
        &self.inner.meters
    }

    /// Stops taking part, syncs the log and closes it. Hand leadership over first, or the others wait for an
    /// election. Returns after five seconds at the latest, whatever the disk does; a thread that waits for a
    /// disk that hangs stays behind.
    pub async fn shutdown(&self) {
        self.participant().closing.store(true, Ordering::SeqCst);
        if timeout(SHUTDOWN, self.inner.close()).await.is_err() {
            tracing::error!(seconds = SHUTDOWN.as_secs(), "the controller did not close in time");
        }
    }

    /// Resolves when the replica has failed: the disk failed or is full, a record is corrupt, or openraft
    /// panicked. The process must then print the error and exit with a code that tells its supervisor whether
    /// to restart it. Never resolves after [`Replica::shutdown`].
    pub async fn failed(&self) -> FatalError {
        self.participant().failure.failed().await
    }
}

impl Inner {
    async fn close(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "openraft did not shut down cleanly");
        }
        let log = self.log.clone();
        let close = move || {
            log.close();
            Ok(())
        };
        if let Err(error) = Blocking::Threads.run(close).await {
            tracing::error!(%error, "the log was not closed cleanly");
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

async fn open_data_dir(config: &ReplicaConfig, failure: Failure) -> Result<DataDir, StartError> {
    let (path, cluster, node) = (config.data_dir.clone(), config.cluster.clone(), config.node);
    let opened = tokio::task::spawn_blocking(move || DataDir::open(&path, &cluster, node, failure)).await;
    opened.unwrap_or_else(|_| {
        Err(FatalError::new("opening the data directory panicked", Remedy::Restart).into())
    })
}

fn start_failed(failure: &Failure, error: &dyn std::error::Error) -> StartError {
    let fatal = failure.get();
    let stopped = || FatalError::new(format!("openraft doesn't start: {}", chain(error)), Remedy::Restart);
    fatal.unwrap_or_else(stopped).into()
}

/// What is left of a deadline that began at `start`.
fn rest(start: Instant, deadline: Duration) -> Duration {
    deadline.saturating_sub(start.elapsed())
}
