//! Answers the peers: checks the sender's data directory, then passes the message to openraft.
//!
//! The transport has proved who the sender is. It calls [`Participant::admit`] before each of Raft's
//! messages.

use std::{fmt::Display, sync::Arc, time::Duration};

use asterism_model::{NetworkState, NodeId};
use openraft::{
    AsyncRuntime as _,
    raft::{AppendEntriesRequest, SnapshotResponse, VoteRequest, VoteResponse},
};

use super::{Participant, Transport, TypesOf, status::metrics};
use crate::{
    history::Position,
    net::{Appended, Description, Misdirected, Question, Sender, past, peer_problems::ProblemChange},
    proto::Envelope,
    types::{Snapshot, Vote},
};

/// How long the process at a node's address may take to show that it still runs.
const PROBE: Duration = Duration::from_secs(2);
/// How long a question waits for that on a LAN. A starting replica needs its answer within a lease.
const PROBE_BEFORE_ANSWER: Duration = Duration::from_millis(200);

impl<T: Transport> Participant<T> {
    /// Checks that this node and the sender may both take part, and remembers the sender's data directory.
    /// `takes_part` is false for messages that also a sender that lost data may send.
    pub async fn admit(
        self: &Arc<Self>,
        envelope: &Envelope,
        takes_part: bool,
    ) -> Result<NodeId, Misdirected> {
        let sender = self.accepted_sender(envelope)?;
        self.local_node.require_clearance()?;
        if self.local_node.known_peers.is_new_start(&sender) {
            self.meet_newcomer(sender.clone(), envelope, true).await?;
        }
        self.meet(&sender, &envelope.address, takes_part).await?;
        Ok(sender.node)
    }

    pub async fn append(
        &self,
        from: NodeId,
        mut message: AppendEntriesRequest<TypesOf<T>>,
    ) -> Result<Appended, Misdirected> {
        self.local_node.examine_entries(from, metrics(&self.raft).current_term, &message).map_err(stopped)?;
        self.follow_gate();
        self.local_node.require_clearance()?;
        let last = message.last_log_id();
        // openraft remembers a commit beyond this log. If a reverted majority then elects a leader without
        // these entries, it would skip them as applied.
        let may_fit = message.prev_log_id <= self.local_node.log.bounds().last;
        message.leader_commit = message.leader_commit.min(last).filter(|_| may_fit);
        let answer = self.raft.append_entries(message).await.map_err(stopped)?.into();
        self.local_node.note_entries(from, last, answer);
        self.follow_gate();
        Ok(answer)
    }

    pub async fn vote(
        &self,
        from: NodeId,
        message: VoteRequest<TypesOf<T>>,
    ) -> Result<VoteResponse<TypesOf<T>>, Misdirected> {
        let term = message.vote.leader_id().term;
        self.local_node.known_peers.led(from, term, Position::default()).map_err(stopped)?;
        self.local_node.require_entries(message.last_log_id.as_ref())?;
        self.raft.vote(message).await.map_err(stopped)
    }

    pub async fn pre_vote(
        &self,
        message: VoteRequest<TypesOf<T>>,
    ) -> Result<VoteResponse<TypesOf<T>>, Misdirected> {
        self.local_node.require_entries(message.last_log_id.as_ref())?;
        self.decide_pre_vote(message).await.map_err(stopped)
    }

    /// `state` is the content of the snapshot.
    pub async fn install_snapshot(
        &self,
        from: NodeId,
        vote: Vote,
        snapshot: Snapshot,
        state: &NetworkState,
    ) -> Result<SnapshotResponse<TypesOf<T>>, Misdirected> {
        if past::is_beyond(&vote, snapshot.meta.last_log_id.as_ref()) {
            return Err(Misdirected::LaterSnapshot);
        }
        self.local_node.examine_snapshot(from, &vote, snapshot.meta.last_log_id, state).map_err(stopped)?;
        self.follow_gate();
        self.local_node.require_clearance()?;
        self.raft.install_full_snapshot(vote, snapshot).await.map_err(stopped)
    }

