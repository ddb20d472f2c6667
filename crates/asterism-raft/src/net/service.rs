//! Answers the peers: checks the sender, then passes the message to openraft.

use std::{fmt::Display, sync::Arc};

use asterism_model::{NodeId, chain};
use bytes::{Bytes, BytesMut};
use openraft::{
    ReadPolicy,
    errors::{Fatal, ForwardReason, LinearizableReadError, RaftError},
    raft::{AppendEntriesRequest, VoteRequest},
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    sync::{Mutex, watch},
    time::timeout,
};
use tonic::{Request, Response, Status, Streaming, transport::CertificateDer};

use super::{
    Clearance, Description, LocalNode, MAX_SNAPSHOT_BYTES, PeerConnector, ReadIndex, ReadRounds,
    SNAPSHOT_IDLE, SnapshotHead, Succession,
    local_node::{Misdirected, Sender},
    past,
    peer_problems::{PeerProblems, ProblemChange},
    succession::Claim,
};
use crate::{
    history::Position,
    log::LogStore,
    machine::{StateMachine, decode_snapshot},
    proto::{Envelope, SnapshotPart, raft_server, snapshot_part::Part},
    replica::{Raft, metrics},
    types::{Address, CommittedLeaderId, TokioTypes},
};

type Snapshot = openraft::Snapshot<CommittedLeaderId, u64, Address, Bytes>;
type Answer = Result<Response<Envelope>, Status>;

/// Answers the peers of one replica.
#[derive(Clone)]
pub struct PeerService {
    inner: Arc<Inner>,
}

struct Inner {
    raft: Raft,
    reads: ReadRounds,
    succession: Succession,
    local_node: Arc<LocalNode>,
    connector: Arc<dyn PeerConnector>,
    /// Provides the retired ids.
    machine: StateMachine,
    log: LogStore,
    refusals: PeerProblems,
    /// Set when this node must replace its data directory by an empty one.
    renewal: watch::Sender<bool>,
    /// Held while a snapshot comes in: one at a time is kept in memory.
    receiving: Mutex<()>,
}

impl PeerService {
    pub fn new(
        raft: Raft,
        reads: ReadRounds,
        succession: Succession,
        local_node: Arc<LocalNode>,
        connector: Arc<dyn PeerConnector>,
        machine: StateMachine,
        log: LogStore,
    ) -> Self {
        let (refusals, receiving) = (PeerProblems::default(), Mutex::default());
        let renewal = watch::Sender::new(false);
        let inner = Inner {
            raft,
            reads,
            succession,
            local_node,
            connector,
            machine,
            log,
            refusals,
            renewal,
            receiving,
        };
        Self { inner: Arc::new(inner) }
    }

    /// Becomes true when the cluster tells this node to restart with an empty data directory.
    pub fn renewal(&self) -> watch::Receiver<bool> {
        self.inner.renewal.subscribe()
    }

    /// Opens an envelope of a node that takes part, and remembers that node's data directory.
    async fn open<T: DeserializeOwned>(&self, request: &Request<Envelope>) -> Result<(NodeId, T), Status> {
        let certificates = request.peer_certs();
        self.admit(certificates.as_deref(), request.get_ref(), true).await
    }

    /// `takes_part` is false for messages that also a sender that lost data may send.
    async fn admit<T: DeserializeOwned>(
        &self,
        certificates: Option<&Vec<CertificateDer<'static>>>,
        envelope: &Envelope,
        takes_part: bool,
    ) -> Result<(NodeId, T), Status> {
        let local_node = &self.inner.local_node;
        let sender = self.inner.identify(certificates, envelope)?;
        local_node.require_clearance()?;
        let from = sender.node;
        let met = local_node.known_peers.meet(from, sender.directory, sender.history.as_ref(), takes_part);
        met.await.map_err(stopped)?;
        let body = LocalNode::body(envelope).inspect_err(|problem| self.give_up_if_too_old(problem));
        Ok((from, body?))
    }

