//! The network between replicas: every message takes its own time, may be lost, and may come twice.
//!
//! Each message has its envelope, which the product's own [`LocalNode`] writes and checks: who may take part
//! is decided as in production.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_model::NodeId;
use asterism_raft::parts::{
    ANSWER, Address, Envelope, LocalNode, LogId, Misdirected, Snapshot, SnapshotData, Vote, read_snapshot,
};
use openraft::{
    AsyncRuntime as _, OptionalSend, RPCTypes, RaftNetworkFactory, RaftNetworkV2,
    errors::{RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
        VoteRequest, VoteResponse,
    },
};
use tokio::sync::oneshot;

use super::{
    Raft, Types,
    distance::{Distance, Flow, Sites},
    peer::Process,
    runtime::SimRuntime,
};
use crate::sim::Rng;

/// A message is lost when its connection breaks, which the sender notices after this time.
const BROKEN: Duration = Duration::from_millis(100);
/// A lost snapshot is noticed after this long; production waits longer, for snapshots that are larger.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(3);

/// Identifies one boot of a machine. Answers to an earlier boot do not reach a later one.
pub(super) type BootId = u32;

/// The links between all machines.
#[derive(Clone)]
pub(super) struct Links(Arc<Mutex<State>>);

struct State {
    rng: Rng,
    /// The peer at each node's address.
    running: BTreeMap<u64, Process>,
    /// Processes that run on a copy of a node's disk, at addresses unknown to the others.
    copies: BTreeSet<(u64, BootId)>,
    /// The cut links; each entry is one direction.
    cut: BTreeSet<(u64, u64)>,
    quality: LinkQuality,
    sites: Sites,
}

/// Loss, duplication and delay of messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkQuality {
    pub lost_percent: u64,
    pub twice_percent: u64,
    /// The maximum delay.
    pub slow_ms: u64,
}

impl LinkQuality {
    pub const HEALTHY: Self = Self { lost_percent: 0, twice_percent: 0, slow_ms: 4 };
}

impl Links {
    pub fn new(rng: Rng) -> Self {
        let state = State {
            rng,
            running: BTreeMap::new(),
            copies: BTreeSet::new(),
            cut: BTreeSet::new(),
            quality: LinkQuality::HEALTHY,
            sites: Sites::default(),
        };
        Self(Arc::new(Mutex::new(state)))
    }

    pub fn plug(&self, peer: Process) {
        self.state().running.insert(peer.node().0, peer);
    }

    pub fn plug_copy(&self, node: u64, boot_id: BootId) {
        self.state().copies.insert((node, boot_id));
    }

    pub fn unplug(&self, node: u64, boot_id: BootId) {
        let mut state = self.state();
        state.copies.remove(&(node, boot_id));
        if state.running.get(&node).is_some_and(|peer| peer.transport.boot_id == boot_id) {
            state.running.remove(&node);
        }
    }

    pub fn set_quality(&self, quality: LinkQuality) {
        self.state().quality = quality;
    }

    pub fn set_distance(&self, distance: Option<Distance>) {
        self.state().sites.distance = distance;
    }

    /// Replaces the set of cut links.
    pub fn cut(&self, ways: impl IntoIterator<Item = (u64, u64)>) {
        self.state().cut = ways.into_iter().collect();
    }

    /// The Raft instance that currently runs as `node`.
    pub fn raft(&self, node: u64) -> Option<Raft> {
        self.peer(node).map(|peer| peer.raft.clone())
    }

    pub fn peer(&self, node: u64) -> Option<Process> {
        self.state().running.get(&node).cloned()
    }

    /// How long a message takes, or `None` if it is lost.
    fn way(&self, flow: Flow) -> Option<Duration> {
        let state = &mut *self.state();
        let quality = state.quality;
        let is_lost = state.rng.chance(quality.lost_percent);
        let is_slow = state.rng.chance(20);
        let span = state.rng.micros(100, if is_slow { quality.slow_ms * 1000 } else { 1_000 });
        (!is_lost && !state.cut.contains(&(flow.from, flow.to)))
            .then(|| span + state.sites.delay(flow, &mut state.rng))
    }

