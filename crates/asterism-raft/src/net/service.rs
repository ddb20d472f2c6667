//! Answers the peers: checks the sender, then passes the message to openraft.

use std::{fmt::Display, sync::Arc, time::Duration};

use asterism_model::{NetworkState, NodeId, chain};
use bytes::{Bytes, BytesMut};
use openraft::{
    ReadPolicy,
    errors::{Fatal, ForwardReason, LinearizableReadError, RaftError},
    raft::VoteRequest,
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    sync::{Mutex, watch},
    time::timeout,
};
use tonic::{Request, Response, Status, Streaming, transport::CertificateDer};

use super::{
    Description, Links, LocalNode, MAX_SNAPSHOT_BYTES, Question, ReadIndex, ReadRounds, SNAPSHOT_IDLE,
    SnapshotHead, Succession,
    local_node::{Misdirected, Sender},
    past,
    peer_problems::{PeerProblems, ProblemChange},
    succession::Claim,
};
use crate::{
    Peer,
    history::Position,
    machine::read_snapshot,
    proto::{Envelope, SnapshotPart, raft_server, snapshot_part::Part},
    replica::{Raft, metrics},
    types::{Address, CommittedLeaderId, TokioTypes},
};

type Snapshot = openraft::Snapshot<CommittedLeaderId, u64, Address, Bytes>;
type Answer = Result<Response<Envelope>, Status>;

/// How long the process at a node's address may take to show that it still runs.
const PROBE: Duration = Duration::from_secs(2);
/// How long a question waits for that. A starting replica needs its answer within an election timeout.
const PROBE_BEFORE_ANSWER: Duration = Duration::from_millis(200);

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
    links: Arc<Links>,
    refusals: PeerProblems,
    /// Set when this node must replace its data directory by an empty one.
    renewal: watch::Sender<bool>,
    /// Held while a snapshot comes in: one at a time is kept in memory.
    receiving: Mutex<()>,
}

impl PeerService {
    pub fn new(raft: Raft, reads: ReadRounds, succession: Succession, links: Arc<Links>) -> Self {
        let (refusals, receiving) = (PeerProblems::default(), Mutex::default());
        let (local_node, renewal) = (links.local_node.clone(), watch::Sender::new(false));
        let inner = Inner { raft, reads, succession, local_node, links, refusals, renewal, receiving };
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
        let sender = self.inner.identify(certificates, envelope)?;
        self.inner.local_node.require_clearance()?;
        let from = sender.node;
        if self.inner.local_node.known_peers.is_new_start(&sender) {
            self.meet_newcomer(sender.clone(), envelope, true).await?;
        }
        self.inner.meet(&sender, &envelope.address, takes_part).await?;
        let body = LocalNode::body(envelope).inspect_err(|problem| self.give_up_if_too_old(problem));
        Ok((from, body?))
    }

    /// Checks that a new start is no second process, and records it if it `counts`. This continues when the
    /// caller stops waiting.
    async fn meet_newcomer(&self, sender: Sender, envelope: &Envelope, counts: bool) -> Result<(), Status> {
        let (inner, address) = (self.inner.clone(), envelope.address.clone());
        let meeting = tokio::spawn(async move {
            let listed = metrics(&inner.raft).membership_config.get_node(&sender.node.0).cloned();
            let listed = match listed.map(|at| Peer { node: sender.node, address: at.0 }) {
                Some(peer) => inner.links.probe(&peer, PROBE).await.ok(),
                None => None,
            };
            let checked = inner.local_node.require_alone(&sender, listed).map_err(Status::from);
            checked.inspect_err(|refusal| inner.log_refusal(sender.node, Some(refusal)))?;
            if !counts {
                inner.take_hint(sender.node, address);
                return Ok(());
            }
            inner.meet(&sender, &address, false).await
        });
        meeting.await.map_err(stopped)?
    }