    /// The cluster uses a feature that this version lacks. This replica could vote but never catch up, so it
    /// stops with this message.
    fn give_up_if_too_old(&self, problem: &Misdirected) {
        if matches!(problem, Misdirected::TooOld { .. }) {
            self.inner.machine.give_up(format!("{problem}"));
        }
    }

    fn answer<T: Serialize>(&self, to: NodeId, body: &T) -> Answer {
        Ok(Response::new(self.inner.local_node.write(to, body)?))
    }

    async fn receive(&self, mut parts: Streaming<SnapshotPart>, length: u64) -> Result<Bytes, Status> {
        if length > MAX_SNAPSHOT_BYTES {
            let problem = format!("a snapshot of {length} bytes; expected {MAX_SNAPSHOT_BYTES} at most");
            return Err(Status::out_of_range(problem));
        }
        let length =
            usize::try_from(length).map_err(|_| Status::out_of_range("a snapshot too large for memory"))?;
        let mut data = BytesMut::new();
        while data.len() < length {
            match next(&mut parts).await? {
                Part::Chunk(chunk) => data.extend_from_slice(&chunk),
                Part::Head(_) => return Err(Status::invalid_argument("a second header in a snapshot")),
            }
        }
        if data.len() > length {
            return Err(Status::invalid_argument("the snapshot is longer than its header says"));
        }
        Ok(data.freeze())
    }
}

impl Inner {
    /// The sender of an envelope, proved by its certificate.
    fn identify(
        &self,
        certificates: Option<&Vec<CertificateDer<'static>>>,
        envelope: &Envelope,
    ) -> Result<Sender, Status> {
        let from = NodeId(envelope.from);
        let sender = self.prove(from, certificates, envelope);
        let news = self.refusals.note(from, sender.as_ref().err().map(Status::message));
        match (news, &sender) {
            (ProblemChange::Problem, Err(refusal)) => {
                tracing::warn!(node = %from, problem = refusal.message(), "peer refused");
            }
            (ProblemChange::Recovered, _) => tracing::info!(node = %from, "peer accepted again"),
            (ProblemChange::Problem | ProblemChange::Nothing, _) => (),
        }
        if sender.is_ok() {
            self.local_node.addresses.record_message(from, &envelope.address);
        }
        sender
    }

    /// Checks the certificate first, since only the node itself may change what is recorded about it.
    fn prove(
        &self,
        from: NodeId,
        certificates: Option<&Vec<CertificateDer<'static>>>,
        envelope: &Envelope,
    ) -> Result<Sender, Status> {
        let verified = self.connector.verify(from, certificates.map(Vec::as_slice));
        verified.map_err(|problem| Status::permission_denied(format!("not node {from}: {problem}")))?;
        let checked = self.local_node.check(envelope);
        if matches!(checked, Err(Misdirected::Lost { .. })) && !envelope.address.is_empty() {
            // At this address it is told to restart with an empty directory, if the process that is accepted
            // has ended.
            self.local_node.addresses.take_hints([(from.0, envelope.address.clone())].into());
        }
        let sender = checked?;
        if self.is_removed(from) {
            return Err(Misdirected::Removed { from }.into());
        }
        Ok(sender)
    }
}

impl Inner {
    /// Stops this replica if its state does not match the leader's log.
    fn require_same_past(&self, message: &AppendEntriesRequest<TokioTypes>) -> Result<(), Status> {
        let term = metrics(&self.raft).current_term;
        let checked = past::check(&self.machine, &self.log, term, message).map_err(stopped)?;
        checked.map_err(|sentence| {
            self.machine.give_up(sentence.clone());
            Status::data_loss(sentence)
        })
    }

    /// A node that was removed, or belongs to an old timeline, may not know this, and could continue with
    /// others that do not know it either.
    fn is_removed(&self, node: NodeId) -> bool {
        let is_retired = self.machine.read(|state| state.membership().retired().contains(&node));
        is_retired && metrics(&self.raft).membership_config.get_node(&node.0).is_none()
    }
}

