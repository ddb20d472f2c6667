//! Membership changes, one at a time: adding, promoting, demoting and removing nodes.
//!
//! This is only the mechanism. The caller knows the replicated state and decides whether a change is safe (a
//! quorum answers afterwards, the id was never used).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{HostPort, NodeId};
use openraft::{
    AsyncRuntime, ChangeMembers, Instant as _,
    errors::{ClientWriteError, ForwardReason, ForwardToLeader, RaftError},
};
use tokio::sync::MutexGuard;

use super::{InstantOf, Participant, Transport, TypesOf, status::metrics};
use crate::{
    MembershipError, Peer,
    net::Description,
    types::{Address, Types},
};

type ChangeError<T> = RaftError<TypesOf<T>, ClientWriteError<TypesOf<T>>>;
type Change = ChangeMembers<u64, Address>;

impl<T: Transport> Participant<T> {
    /// Adds a node under an id that was never used before, as a learner. Returns once that is committed; the
    /// log follows.
    ///
    /// # Errors
    /// The node doesn't answer, or took part in a cluster already. After [`MembershipError::Unknown`] it may
    /// be a learner: see [`Self::status`], and ask again.
    pub async fn add_learner(&self, peer: &Peer, deadline: Duration) -> Result<(), MembershipError> {
        self.check_running()?;
        let start = InstantOf::<T>::now();
        let rest = || deadline.saturating_sub(start.elapsed());
        let _alone = self.alone(peer.node)?;
        if self.local_node.machine.read(|state| state.membership().retired().contains(&peer.node)) {
            return Err(refused(
                peer.node,
                "it was removed, and its id can't be used again".to_owned(),
                "a new node id",
            ));
        }
        let (node, address) = (peer.node.0, Address(peer.address.clone()));
        match metrics(&self.raft).membership_config.get_node(&node) {
            Some(known) if *known == address => return Ok(()),
            Some(known) => {
                return Err(refused(peer.node, format!("it is a member at {known}"), "a new node id"));
            }
            None => self.require_pristine(peer, rest()).await?,
        }
        let learn = self.raft.add_learner(node, address, false);
        self.changed(peer.node, T::Runtime::timeout(rest(), learn).await, deadline)
    }

    /// Promotes a learner to voter, and removes `replaced` in the same step. A majority of both the old and
    /// the new membership must agree.
    ///
    /// # Errors
    /// The node is not a member. After [`MembershipError::Unknown`] see [`Self::status`], and ask
    /// again.
    pub async fn promote(
        &self,
        node: NodeId,
        replaced: Option<NodeId>,
        deadline: Duration,
    ) -> Result<(), MembershipError> {
        self.check_running()?;
        let _alone = self.alone(node)?;
        self.require_member(node)?;
        let mut steps = vec![Change::AddVoterIds(BTreeSet::from([node.0]))];
        let membership = metrics(&self.raft).membership_config;
        if let Some(replaced) = replaced
            && membership.get_node(&replaced.0).is_some()
        {
            steps.push(leave(replaced, membership.voter_ids().any(|voter| voter == replaced.0)));
        }
        self.change(node, Change::Batch(steps), false, deadline).await
    }

    /// Demotes a voter to a learner.
    ///
    /// # Errors
    /// The node is not a member, or is the only voter. After [`MembershipError::Unknown`] see
    /// [`Self::status`], and ask again.
    pub async fn demote(&self, node: NodeId, deadline: Duration) -> Result<(), MembershipError> {
        self.check_running()?;
        let _alone = self.alone(node)?;
        self.require_member(node)?;
        self.require_other_voter(node)?;
        self.change(node, Change::RemoveVoters([node.0].into()), true, deadline).await
    }

    /// Removes a node permanently. A leader that removes itself transfers leadership afterwards.
    ///
    /// # Errors
    /// The node is not a member, or is the only voter. After [`MembershipError::Unknown`] see
    /// [`Self::status`], and ask again.
    pub async fn remove_member(&self, node: NodeId, deadline: Duration) -> Result<(), MembershipError> {
        self.check_running()?;
        let _alone = self.alone(node)?;
        self.require_member(node)?;
        self.require_other_voter(node)?;
        let is_voter = metrics(&self.raft).membership_config.voter_ids().any(|voter| voter == node.0);
        self.change(node, leave(node, is_voter), false, deadline).await
    }

    /// Writes a member's new address into the list of members. Only one of [`crate::Replica::moved`].
    ///
    /// # Errors
    /// As of any change of the members.
    pub async fn move_member(&self, peer: &Peer, deadline: Duration) -> Result<(), MembershipError> {
        self.check_running()?;
        let _alone = self.alone(peer.node)?;
        self.require_member(peer.node)?;
        let nodes = [(peer.node.0, Address(peer.address.clone()))].into();
        self.change(peer.node, Change::SetNodes(nodes), true, deadline).await
    }

    /// Completes a change that an earlier leader left unfinished, if there is one.
    ///
    /// # Errors
    /// As of any change.
    pub async fn finish_change(&self, deadline: Duration) -> Result<(), MembershipError> {
        if !self.is_left_half_done() {
            return Ok(());
        }
        let own = self.node();
        let _alone = self.alone(own)?;
        // Moves to the change's target membership, and changes nothing else.
        self.change(own, Change::AddVoters(BTreeMap::new()), true, deadline).await
    }

