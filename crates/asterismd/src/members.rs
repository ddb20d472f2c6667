//! Adds invited nodes to the cluster, removes retired ones, and keeps leadership away from drained ones.
//!
//! This runs on every replica. The replicated state says what is wanted ([`asterism_model::Membership`]), so
//! that a new leader continues where the previous one stopped. Raft's membership says what is the case. Each
//! step is taken only while a majority of the resulting voters answers.
//!
//! A drained node votes, does not stand for election, and transfers leadership if it has it. If there is no
//! leader for some seconds, it stands for election after all: the others may lack entries that only it has,
//! and a cluster without a leader is worse. The same applies to a node whose clock differs too much from the
//! majority's.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{Invitation, MemberChange, MemberRole, Membership, NodeId, Operation, clocks::Gap};
use asterism_raft::{MembershipError, Peer, Replica, Role, Status};
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior, interval},
};
use tracing::{debug, info, warn};

use crate::clock::Clock;

/// How often the membership is checked.
const PACE: Duration = Duration::from_millis(250);
/// How long one step may take.
pub(crate) const STEP: Duration = Duration::from_secs(5);
/// How long a drained node waits for another leader: several elections of the others.
const LEADERLESS: Duration = Duration::from_secs(5);
/// A learner that lacks no more entries than this has caught up. It receives them before its first vote.
pub const CAUGHT_UP: u64 = 64;
/// More voters make every write slower, and tolerate no additional realistic failure.
pub const MAX_VOTERS: usize = 7;

/// What the task works with.
pub struct MembershipTask {
    pub node: NodeId,
    pub replica: Replica,
    pub clock: Clock,
    /// How long a voter may take to answer.
    pub failover: Duration,
}

/// Runs until `stopped`. `advertise` is this node's address for other replicas.
pub async fn run(task: MembershipTask, advertise: String, mut stopped: watch::Receiver<bool>) {
    let mut ticks = interval(PACE);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut logged = BTreeMap::new();
    let mut led_at = Instant::now();
    let mut is_waiting = false;
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            _ = stopped.wait_for(|stopped| *stopped) => {
                // This replica is about to stop answering, and must not become leader.
                return task.replica.allow_election(false);
            }
        }
        let status = task.replica.status();
        if status.members.is_empty() && !is_waiting {
            info!(node = %task.node, "{}", waits_for(task.node, &advertise));
        }
        is_waiting = status.members.is_empty();
        if status.leader.is_some() {
            led_at = Instant::now();
        }
        task.keep_from_leading(led_at.elapsed());
        if status.role == Role::Leader {
            task.reconcile(&status, &mut logged).await;
        } else {
            logged.clear();
        }
    }
}

/// Explains why a node without a cluster does nothing, and what to do.
pub fn waits_for(node: NodeId, advertise: &str) -> String {
    let id = node.0;
    format!(
        "this controller belongs to no cluster yet: add it to a running cluster with `asterctl member add \
        {id}={advertise}`, or create one with `asterctl cluster init`"
    )
}

/// The last message about each node, so that each message is logged once.
pub(crate) type LoggedProblems = BTreeMap<NodeId, String>;

impl MembershipTask {
    fn keep_from_leading(&self, leaderless: Duration) {
        let is_drained = self.replica.read_stale().state.membership().drained().contains(&self.node);
        let is_fit = !is_drained && self.clock.error().is_none();
        self.replica.allow_election(is_fit || leaderless > LEADERLESS);
    }