#[tonic::async_trait]
impl raft_server::Raft for PeerService {
    async fn append(&self, request: Request<Envelope>) -> Answer {
        let (from, message) = self.open(&request).await?;
        self.inner.require_same_past(&message)?;
        let last = message.entries.last().map(|entry| &entry.log_id).or(message.prev_log_id.as_ref());
        let term = message.vote.leader_id().term;
        self.inner.local_node.known_peers.led(from, term, last.into()).map_err(stopped)?;
        let answer = self.inner.raft.append_entries(message).await.map_err(stopped)?;
        self.answer(from, &answer)
    }

    async fn vote(&self, request: Request<Envelope>) -> Answer {
        let (from, message): (_, VoteRequest<TokioTypes>) = self.open(&request).await?;
        let local_node = &self.inner.local_node;
        local_node
            .known_peers
            .led(from, message.vote.leader_id().term, Position::default())
            .map_err(stopped)?;
        local_node.require_entries(message.last_log_id.as_ref())?;
        let answer = self.inner.raft.vote(message).await.map_err(stopped)?;
        self.answer(from, &answer)
    }

    async fn pre_vote(&self, request: Request<Envelope>) -> Answer {
        let (from, message): (_, VoteRequest<TokioTypes>) = self.open(&request).await?;
        self.inner.local_node.require_entries(message.last_log_id.as_ref())?;
        let answer = self.inner.raft.pre_vote(message).await.map_err(stopped)?;
        self.answer(from, &answer)
    }

    /// A leader that lost data gives up leadership.
    async fn transfer_leader(&self, request: Request<Envelope>) -> Answer {
        let certificates = request.peer_certs();
        let (from, message) = self.admit(certificates.as_deref(), request.get_ref(), false).await?;
        let answer = self.inner.raft.handle_transfer_leader(message).await.map_err(stopped)?;
        self.answer(from, &answer)
    }

    async fn read_index(&self, request: Request<Envelope>) -> Answer {
        let (from, ()) = self.open(&request).await?;
        let answer = self.inner.reads.read_index().await.map_err(stopped)?;
        self.answer(from, &answer)
    }

    /// Before the cluster is created nobody takes part yet, so the sender is not recorded.
    async fn describe(&self, request: Request<Envelope>) -> Answer {
        let certificates = request.peer_certs();
        let sender = self.inner.identify(certificates.as_deref(), request.get_ref())?;
        let local_node = &self.inner.local_node;
        let met = local_node.known_peers.meet(sender.node, sender.directory, sender.history.as_ref(), false);
        met.await.map_err(stopped)?;
        let refused = match local_node.gate.state() {
            Clearance::Refused(why) => Some(why),
            Clearance::Pending | Clearance::Granted => None,
        };
        let config = metrics(&self.inner.raft).membership_config;
        let is_voter = config.voter_ids().any(|voter| voter == local_node.node().0);
        let sent = local_node.known_peers.sent(sender.node, is_voter);
        let mut description = Description { refused, sent, ..describe(&self.inner.raft) };
        for (node, address) in &mut description.members {
            // A node that searches for its peers needs their current addresses.
            *address = local_node.addresses.current(NodeId(*node), address).into_owned();
        }
        self.answer(sender.node, &description)
    }

    /// A node restarts only if it knows that it lost data.
    async fn renew(&self, request: Request<Envelope>) -> Answer {
        let certificates = request.peer_certs();
        let sender = self.inner.identify(certificates.as_deref(), request.get_ref())?;
        // Earlier versions do not send it.
        if let Some(loss) = LocalNode::body::<Option<String>>(request.get_ref())? {
            self.inner.local_node.gate.refuse(&loss);
        }
        if !matches!(self.inner.local_node.gate.state(), Clearance::Refused(_)) {
            return Err(Status::failed_precondition("no replica refuses this node's data directory"));
        }
        self.inner.renewal.send_replace(true);
        self.answer(sender.node, &())
    }