    /// Whether a change is half done: two sets of voters count.
    pub fn is_changing(&self) -> bool {
        metrics(&self.raft).membership_config.membership().get_joint_config().len() > 1
    }

    /// Whether the previous leader left a change unfinished: it is committed, and no task is completing it.
    /// An uncommitted change still waits for its voters.
    fn is_left_half_done(&self) -> bool {
        let metrics = metrics(&self.raft);
        let applied = metrics.last_applied.map(|id| id.index);
        let changed = metrics.membership_config.log_id().as_ref().map(|id| id.index);
        self.is_changing() && changed <= applied
    }

    /// Whether a node answers under its name, and knows of no members yet.
    ///
    /// # Errors
    /// A message that describes the problem.
    async fn require_pristine(&self, peer: &Peer, deadline: Duration) -> Result<(), MembershipError> {
        let asked = self.transport.describe(peer, deadline).await;
        let Description { members, .. } = asked.map_err(|error| {
            refused(peer.node, format!("at {}: {error}", peer.address), "a node that answers")
        })?;
        // The node may have been informed although its confirmation was lost.
        let knows_membership =
            || members.get(&peer.node.0) == Some(&peer.address) && self.is_of_ours(&members);
        if members.is_empty() || knows_membership() {
            return Ok(());
        }
        let expected = "a new node id with an empty data directory";
        Err(refused(peer.node, "it has been a member of a cluster".to_owned(), expected))
    }

    /// Whether all other members that the node knows are members of this cluster.
    fn is_of_ours(&self, members: &BTreeMap<u64, String>) -> bool {
        let own = self.local_node.addresses.own();
        members.get(&self.node().0).is_some_and(|address| HostPort::are_same(address, own))
    }

    fn require_member(&self, node: NodeId) -> Result<(), MembershipError> {
        let membership = metrics(&self.raft).membership_config;
        if membership.get_node(&node.0).is_some() {
            return Ok(());
        }
        let members: Vec<String> = membership.nodes().map(|(node, _)| NodeId(*node).to_string()).collect();
        let expected = format!("one of {}", members.join(", "));
        Err(MembershipError::Refused { node, problem: "it is not a member".to_owned(), expected })
    }

    fn require_other_voter(&self, node: NodeId) -> Result<(), MembershipError> {
        let membership = metrics(&self.raft).membership_config;
        if membership.voter_ids().any(|voter| voter != node.0) {
            return Ok(());
        }
        Err(refused(node, "it is the only voter".to_owned(), "another voter to be added first"))
    }

    async fn change(
        &self,
        node: NodeId,
        change: Change,
        retain: bool,
        deadline: Duration,
    ) -> Result<(), MembershipError> {
        let changed = T::Runtime::timeout(deadline, self.raft.change_membership(change, retain)).await;
        self.changed(node, changed, deadline)
    }

    fn alone(&self, node: NodeId) -> Result<MutexGuard<'_, ()>, MembershipError> {
        self.changing_members.try_lock().map_err(|_| MembershipError::Refused {
            node,
            problem: "another change of the members is in progress".to_owned(),
            expected: "one change at a time".to_owned(),
        })
    }

    fn changed<A, E>(
        &self,
        node: NodeId,
        change: Result<Result<A, ChangeError<T>>, E>,
        deadline: Duration,
    ) -> Result<(), MembershipError> {
        match change {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward)))) => {
                let leader = match forward.reason {
                    ForwardReason::NotLeader => forwarded(&forward),
                    ForwardReason::LeadershipTransfer | ForwardReason::LeaseExpired => None,
                };
                Err(MembershipError::NotLeader { leader })
            }
            Ok(Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error)))) => {
                Err(refused(node, error.to_string(), "one change of the members at a time"))
            }
            Ok(Err(RaftError::APIError(error))) => {
                Err(MembershipError::Unknown { reason: error.to_string() })
            }
            Ok(Err(RaftError::Fatal(fatal))) => {
                Err(MembershipError::Unknown { reason: self.stopped(&fatal).to_string() })
            }
            Err(_) => {
                let reason = format!("not done within {} ms", deadline.as_millis());
                Err(MembershipError::Unknown { reason })
            }
        }
    }
}

/// Out of the cluster; a voter that isn't retained as a learner is gone with its vote.
fn leave(node: NodeId, is_voter: bool) -> Change {
    if is_voter { Change::RemoveVoters([node.0].into()) } else { Change::RemoveNodes([node.0].into()) }
}

fn refused(node: NodeId, problem: String, expected: &str) -> MembershipError {
    MembershipError::Refused { node, problem, expected: expected.to_owned() }
}

pub fn forwarded<R: AsyncRuntime>(forward: &ForwardToLeader<Types<R>>) -> Option<Peer> {
    let node = NodeId(forward.leader_id?);
    Some(Peer { node, address: forward.leader_node.as_ref()?.0.clone() })
}