    /// The delay of a duplicate, if the message is duplicated.
    fn copy(&self) -> Option<Duration> {
        let mut state = self.state();
        let percent = state.quality.twice_percent;
        state.rng.chance(percent).then(|| state.rng.millis(1, 3_000))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The reason why a request got no usable answer.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unanswered {
    #[error("no answer in time")]
    Timeout,
    #[error("{0}")]
    Refused(String),
}

pub(super) fn refused(problem: impl ToString) -> Unanswered {
    Unanswered::Refused(problem.to_string())
}

/// Creates clients for one boot of a machine.
#[derive(Clone)]
pub(super) struct Network {
    pub links: Links,
    pub node: u64,
    pub boot_id: BootId,
    pub local_node: Arc<LocalNode>,
    /// Whether its messages omit the disk's history, as those of older versions do.
    pub is_silent: bool,
}

impl Network {
    pub fn is_alive(&self) -> bool {
        let state = self.links.state();
        state.copies.contains(&(self.node, self.boot_id))
            || state.running.get(&self.node).is_some_and(|peer| peer.transport.boot_id == self.boot_id)
    }

    fn write(&self, to: u64) -> Result<Envelope, Misdirected> {
        let mut envelope = self.local_node.write(NodeId(to), &())?;
        if self.is_silent {
            envelope.history = None;
        }
        Ok(envelope)
    }

    pub fn client(&self, to: u64) -> Client {
        Client { network: self.clone(), to, carries_entries: false }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, target: u64, _: &Address) -> Client {
        Client { carries_entries: true, ..self.client(target) }
    }

    async fn new_heartbeat_client(&mut self, target: u64, _: &Address) -> Client {
        self.client(target)
    }
}

/// Talks to one peer.
#[derive(Clone)]
pub(super) struct Client {
    network: Network,
    to: u64,
    carries_entries: bool,
}

impl Client {
    /// Sends a request and returns the answer. A message in flight arrives even if the sender stops waiting.
    pub async fn ask<A, F>(
        &self,
        deadline: Duration,
        serve: impl FnOnce(Process, Envelope) -> F + Clone + Send + 'static,
    ) -> Result<(Envelope, A), Unanswered>
    where
        A: Send + 'static,
        F: Future<Output = Result<A, Misdirected>> + Send + 'static,
    {
        let (sender, answer) = oneshot::channel();
        let Self { network: own, to, carries_entries } = self.clone();
        if !own.is_alive() {
            return Err(refused("the sender has stopped"));
        }
        let envelope = own.write(to).map_err(refused)?;
        let (from, links) = (own.node, own.links.clone());
        let flow = Flow { from, to, is_answer: false, carries_entries };
        let flow_back = Flow { from: to, to: from, is_answer: true, ..flow };
        let (way, copy) = (links.way(flow), links.copy());
        let _detached = SimRuntime::spawn(async move {
            let Some(span) = way else { return };
            SimRuntime::sleep(span).await;
            let Some(peer) = links.peer(to) else {
                // Without the process, the kernel refuses the connection.
                let _ = sender.send(Err(Misdirected::Stopped("connection refused".to_owned())));
                return;
            };
            let served = serve.clone()(peer.clone(), envelope.clone()).await;
            let reply = served.and_then(|answer| Ok((peer.transport.write(from)?, answer)));
            if let (Some(back), true) = (links.way(flow_back), own.is_alive()) {
                SimRuntime::sleep(back).await;
                let _ = sender.send(reply);
            }
            if let Some(later) = copy {
                SimRuntime::sleep(later).await;
                if let Some(peer) = links.peer(to) {
                    let _ = serve(peer, envelope).await;
                }
            }
        });
        match SimRuntime::timeout(deadline, answer).await {
            Ok(Ok(Ok(answer))) => Ok(answer),
            Ok(Ok(Err(refusal))) => {
                if let Some(loss) = refusal.loss() {
                    self.network.local_node.take_loss_report(NodeId(to), loss, &refusal.to_string());
                }
                Err(refused(refusal))
            }
            Ok(Err(_)) => {
                SimRuntime::sleep(BROKEN).await;
                Err(Unanswered::Timeout)
            }
            Err(_) => Err(Unanswered::Timeout),
        }
    }

    /// Sends a request to a peer that may participate, and records its participation.
    async fn consult<A, F>(
        &self,
        action: RPCTypes,
        deadline: Duration,
        serve: impl FnOnce(Process, NodeId) -> F + Clone + Send + 'static,
    ) -> Result<A, RPCError<Types>>
    where
        A: Send + 'static,
        F: Future<Output = Result<A, Misdirected>> + Send + 'static,
    {
        let takes_part = action != RPCTypes::TransferLeader;
        let serve = move |peer: Process, envelope: Envelope| async move {
            let from = peer.admit(&envelope, takes_part).await?;
            serve(peer, from).await
        };
        let asked = self.ask(deadline, serve).await;
        let asked = match asked {
            Ok((envelope, answer)) => self.open(&envelope, true).await.map(|()| answer),
            Err(unanswered) => Err(unanswered),
        };
        asked.map_err(|problem| match problem {
            Unanswered::Timeout => {
                let id = self.network.node;
                RPCError::Timeout(Timeout { action, id, target: self.to, timeout: deadline })
            }
            Unanswered::Refused(_) => RPCError::Unreachable(Unreachable::new(&problem)),
        })
    }

    /// Checks and records the identity of the answering peer.
    pub async fn open(&self, envelope: &Envelope, takes_part: bool) -> Result<(), Unanswered> {
        let local_node = &self.network.local_node;
        let opened = local_node.open_answer::<()>(envelope, NodeId(self.to));
        let ((), sender) = opened.map_err(refused)?;
        local_node.meet(&sender, takes_part).await.map_err(refused)
    }

    /// The peer voted for this node, or has the log up to `last`.
    fn acknowledged(&self, vote: &Vote, last: Option<&LogId>) -> Result<(), RPCError<Types>> {
        let known_peers = &self.network.local_node.known_peers;
        known_peers.acknowledged(NodeId(self.to), vote.leader_id().term, last.into()).map_err(unnoted)
    }
}

/// The answer must not count.
fn unnoted(error: std::io::Error) -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::new(&error))
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let sent = rpc.clone();
        let serve = move |peer: Process, from| async move { peer.append(from, sent).await };
        let answer = self.consult(RPCTypes::AppendEntries, ANSWER, serve).await?;
        self.network.local_node.appended(NodeId(self.to), &rpc, answer).map_err(unnoted)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let vote = rpc.vote;
        let serve = move |peer: Process, from| async move { peer.vote(from, rpc).await };
        let answer = self.consult(RPCTypes::Vote, ANSWER, serve).await?;
        if answer.vote_granted {
            self.acknowledged(&vote, None)?;
        }
        Ok(answer)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let serve = move |peer: Process, _| async move { peer.pre_vote(rpc).await };
        self.consult(RPCTypes::Vote, ANSWER, serve).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let Snapshot { meta, snapshot } = snapshot;
        let last = meta.last_log_id;
        let serve = move |peer: Process, from| async move {
            let (_, state) =
                read_snapshot(&snapshot).map_err(|error| Misdirected::Body(error.to_string()))?;
            peer.install_snapshot(from, vote, Snapshot { meta, snapshot }, &state).await
        };
        let sent = self.consult(RPCTypes::InstallSnapshot, SNAPSHOT_DEADLINE, serve);
        let answer: SnapshotResponse<Types> = tokio::select! {
            biased;
            answer = sent => answer.map_err(StreamingError::from)?,
            closed = cancel => return Err(StreamingError::Closed(closed)),
        };
        if answer.vote == vote {
            self.acknowledged(&vote, last.as_ref()).map_err(StreamingError::from)?;
        }
        Ok(answer)
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<Types>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let serve = move |peer: Process, _| async move {
            peer.raft
                .handle_transfer_leader(rpc)
                .await
                .map_err(|fatal| Misdirected::Stopped(fatal.to_string()))
        };
        self.consult(RPCTypes::TransferLeader, ANSWER, serve).await
    }
}