    async fn consent(&self, request: Request<Envelope>) -> Answer {
        let (from, claim): (_, Claim) = self.open(&request).await?;
        self.answer(from, &self.inner.succession.consents(from, &claim).await)
    }

    async fn install_snapshot(&self, request: Request<Streaming<SnapshotPart>>) -> Answer {
        let certificates = request.peer_certs();
        let mut parts = request.into_inner();
        let Part::Head(envelope) = next(&mut parts).await? else {
            return Err(Status::invalid_argument("a snapshot without a header"));
        };
        let (from, head): (_, SnapshotHead) = self.admit(certificates.as_deref(), &envelope, true).await?;
        let Ok(_receiving) = self.inner.receiving.try_lock() else {
            return Err(Status::resource_exhausted("another snapshot is being received"));
        };
        let snapshot = self.receive(parts, head.length).await?;
        if let Err(problem) = check_snapshot(&head, &snapshot) {
            let problem = match problem {
                Unfit::TooOld(problem) => Misdirected::TooOld { node: self.inner.local_node.node(), problem },
                Unfit::Wrong(problem) => return Err(Status::invalid_argument(problem)),
            };
            self.give_up_if_too_old(&problem);
            return Err(problem.into());
        }
        let (term, last) = (head.vote.leader_id().term, head.meta.last_log_id.as_ref().into());
        self.inner.local_node.known_peers.led(from, term, last).map_err(stopped)?;
        let snapshot = Snapshot { meta: head.meta, snapshot };
        let answer = self.inner.raft.install_full_snapshot(head.vote, snapshot).await.map_err(stopped)?;
        self.answer(from, &answer)
    }
}

/// One question to the majority; see [`ReadRounds`].
pub(super) async fn read_index(raft: &Raft) -> Result<ReadIndex, Fatal<TokioTypes>> {
    match raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
        Ok(linearizer) => Ok(ReadIndex::Applied(*linearizer.read_log_id().log_id())),
        Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => match forward.reason {
            ForwardReason::LeaseExpired => Ok(ReadIndex::NoQuorum),
            ForwardReason::NotLeader | ForwardReason::LeadershipTransfer => Ok(ReadIndex::NotLeader),
        },
        Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => Ok(ReadIndex::NoQuorum),
        Err(RaftError::Fatal(fatal)) => Err(fatal),
    }
}

/// The members that this node knows.
pub fn describe(raft: &Raft) -> Description {
    let metrics = metrics(raft);
    let members = metrics.membership_config.nodes().map(|(node, address)| (*node, address.0.clone()));
    Description { members: members.collect(), ..Description::default() }
}

/// Why a snapshot is not taken.
enum Unfit {
    /// The data is intact, but this version can't read it.
    TooOld(String),
    Wrong(String),
}

/// A snapshot that was damaged on the way, or that its sender can't have, must not reach openraft, which
/// would take it for a failure of this node's own disk.
fn check_snapshot(head: &SnapshotHead, data: &[u8]) -> Result<(), Unfit> {
    let meta = decode_snapshot(data).map_err(|error| {
        let message = chain(&error);
        if error.is_newer() { Unfit::TooOld(message) } else { Unfit::Wrong(message) }
    })?;
    if meta != head.meta {
        return Err(Unfit::Wrong("the snapshot does not match its header".to_owned()));
    }
    if past::is_beyond(&head.vote, meta.last_log_id.as_ref()) {
        return Err(Unfit::Wrong("the snapshot is from a later term than its sender".to_owned()));
    }
    Ok(())
}

async fn next(parts: &mut Streaming<SnapshotPart>) -> Result<Part, Status> {
    let part = timeout(SNAPSHOT_IDLE, parts.message()).await;
    let part = part.map_err(|_| Status::deadline_exceeded("timeout while receiving the snapshot"))??;
    part.and_then(|part| part.part).ok_or_else(|| Status::invalid_argument("the snapshot is incomplete"))
}

fn stopped(error: impl Display) -> Status {
    Status::unavailable(format!("this replica has stopped: {error}"))
}