    async fn reconcile(&self, status: &Status, logged: &mut LoggedProblems) {
        let state = self.replica.read_stale().state;
        let membership = state.membership();
        if membership.drained().contains(&self.node) {
            // The next leader does the rest.
            return self.give_away("is drained", logged).await;
        }
        if self.replica.refusal().is_some() {
            return self.give_away("has lost data", logged).await;
        }
        if let Some(error) = self.clock.error() {
            let why = format!("has a clock that is {} off the majority's", Gap(error.unsigned_abs()));
            return self.give_away(&why, logged).await;
        }
        if self.replica.is_changing() {
            if let Err(error) = self.replica.finish_change(STEP).await {
                debug!(%error, "member change not complete yet");
            }
            // One change at a time: another would be refused.
            return;
        }
        let is_awaited = |node: &NodeId| {
            membership.invited().contains_key(node) || membership.renewing().contains_key(node)
        };
        logged.retain(|node, _| is_awaited(node) || is_member(status, *node));
        self.renew_members(status, membership, logged).await;
        for (node, invitation) in membership.invited() {
            let problem = self.bring_in(*node, invitation, status).await.err();
            log_once(logged, *node, problem);
        }
        for node in leaving(membership, status) {
            let problem = self.take_out(node).await.err();
            log_once(logged, node, problem);
        }
    }

    async fn give_away(&self, why: &str, logged: &mut LoggedProblems) {
        match self.replica.transfer_leadership(None, STEP).await {
            Ok(peer) => info!(to = %peer, why, "leadership transferred"),
            Err(error) => {
                log_once(logged, self.node, Some(format!("{why}, and still leads: {error}")));
            }
        }
    }

    /// One step per call.
    async fn bring_in(&self, node: NodeId, invitation: &Invitation, status: &Status) -> Result<(), String> {
        let Some(member) = status.members.iter().find(|member| member.peer.node == node) else {
            let peer = Peer { node, address: invitation.address.clone() };
            self.replica.add_learner(&peer, STEP).await.map_err(error_text)?;
            info!(member = %peer, "learner added");
            return Ok(());
        };
        let is_there = match invitation.role {
            MemberRole::Learner => true,
            MemberRole::Voter => member.voter,
        };
        let is_replaced = invitation.replaces.is_none_or(|old| !is_member(status, old));
        if is_there && is_replaced {
            info!(member = %member.peer, role = %invitation.role, "member joined");
            return self.propose(MemberChange::Join { node }).await;
        }
        match member.lag {
            Some(lag) if lag <= CAUGHT_UP => {}
            Some(lag) => return Err(format!("controller {node}: it is catching up and lacks {lag} entries")),
            None => return Err(format!("controller {node}: it has not answered yet")),
        }
        let leaving: BTreeSet<NodeId> = invitation.replaces.into_iter().collect();
        VoterSet::ask(&self.replica, self.failover).await.after(Some(node), &leaving)?;
        if leaving.contains(&self.node) {
            let taken = self.replica.transfer_leadership(None, STEP).await;
            return taken.map(drop).map_err(|error| {
                format!("controller {node} replaces the leader, which must hand over first: {error}")
            });
        }
        if let Some(old) = invitation.replaces {
            // First, so that the old node is known as retired even if this leader fails.
            self.propose(MemberChange::Retire { node: old }).await?;
        }
        self.replica.promote(node, invitation.replaces, STEP).await.map_err(error_text)
    }

    async fn take_out(&self, node: NodeId) -> Result<(), String> {
        VoterSet::ask(&self.replica, self.failover).await.after(None, &BTreeSet::from([node]))?;
        if node == self.node {
            let taken = self.replica.transfer_leadership(None, STEP).await;
            return taken.map(drop).map_err(|error| {
                format!("controller {node} must hand over the leadership before it leaves: {error}")
            });
        }
        self.replica.remove_member(node, STEP).await.map_err(error_text)?;
        info!(%node, "member removed");
        Ok(())
    }

    pub(crate) async fn propose(&self, change: MemberChange) -> Result<(), String> {
        let operation = Operation::ChangeMembers(change);
        let proposed = self.replica.propose(operation, None, self.clock.wall(), STEP).await;
        proposed.map(drop).map_err(|error| error.to_string())
    }
}

fn error_text(error: MembershipError) -> String {
    error.to_string()
}

pub(crate) fn is_member(status: &Status, node: NodeId) -> bool {
    status.members.iter().any(|member| member.peer.node == node)
}