    /// The cluster uses a feature that this version lacks. This replica could vote but never catch up, so it
    /// stops with this message.
    fn give_up_if_too_old(&self, problem: &Misdirected) {
        if matches!(problem, Misdirected::TooOld { .. }) {
            self.inner.local_node.machine.give_up(format!("{problem}"));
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
    /// The sender of an envelope, proved by its certificate, and with a directory that is accepted.
    fn identify(
        &self,
        certificates: Option<&Vec<CertificateDer<'static>>>,
        envelope: &Envelope,
    ) -> Result<Sender, Status> {
        let sender = self.prove(certificates, envelope)?;
        if let Err(problem) = self.local_node.judge(&sender) {
            self.take_hint(sender.node, envelope.address.clone());
            let refusal = problem.into();
            self.log_refusal(sender.node, Some(&refusal));
            return Err(refusal);
        }
        Ok(sender)
    }

    /// Checks the certificate first, since only the node itself may change what is recorded about it.
    fn prove(
        &self,
        certificates: Option<&Vec<CertificateDer<'static>>>,
        envelope: &Envelope,
    ) -> Result<Sender, Status> {
        let from = NodeId(envelope.from);
        let verified = self.links.connector.verify(from, certificates.map(Vec::as_slice));
        verified
            .map_err(|problem| Status::permission_denied(format!("not controller {from}: {problem}")))
            .and_then(|()| Ok(self.local_node.check_member(envelope)?))
            .inspect_err(|refusal| self.log_refusal(from, Some(refusal)))
    }

    /// Records an accepted sender, and the address that it announces.
    async fn meet(&self, sender: &Sender, address: &str, takes_part: bool) -> Result<(), Status> {
        self.log_refusal(sender.node, None);
        self.local_node.addresses.record_message(sender.node, address);
        self.local_node.meet(sender, takes_part).await.map_err(stopped)
    }

    /// A refused process is told at its address to restart with an empty directory, if no other answers.
    fn take_hint(&self, node: NodeId, address: String) {
        if !address.is_empty() {
            self.local_node.addresses.take_hints([(node.0, address)].into());
        }
    }

    /// Logs each refusal of a node once, and its end.
    fn log_refusal(&self, node: NodeId, refusal: Option<&Status>) {
        let problem = refusal.map(Status::message);
        match self.refusals.note(node, problem) {
            ProblemChange::Problem => tracing::warn!(%node, problem, "peer refused"),
            ProblemChange::Recovered => tracing::info!(%node, "peer accepted again"),
            ProblemChange::Nothing => (),
        }
    }
}

#[tonic::async_trait]
impl raft_server::Raft for PeerService {
    async fn append(&self, request: Request<Envelope>) -> Answer {
        let (from, message) = self.open(&request).await?;
        let (local_node, term) = (&self.inner.local_node, metrics(&self.inner.raft).current_term);
        local_node.examine_entries(from, term, &message).map_err(stopped)?;
        self.inner.succession.follow_gate();
        local_node.require_clearance()?;
        let last = past::last_of(&message);
        let answer = self.inner.raft.append_entries(message).await.map_err(stopped)?;
        local_node.note_entries(from, last, &answer);
        self.inner.succession.follow_gate();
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
        let (local_node, envelope) = (&self.inner.local_node, request.get_ref());
        let sender = self.inner.prove(certificates.as_deref(), envelope)?;
        let question = LocalNode::body::<Option<Question>>(envelope)?.unwrap_or_default();
        if !question.is_probe {
            self.inner.identify(certificates.as_deref(), envelope)?;
            if local_node.known_peers.is_new_start(&sender) {
                // A refused copy must not displace the original while that restarts.
                let meeting = self.meet_newcomer(sender.clone(), envelope, !question.is_refused);
                timeout(PROBE_BEFORE_ANSWER, meeting).await.unwrap_or(Ok(()))?;
            } else {
                self.inner.meet(&sender, &envelope.address, false).await?;
            }
        }
        let config = metrics(&self.inner.raft).membership_config;
        let is_voter = config.voter_ids().any(|voter| voter == local_node.node().0);
        let members = describe(&self.inner.raft).members;
        let mut description = local_node.describe(sender.node, &question, members, is_voter);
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
        if self.inner.local_node.known_peers.is_new_start(&sender) {
            self.meet_newcomer(sender.clone(), request.get_ref(), true).await?;
        }
        // Earlier versions do not send it.
        if let Some(loss) = LocalNode::body::<Option<String>>(request.get_ref())? {
            self.inner.local_node.gate.refuse(&loss);
        }
        if self.inner.local_node.gate.refusal().is_none() {
            return Err(Status::failed_precondition(
                "no controller refuses this controller's data directory",
            ));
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
        let local_node = &self.inner.local_node;
        let state = check_snapshot(&head, &snapshot).map_err(|problem| match problem {
            Unfit::TooOld(problem) => {
                let problem = Misdirected::TooOld { node: local_node.node(), problem };
                self.give_up_if_too_old(&problem);
                problem.into()
            }
            Unfit::Wrong(problem) => Status::invalid_argument(problem),
        })?;
        local_node.examine_snapshot(from, &head.vote, head.meta.last_log_id, &state).map_err(stopped)?;
        self.inner.succession.follow_gate();
        local_node.require_clearance()?;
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
fn check_snapshot(head: &SnapshotHead, data: &[u8]) -> Result<NetworkState, Unfit> {
    let (meta, state) = read_snapshot(data).map_err(|error| {
        let message = chain(&error);
        if error.is_newer() { Unfit::TooOld(message) } else { Unfit::Wrong(message) }
    })?;
    if meta != head.meta {
        return Err(Unfit::Wrong("the snapshot does not match its header".to_owned()));
    }
    if past::is_beyond(&head.vote, meta.last_log_id.as_ref()) {
        return Err(Unfit::Wrong("the snapshot is from a later term than its sender".to_owned()));
    }
    Ok(state)
}

async fn next(parts: &mut Streaming<SnapshotPart>) -> Result<Part, Status> {
    let part = timeout(SNAPSHOT_IDLE, parts.message()).await;
    let part = part.map_err(|_| Status::deadline_exceeded("timeout while receiving the snapshot"))??;
    part.and_then(|part| part.part).ok_or_else(|| Status::invalid_argument("the snapshot is incomplete"))
}

fn stopped(error: impl Display) -> Status {
    Status::unavailable(format!("this controller has stopped: {error}"))
}
