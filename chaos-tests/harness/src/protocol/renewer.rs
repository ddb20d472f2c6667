//! Readmits members that lost data, as the daemon's leader does (`asterismd/src/renewal.rs` and
//! `members.rs`).

use std::{collections::BTreeSet, time::Duration};

use asterism_model::{
    Command, Invitation, MemberChange, MemberRole, Membership, NodeId, Operation, Timestamp,
};
use asterism_raft::parts::{Address, Clearance, Proposal};
use openraft::{
    AsyncRuntime as _, ChangeMembers, RaftMetrics, ServerState, async_runtime::watch::WatchReceiver as _,
};
use openraft_rt_sim::SimRuntime;

use super::{Types, network::Network, peer::Peer};

const PACE: Duration = Duration::from_millis(250);
const STEP: Duration = Duration::from_secs(5);
/// How long a voter may take to answer.
const ANSWER: Duration = Duration::from_millis(450);
/// A learner has caught up when it lacks at most this many entries.
const CAUGHT_UP: u64 = 64;
/// After this time, a refused duplicate of a node may have been stopped.
const LATELY: Duration = Duration::from_secs(10);
/// Time within which a second process with the same id is detected.
const RIVALS: Duration = Duration::from_secs(2);

pub(super) struct Renewer {
    pub peer: Peer,
    pub network: Network,
}

impl Renewer {
    /// Runs until the machine stops.
    pub async fn work(self) {
        while self.network.links.is_alive(self.peer.node, self.peer.boot_id) {
            SimRuntime::sleep(PACE).await;
            self.peer.stand_if_complete();
            self.ask_silent().await;
            let metrics = self.peer.raft.metrics().borrow_watched().clone();
            if metrics.state == ServerState::Leader {
                // The next round retries unfinished work.
                let _ = SimRuntime::timeout(STEP, self.reconcile(&metrics)).await;
            }
        }
    }

    /// Asks members that have not answered lately, as every replica does.
    async fn ask_silent(&self) {
        let members = self.peer.members().into_iter().filter(|node| *node != self.peer.node);
        for node in
            members.filter(|node| !self.peer.local_node.known_peers.has_answered(NodeId(*node), LATELY))
        {
            let _ = self.network.describe(node, ANSWER).await;
        }
    }

    async fn reconcile(&self, metrics: &RaftMetrics<Types>) -> Option<()> {
        let config = &metrics.membership_config;
        if matches!(self.peer.local_node.gate.state(), Clearance::Refused(_)) {
            let matched = metrics.replication.as_ref()?.iter().filter(|(node, _)| **node != self.peer.node);
            let (next, _) = matched.max_by_key(|(_, matched)| **matched)?;
            return self.peer.raft.trigger().transfer_leader(*next).await.ok();
        }
        if config.membership().get_joint_config().len() > 1 {
            let is_committed = config.log_id().map(|id| id.index) <= metrics.last_applied.map(|id| id.index);
            return if is_committed {
                self.change(ChangeMembers::AddVoters([].into()), true).await
            } else {
                None
            };
        }
        let membership = self.peer.machine.read(|state| state.membership().clone());
        for (node, refused) in self.peer.local_node.known_peers.refused(LATELY) {
            let is_known = config.get_node(&node.0).is_some() || membership.invited().contains_key(&node);
            let is_due = is_known && !membership.renewing().contains_key(&node);
            if is_due && !refused.has_rival && refused.lasting >= RIVALS {
                self.begin_renewal(metrics, node).await;
            }
        }
        for node in membership.renewing().keys() {
            self.readmit(metrics, *node).await;
        }
        for node in membership.invited().keys() {
            self.bring_in(metrics, &membership, *node).await;
        }
        Some(())
    }

    async fn begin_renewal(&self, metrics: &RaftMetrics<Types>, node: NodeId) -> Option<()> {
        let found = self.network.inspect(node.0, ANSWER).await.ok()?;
        if found.loss.is_none() && found.refused.is_none() || found.has_other_changes {
            return None;
        }
        self.require_majority(metrics, None, Some(node.0)).await?;
        let invitation = Invitation { address: address(node.0).0, role: MemberRole::Voter, replaces: None };
        self.propose(MemberChange::Renew { node, invitation }).await
    }

    async fn readmit(&self, metrics: &RaftMetrics<Types>, node: NodeId) -> Option<()> {
        let config = &metrics.membership_config;
        if config.get_node(&node.0).is_some() {
            self.require_majority(metrics, None, Some(node.0)).await?;
            let is_voter = config.voter_ids().any(|voter| voter == node.0);
            let gone = [node.0].into();
            let leave =
                if is_voter { ChangeMembers::RemoveVoters(gone) } else { ChangeMembers::RemoveNodes(gone) };
            return self.change(leave, false).await;
        }
        let found = self.network.inspect(node.0, ANSWER).await.ok().filter(|it| !it.has_other_changes)?;
        if found.refused.is_some() || !found.is_empty && found.loss.is_some() {
            return self.network.renew(node.0, found.loss, STEP).await.ok();
        }
        self.propose(MemberChange::Readmit { node, directory: found.directory }).await
    }

    async fn bring_in(
        &self,
        metrics: &RaftMetrics<Types>,
        membership: &Membership,
        node: NodeId,
    ) -> Option<()> {
        let config = &metrics.membership_config;
        if membership.renewing().contains_key(&node) {
            return None;
        }
        if config.get_node(&node.0).is_none() {
            self.network.describe(node.0, ANSWER).await.ok()?;
            return self.peer.raft.add_learner(node.0, address(node.0), false).await.ok().map(drop);
        }
        if config.voter_ids().any(|voter| voter == node.0) {
            return self.propose(MemberChange::Join { node }).await;
        }
        let matched = metrics.replication.as_ref()?.get(&node.0)?.as_ref()?.index;
        if metrics.last_log_index.unwrap_or(0).saturating_sub(matched) > CAUGHT_UP {
            return None;
        }
        self.require_majority(metrics, Some(node.0), None).await?;
        self.change(ChangeMembers::AddVoterIds([node.0].into()), false).await
    }

    /// Whether a majority of the voters answers once one has joined or left.
    async fn require_majority(
        &self,
        metrics: &RaftMetrics<Types>,
        joining: Option<u64>,
        leaving: Option<u64>,
    ) -> Option<()> {
        let voters = metrics.membership_config.voter_ids().chain(joining);
        let voters: BTreeSet<u64> = voters.filter(|voter| Some(*voter) != leaving).collect();
        let mut answering = 0;
        for voter in &voters {
            let answers = *voter == self.peer.node
                || self.network.describe(*voter, ANSWER).await.is_ok_and(|it| it.refused.is_none());
            answering += usize::from(answers);
        }
        (answering > voters.len() / 2).then_some(())
    }

    async fn change(&self, change: ChangeMembers<u64, Address>, retain: bool) -> Option<()> {
        self.peer.raft.change_membership(change, retain).await.ok().map(drop)
    }

    async fn propose(&self, change: MemberChange) -> Option<()> {
        let operation = Operation::ChangeMembers(change);
        let command = Command { caller: None, request: None, at: Timestamp(0), operation };
        self.peer.raft.client_write(Proposal::new(command)).await.ok().map(drop)
    }
}

/// Where a node is listed.
pub(super) fn address(node: u64) -> Address {
    Address(format!("node-{node}:7400"))
}