/// Retired nodes that are still members. Nodes that are being replaced leave when their successor is
/// promoted.
fn leaving(membership: &Membership, status: &Status) -> Vec<NodeId> {
    let replaced: BTreeSet<NodeId> =
        membership.invited().values().filter_map(|invitation| invitation.replaces).collect();
    let members = status.members.iter().map(|member| member.peer.node);
    members.filter(|node| membership.retired().contains(node) && !replaced.contains(node)).collect()
}

pub(crate) fn log_once(logged: &mut LoggedProblems, node: NodeId, problem: Option<String>) {
    match problem {
        None => drop(logged.remove(&node)),
        Some(problem) if logged.get(&node) == Some(&problem) => {}
        Some(problem) => {
            warn!(%node, problem, "member change waiting");
            logged.insert(node, problem);
        }
    }
}

/// The voters, and which of them answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoterSet {
    pub voters: BTreeSet<NodeId>,
    pub answering: BTreeSet<NodeId>,
}

impl VoterSet {
    /// Asks the voters; they must answer within `deadline`.
    pub async fn ask(replica: &Replica, deadline: Duration) -> Self {
        let answering = replica.answering_voters(deadline).await;
        let members = replica.status().members.into_iter();
        let voters = members.filter(|member| member.voter).map(|member| member.peer.node).collect();
        Self { voters, answering }
    }

    /// The voters after adding one that answers and removing others.
    ///
    /// # Errors
    /// No majority would answer; the message has the numbers.
    pub fn after(&self, joining: Option<NodeId>, leaving: &BTreeSet<NodeId>) -> Result<Self, String> {
        let change = |nodes: &BTreeSet<NodeId>| -> BTreeSet<NodeId> {
            nodes.iter().copied().chain(joining).filter(|node| !leaving.contains(node)).collect()
        };
        let after = Self { voters: change(&self.voters), answering: change(&self.answering) };
        let (all, answer) = (after.voters.len(), after.answering.len());
        let needed = all / 2 + 1;
        if all > 0 && answer >= needed {
            return Ok(after);
        }
        Err(format!(
            "the quorum would be lost: {all} voters would be left, {answer} of them answer now, and {needed} are needed"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: impl IntoIterator<Item = u64>) -> BTreeSet<NodeId> {
        ids.into_iter().map(NodeId).collect()
    }

    fn voter_set(voters: u64, silent: &[u64]) -> VoterSet {
        let voters = nodes(1..=voters);
        let answering = voters.iter().copied().filter(|node| !silent.contains(&node.0)).collect();
        VoterSet { voters, answering }
    }

    #[test]
    fn a_change_goes_through_only_if_a_majority_of_what_is_left_answers() {
        let none = BTreeSet::new();
        for (voters, silent, joining, leaving, is_safe) in [
            (3, vec![], None, nodes([3]), true),
            (3, vec![3], None, nodes([3]), true),
            (3, vec![3], None, nodes([2]), false),
            (2, vec![2], None, nodes([2]), true),
            (1, vec![], None, nodes([1]), false),
            (5, vec![4, 5], None, nodes([3]), false),
            (3, vec![3], Some(NodeId(4)), none.clone(), true),
            (3, vec![3], Some(NodeId(4)), nodes([3]), true),
            (4, vec![3, 4], Some(NodeId(5)), none, true),
            (3, vec![2, 3], Some(NodeId(4)), nodes([1]), false),
        ] {
            let after = voter_set(voters, &silent).after(joining, &leaving);
            assert_eq!(
                after.is_ok(),
                is_safe,
                "{voters} voters, silent {silent:?}, {leaving:?} leave: {after:?}"
            );
        }
    }

    #[test]
    fn a_refusal_has_the_numbers() {
        let refused = voter_set(3, &[3]).after(None, &nodes([2])).unwrap_err();
        let expected =
            "the quorum would be lost: 2 voters would be left, 1 of them answer now, and 2 are needed";
        assert_eq!(refused, expected);
    }
}
