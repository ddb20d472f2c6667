//! What this node knows of itself and, while it leads, of the others.

use std::collections::BTreeSet;

use asterism_model::NodeId;
use openraft::{AsyncRuntime, Instant as _, ServerState, async_runtime::watch::WatchReceiver as _};

use super::{Participant, Transport};
use crate::{MemberStatus, Peer, Role, Status, machine::StateMachine, types::Types};

type Metrics<R> = openraft::RaftMetrics<Types<R>>;

/// openraft's own report. Copied out, since a held borrow stops openraft.
pub fn metrics<R: AsyncRuntime>(raft: &openraft::Raft<Types<R>, StateMachine>) -> Metrics<R> {
    raft.metrics().borrow_watched().clone()
}

impl<T: Transport> Participant<T> {
    pub fn status(&self) -> Status {
        let metrics = self.current_metrics();
        let role = if self.check_running().is_ok() { role(&metrics) } else { Role::Stopped };
        let voters: BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
        let members = metrics.membership_config.nodes();
        let members = members.map(|(node, address)| {
            let address = self.local_node.addresses.current(NodeId(*node), &address.0).into_owned();
            self.member_status(&metrics, Peer { node: NodeId(*node), address }, voters.contains(node))
        });
        let mut status = Status {
            node: self.node(),
            role,
            term: metrics.current_term,
            leader: if role == Role::Stopped { None } else { leader(&metrics) },
            last_log: metrics.last_log_index,
            committed: metrics.local_committed.map(|id| id.index),
            applied: metrics.last_applied.map(|id| id.index),
            snapshot: metrics.snapshot.map(|id| id.index),
            purged: metrics.purged.map(|id| id.index),
            members: members.collect(),
            last_contact: super::elections::contact::<T>(&metrics).last.map(|at| at.elapsed()),
            last_quorum_ack: metrics.last_quorum_acked.map(|at| at.elapsed()),
        };
        if let Some((_, age)) = self.local_node.told_leader() {
            status.last_contact = Some(age);
        } else if role == Role::Leader && self.local_node.log.hangs() && !status.has_working_majority() {
            // openraft counts the leader itself, although it can store nothing.
            status.last_contact = None;
        }
        status
    }

    /// openraft's report, with the leader that openraft can't follow while this node's disk hangs.
    pub(crate) fn current_metrics(&self) -> Metrics<T::Runtime> {
        let mut metrics = metrics(&self.raft);
        if let Some((leader, _)) = self.local_node.told_leader() {
            metrics.current_leader = Some(leader.0);
            (metrics.replication, metrics.heartbeat, metrics.last_quorum_acked) = (None, None, None);
            if matches!(metrics.state, ServerState::Leader | ServerState::Candidate) {
                metrics.state = ServerState::Follower;
            }
        }
        metrics
    }

    fn member_status(&self, metrics: &Metrics<T::Runtime>, peer: Peer, voter: bool) -> MemberStatus {
        let node = peer.node.0;
        let replication = metrics.replication.as_ref().and_then(|of| of.get(&node));
        let matched = replication.map(|matched| matched.map(|id| id.index));
        // Entries are numbered from 0, so a member that matches none lacks one more than the last number.
        let next = |index: Option<u64>| index.map_or(0, |index| index + 1);
        let lag = matched.map(|matched| next(metrics.last_log_index).saturating_sub(next(matched)));
        let last_answer = metrics.heartbeat.as_ref().and_then(|of| of.get(&node)).copied().flatten();
        let last_heard = last_answer.map(|at| at.elapsed());
        let disk_hangs = self.local_node.disk_hangs(peer.node);
        // A new leader has heard nobody yet. A leader whose disk hangs is not new.
        let is_silent = last_heard.map_or(metrics.state.is_leader() && self.local_node.log.hangs(), |age| {
            age > self.timeouts().failover()
        });
        let is_working = !disk_hangs && (peer.node == self.node() || !is_silent);
        MemberStatus { peer, voter, matched: matched.flatten(), lag, last_heard, disk_hangs, is_working }
    }
}

/// A replica that stopped by an error still reports its last role; we don't.
pub fn role<R: AsyncRuntime>(metrics: &Metrics<R>) -> Role {
    if metrics.running_state.is_err() {
        return Role::Stopped;
    }
    match metrics.state {
        ServerState::Leader => Role::Leader,
        ServerState::Follower => Role::Follower,
        ServerState::Candidate => Role::Candidate,
        ServerState::Learner => Role::Learner,
        ServerState::Shutdown => Role::Stopped,
    }
}

/// The leader and its address, if it is a member that this node knows.
pub fn leader<R: AsyncRuntime>(metrics: &Metrics<R>) -> Option<Peer> {
    let node = metrics.current_leader?;
    let address = metrics.membership_config.get_node(&node)?;
    Some(Peer { node: NodeId(node), address: address.0.clone() })
}