    /// Answers even if this node may not take part. Before the cluster is created, the sender is not
    /// recorded.
    pub async fn describe(
        self: &Arc<Self>,
        envelope: &Envelope,
        question: Question,
    ) -> Result<Description, Misdirected> {
        let sender = self.sender(envelope)?;
        if !question.is_probe {
            self.accepted_sender(envelope)?;
            if self.local_node.known_peers.is_new_start(&sender) {
                // A refused copy must not displace the original while that restarts.
                let meeting = self.meet_newcomer(sender.clone(), envelope, !question.is_refused);
                let wait = PROBE_BEFORE_ANSWER + self.timeouts().round_trip(sender.node) * 2;
                T::Runtime::timeout(wait, meeting).await.unwrap_or(Ok(()))?;
            } else {
                self.meet(&sender, &envelope.address, false).await?;
            }
        }
        let status = self.status();
        let is_voter = status.member(self.node()).is_some_and(|member| member.voter);
        // A node that searches for its peers needs their current addresses.
        let members = status.members.into_iter().map(|member| (member.peer.node.0, member.peer.address));
        Ok(self.local_node.describe(sender.node, &question, members.collect(), is_voter))
    }

    /// Answers [`Transport::renew`]. A node restarts only if it knows that it lost data.
    pub async fn renew(
        self: &Arc<Self>,
        envelope: &Envelope,
        loss: Option<String>,
    ) -> Result<(), Misdirected> {
        let sender = self.accepted_sender(envelope)?;
        if self.local_node.known_peers.is_new_start(&sender) {
            self.meet_newcomer(sender, envelope, true).await?;
        }
        if let Some(loss) = loss {
            self.local_node.gate.refuse(&loss);
        }
        if self.local_node.gate.refusal().is_none() {
            return Err(Misdirected::NotRefused);
        }
        self.renewal.send_replace(true);
        Ok(())
    }

    pub(crate) fn sender(&self, envelope: &Envelope) -> Result<Sender, Misdirected> {
        let sender = self.local_node.check_member(envelope);
        sender.inspect_err(|problem| self.log_refusal(NodeId(envelope.from), Some(&problem.to_string())))
    }

    /// The sender, if its data directory is accepted.
    fn accepted_sender(&self, envelope: &Envelope) -> Result<Sender, Misdirected> {
        let sender = self.sender(envelope)?;
        self.local_node.judge(&sender).inspect_err(|problem| {
            self.take_hint(sender.node, envelope.address.clone());
            self.log_refusal(sender.node, Some(&problem.to_string()));
        })?;
        Ok(sender)
    }

    /// Checks that a new start is no second process, and records it if it `counts`. This continues when the
    /// caller stops waiting.
    async fn meet_newcomer(
        self: &Arc<Self>,
        sender: Sender,
        envelope: &Envelope,
        counts: bool,
    ) -> Result<(), Misdirected> {
        let (this, address) = (self.clone(), envelope.address.clone());
        let meeting = T::Runtime::spawn(async move {
            let listed = match this.status().member(sender.node) {
                Some(member) => this.transport.probe(&member.peer, PROBE).await.ok(),
                None => None,
            };
            let checked = this.local_node.require_alone(&sender, listed);
            checked.inspect_err(|problem| this.log_refusal(sender.node, Some(&problem.to_string())))?;
            if !counts {
                this.take_hint(sender.node, address);
                return Ok(());
            }
            this.meet(&sender, &address, false).await
        });
        meeting.await.map_err(stopped)?
    }

    /// Records an accepted sender, and the address that it announces.
    async fn meet(&self, sender: &Sender, address: &str, takes_part: bool) -> Result<(), Misdirected> {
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
    pub(crate) fn log_refusal(&self, node: NodeId, problem: Option<&str>) {
        match self.refusals.note(node, problem) {
            ProblemChange::Problem => tracing::warn!(%node, problem, "peer refused"),
            ProblemChange::Recovered => tracing::info!(%node, "peer accepted again"),
            ProblemChange::Nothing => (),
        }
    }
}

fn stopped(error: impl Display) -> Misdirected {
    Misdirected::Stopped(error.to_string())
}
