//! Handing leadership over.
//!
//! openraft's leader stops accepting proposals as soon as a transfer starts. If the target does not take
//! over, there is no leader until the next election. The target must therefore be a voter that answers and
//! has the whole log.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::NodeId;
use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::time::{Instant, timeout_at};

use super::{MemberStatus, Peer, Replica, Role, Status};
use crate::TransferError;

impl Replica {
    /// Transfers leadership to `to`, or to the voter with the least lag, and returns the new leader.
    /// Proposals are still accepted while the target catches up.
    ///
    /// # Errors
    /// This node doesn't lead, or there is no voter to hand over to. After [`TransferError::NotTaken`] an
    /// election follows by itself.
    pub async fn transfer_leadership(
        &self,
        to: Option<NodeId>,
        deadline: Duration,
    ) -> Result<Peer, TransferError> {
        let start = Instant::now();
        let target = self.target(to, start + deadline).await?;
        tracing::info!(to = %target, "transferring leadership");
        self.inner.depositions.hand_over(self.status().term);
        let trigger = self.inner.raft.trigger();
        trigger.transfer_leader(target.0).await.map_err(|fatal| self.participant().stopped(&fatal))?;
        let own = self.inner.config.node;
        let mut leadership = self.watch_leadership();
        let is_taken = |leader: &Option<Peer>| leader.as_ref().is_some_and(|leader| leader.node != own);
        let taken = timeout_at(start + deadline, leadership.wait_for(|known| is_taken(&known.leader))).await;
        let Ok(Ok(known)) = taken else {
            self.participant().check_running()?;
            return Err(TransferError::NotTaken { to: target, deadline });
        };
        let leader = known.leader.clone().expect("waited for");
        match to {
            Some(to) if leader.node != to => Err(TransferError::TakenByAnother { to, leader }),
            Some(_) | None => Ok(leader),
        }
    }

    /// Waits for a voter that lacks nothing and answers when asked.
    async fn target(&self, to: Option<NodeId>, deadline: Instant) -> Result<NodeId, TransferError> {
        let mut changes = self.inner.raft.metrics();
        loop {
            self.participant().check_running()?;
            let status = self.status();
            if status.role != Role::Leader {
                return Err(TransferError::NotLeader { leader: status.leader });
            }
            let candidates = self.candidates(&status, to)?;
            // This node could not store its vote, so nobody would be elected.
            if self.disk_hangs() && !status.has_working_majority() {
                return Err(TransferError::NoTarget);
            }
            for ready in candidates.iter().filter(|member| member.lag == Some(0)) {
                if self.follows(&ready.peer).await {
                    return Ok(ready.peer.node);
                }
            }
            // What the leader knows of its followers comes with each of its reports.
            if Instant::now() >= deadline || timeout_at(deadline, changes.changed()).await.is_err() {
                return match to {
                    Some(node) => Err(not_ready(node, &status)),
                    None => Err(TransferError::NoTarget),
                };
            }
        }
    }

    /// Whether the peer takes part and answers a new heartbeat. Its last answer may predate its failure or
    /// its restart.
    async fn follows(&self, peer: &Peer) -> bool {
        let deadline = self.inner.config.timing.election_min + self.timeouts().margin();
        if !self.participant().takes_part(peer, deadline).await {
            return false;
        }
        let (asked, mut changes) = (Instant::now(), self.inner.raft.metrics());
        // A replica that has stopped is noticed by the caller.
        let _ = self.inner.raft.trigger().heartbeat().await;
        loop {
            let waited = asked.elapsed();
            let member = self.status().members.into_iter().find(|member| member.peer.node == peer.node);
            if member.and_then(|member| member.last_heard).is_some_and(|age| age < waited) {
                return true;
            }
            if !matches!(timeout_at(asked + deadline, changes.changed()).await, Ok(Ok(()))) {
                return false;
            }
        }
    }

    /// The other voters, or the named one of them, that answered lately.
    fn candidates(&self, status: &Status, to: Option<NodeId>) -> Result<Vec<MemberStatus>, TransferError> {
        let others = status.members.iter().filter(|member| member.voter && member.peer.node != status.node);
        let voters: BTreeSet<NodeId> = others.clone().map(|member| member.peer.node).collect();
        if let Some(node) = to.filter(|node| !voters.contains(node)) {
            let problem = if node == status.node { "it leads already" } else { "it is not a voter" };
            let voters: Vec<String> = voters.iter().map(ToString::to_string).collect();
            let expected = format!("one of {}", voters.join(", "));
            return Err(TransferError::Target { node, problem: problem.to_owned(), expected });
        }
        let view = self.read_stale();
        let drained = view.state.membership().drained();
        if let Some(node) = to.filter(|node| drained.contains(node)) {
            let (problem, expected) = ("it is drained".to_owned(), "a voter that is not drained".to_owned());
            return Err(TransferError::Target { node, problem, expected });
        }
        if let Some(node) = to.filter(|node| status.member(*node).is_some_and(|member| member.disk_hangs)) {
            return Err(TransferError::disk_hangs(node));
        }
        let alive = self.inner.config.timing.election_min + self.timeouts().margin();
        let answers = |member: &&MemberStatus| member.last_heard.is_some_and(|age| age < alive);
        let wanted = |member: &&MemberStatus| to.is_none_or(|node| node == member.peer.node);
        let may_lead = |member: &&MemberStatus| !drained.contains(&member.peer.node) && !member.disk_hangs;
        Ok(others.filter(may_lead).filter(wanted).filter(answers).cloned().collect())
    }
}

fn not_ready(node: NodeId, status: &Status) -> TransferError {
    let lag = status.member(node).and_then(|member| member.lag);
    let problem = match lag {
        Some(0) => "it doesn't answer".to_owned(),
        Some(lag) => format!("it lacks {lag} entries or doesn't answer"),
        None => "it has never answered".to_owned(),
    };
    TransferError::Target { node, problem, expected: "a voter that is caught up and answers".to_owned() }
}
