//! Changes of the membership that operators request. They are checked here, written to the replicated state,
//! and carried out by [`asterism_raft::membership`].

use std::{collections::BTreeSet, time::Duration};

use asterism_api::{ApiError, FieldError, Reason, v1};
use asterism_model::{
    Caller, HostPort, Invitation, MemberChange, MemberRole, Name, NodeId, Operation,
    clocks::{CLOCK_TOLERANCE_MS, Gap},
};
use asterism_raft::{MemberStatus, MembershipError, Peer, Status, TransferError, membership::VoterSet};
use tokio::time::{Instant, sleep};
use v1::change_members_request::Change;

use super::propose::Proposer;
use crate::{
    base::consensus::{Consensus, DEADLINE},
    controller::members::MAX_VOTERS,
    monitoring::status::Statuses,
};

/// How long a transfer of leadership may take, including the time for a voter to catch up.
const HAND_OVER: Duration = Duration::from_secs(10);
/// How long a removal may take, including earlier changes.
const REMOVAL: Duration = Duration::from_secs(15);
/// The interval for checking a removal.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Changes the membership, and transfers leadership.
pub struct Members {
    cluster: Name,
    consensus: Consensus,
    proposer: Proposer,
    statuses: Statuses,
}

/// What carries out a request that has passed its checks.
enum Step {
    /// The request is already fulfilled.
    None,
    Propose(MemberChange),
    Demote(NodeId),
    Remove(NodeId),
}

/// The step, with warnings.
type Checked = Result<(Step, Vec<String>), ApiError>;

impl Members {
    pub fn new(cluster: Name, consensus: Consensus, proposer: Proposer, statuses: Statuses) -> Self {
        Self { cluster, consensus, proposer, statuses }
    }

    pub async fn change_membership(
        &self,
        caller: &Caller,
        request: v1::ChangeMembersRequest,
    ) -> Result<v1::ChangeMembersResponse, ApiError> {
        let (step, warnings) = self.check(request).await?;
        match step {
            Step::None => {}
            Step::Propose(change) => self.propose_change(caller, change).await?,
            Step::Demote(node) => {
                self.hand_over_before_leaving(node).await?;
                let participant = self.consensus.replica.participant();
                participant.demote(node, DEADLINE).await.map_err(membership_failure)?;
            }
            Step::Remove(node) => {
                self.hand_over_before_leaving(node).await?;
                self.propose_change(caller, MemberChange::Retire { node }).await?;
                self.wait_until_gone(node).await?;
            }
        }
        Ok(v1::ChangeMembersResponse { cluster: self.cluster.to_string(), warnings })
    }

    /// Whether the request would change anything, and its warnings.
    pub async fn preview(&self, request: v1::ChangeMembersRequest) -> Result<(bool, Vec<String>), ApiError> {
        let ((step, warnings), state) = (self.check(request).await?, self.consensus.state());
        let is_change = match step {
            Step::None => false,
            Step::Propose(change) => {
                state.after(&Operation::ChangeMembers(change))?.membership() != state.membership()
            }
            Step::Demote(_) | Step::Remove(_) => true,
        };
        Ok((is_change, warnings))
    }

    async fn check(&self, request: v1::ChangeMembersRequest) -> Checked {
        match request.change.ok_or_else(|| FieldError::new("change", "missing"))? {
            Change::Add(add) => self.check_addition(&add, None).await,
            Change::Replace(v1::ReplaceMember { node, by }) => {
                let by = by.ok_or_else(|| FieldError::new("replace.by", "missing"))?;
                self.check_addition(&by, Some(NodeId(node))).await
            }
            Change::Promote(node) => self.check_promotion(NodeId(node)),
            Change::Demote(node) => self.check_demotion(NodeId(node), request.force).await,
            Change::Remove(node) => self.check_removal(NodeId(node), request.force).await,
            Change::Drain(node) => self.check_drain(NodeId(node), request.force).await,
            Change::Undrain(node) => {
                Ok((Step::Propose(MemberChange::Undrain { node: NodeId(node) }), Vec::new()))
            }
        }
    }

    async fn check_addition(&self, add: &v1::AddMember, replaces: Option<NodeId>) -> Checked {
        let node = NodeId(add.node);
        if node.0 == 0 {
            return Err(FieldError::new("node", "0 is not a node id; expected 1 or more").into());
        }
        let address = HostPort::reachable(&add.address).map_err(|error| FieldError::new("address", error))?;
        let add = &v1::AddMember { address: address.to_string(), ..add.clone() };
        let role = if add.as_learner { MemberRole::Learner } else { MemberRole::Voter };
        let status = self.consensus.status();
        let view = self.consensus.replica.read_stale();
        let membership = view.state.membership();
        if let Some(known) = status.member(node) {
            if replaces.is_none() && self.was_rebuilt(known, &add.address).await {
                self.check_departure(node, false).await?;
                let invitation = Invitation { address: add.address.clone(), role, replaces };
                return Ok((Step::Propose(MemberChange::Renew { node, invitation }), Vec::new()));
            }
            return self.is_there_already(known, add, replaces, &status);
        }
        let invited = membership.invited().iter().map(|(node, invited)| (*node, &invited.address));
        let members = status.members.iter().map(|member| (member.peer.node, &member.peer.address));
        let mut others =
            members.chain(invited).filter(|(other, _)| *other != node && Some(*other) != replaces);
        if let Some((other, _)) = others.find(|(_, address)| HostPort::are_same(address, &add.address)) {
            let problem = format!(
                "{} is the address of controller {other}; each controller needs its own",
                add.address
            );
            return Err(refused(Reason::MemberKnown, problem));
        }
        if let Some(old) = replaces
            && !membership.retired().contains(&old)
        {
            require_voter(&status, old)?;
        }
        let voters = status.members.iter().filter(|member| member.voter).count();
        let to_be = membership.invited().iter().filter(|(other, invited)| {
            invited.role == MemberRole::Voter && invited.replaces.is_none() && **other != node
        });
        let voters = voters + to_be.count() + usize::from(!add.as_learner && replaces.is_none());
        if voters > MAX_VOTERS {
            let problem = format!(
                "{voters} voters are too many; expected {MAX_VOTERS} at most: add the controller as a learner, or replace \
                another"
            );
            return Err(refused(Reason::TooManyVoters, problem));
        }
        let invitation = Invitation { address: add.address.clone(), role, replaces };
        let warning = even(voters).filter(|_| role == MemberRole::Voter);
        Ok((Step::Propose(MemberChange::Invite { node, invitation }), warning.into_iter().collect()))
    }

    /// Whether a member is silent, and its node answers at another address with an empty data directory.
    async fn was_rebuilt(&self, known: &MemberStatus, address: &str) -> bool {
        let replica = &self.consensus.replica;
        let new = Peer { node: known.peer.node, address: address.to_owned() };
        !HostPort::are_same(&known.peer.address, address)
            && replica.participant().inspect(&known.peer).await.is_err()
            && replica.participant().inspect(&new).await.is_ok_and(|found| found.is_empty)
    }

    /// Whether the request is already fulfilled, as for a retry.
    fn is_there_already(
        &self,
        known: &MemberStatus,
        add: &v1::AddMember,
        replaces: Option<NodeId>,
        status: &Status,
    ) -> Checked {
        let node = known.peer.node;
        if !HostPort::are_same(&known.peer.address, &add.address) {
            let problem = format!(
                "controller {node} is a member at {}. If it moved, set `advertise` in its configuration to {} and start it \
                there: the cluster learns the new address from it. If its data directory is empty, start it there and \
                repeat this command. A new node needs an id that was never used",
                known.peer.address, add.address
            );
            return Err(refused(Reason::MemberKnown, problem));
        }
        match replaces.filter(|old| status.member(*old).is_some()) {
            Some(old) if !self.is_replacing(node, old) => {
                let problem = format!(
                    "controller {node} is already a member, as is controller {old}; remove controller {old} instead"
                );
                Err(refused(Reason::MemberKnown, problem))
            }
            Some(_) | None => Ok((Step::None, vec![format!("controller {node} is already a member")])),
        }
    }

    fn is_replacing(&self, node: NodeId, old: NodeId) -> bool {
        let view = self.consensus.replica.read_stale();
        view.state.membership().invited().get(&node).is_some_and(|invited| invited.replaces == Some(old))
    }

    fn check_promotion(&self, node: NodeId) -> Checked {
        let status = self.consensus.status();
        let view = self.consensus.replica.read_stale();
        let invited = view.state.membership().invited().get(&node);
        let address = match (status.member(node), invited) {
            (Some(member), _) if member.voter => {
                return Ok((Step::None, vec![format!("controller {node} is already a voter")]));
            }
            (_, Some(invited)) => invited.address.clone(),
            (Some(member), None) => member.peer.address.clone(),
            (None, None) => return Err(unknown(&status, node)),
        };
        let voters = status.members.iter().filter(|member| member.voter).count() + 1;
        if voters > MAX_VOTERS {
            let problem = format!("{voters} voters are too many; expected {MAX_VOTERS} at most");
            return Err(refused(Reason::TooManyVoters, problem));
        }
        let replaces = invited.and_then(|invited| invited.replaces);
        let invitation = Invitation { address, role: MemberRole::Voter, replaces };
        Ok((Step::Propose(MemberChange::Invite { node, invitation }), even(voters).into_iter().collect()))
    }

    async fn check_demotion(&self, node: NodeId, force: bool) -> Checked {
        let status = self.consensus.status();
        let member = status.member(node).ok_or_else(|| unknown(&status, node))?;
        if !member.voter {
            return Ok((Step::None, vec![format!("controller {node} is already a learner")]));
        }
        Ok((Step::Demote(node), self.check_departure(node, force).await?))
    }

    async fn check_removal(&self, node: NodeId, force: bool) -> Checked {
        let status = self.consensus.status();
        let view = self.consensus.replica.read_stale();
        let membership = view.state.membership();
        let is_invited = membership.invited().contains_key(&node);
        let Some(member) = status.member(node) else {
            if membership.retired().contains(&node) {
                return Ok((Step::None, vec![format!("controller {node} is already removed")]));
            }
            if is_invited {
                return Ok((Step::Propose(MemberChange::Retire { node }), Vec::new()));
            }
            return Err(unknown(&status, node));
        };
        let warnings = if member.voter { self.check_departure(node, force).await? } else { Vec::new() };
        Ok((Step::Remove(node), warnings))
    }

    /// This controller's own [`crate::controller::members`] task may do the removal first.
    async fn wait_until_gone(&self, node: NodeId) -> Result<(), ApiError> {
        let start = Instant::now();
        loop {
            if self.consensus.status().member(node).is_none() {
                return Ok(());
            }
            match self.consensus.replica.participant().remove_member(node, DEADLINE).await {
                Ok(()) => return Ok(()),
                Err(MembershipError::Refused { .. }) if start.elapsed() < REMOVAL => {
                    sleep(POLL_INTERVAL).await
                }
                Err(error) => return Err(membership_failure(error)),
            }
        }
    }

    async fn check_drain(&self, node: NodeId, force: bool) -> Checked {
        let status = self.consensus.status();
        require_voter(&status, node)?;
        let voters = status.members.iter().filter(|member| member.voter);
        let voters: BTreeSet<NodeId> = voters.map(|member| member.peer.node).collect();
        let view = self.consensus.replica.read_stale();
        let before = view.state.membership().drained();
        let drained = voters.iter().filter(|voter| **voter == node || before.contains(voter)).count();
        // Then every majority has at least one controller that may lead.
        let most = (voters.len() - 1) / 2;
        if drained > most {
            let problem = format!(
                "{drained} of {} voters would be drained, so a majority might consist of drained controllers \
                 only; expected {most} at most",
                voters.len()
            );
            return Err(refused(Reason::AllDrained, problem));
        }
        let step = Step::Propose(MemberChange::Drain { node });
        if before.contains(&node) {
            return Ok((step, Vec::new()));
        }
        match VoterSet::ask(self.consensus.replica.participant()).await.check_drain(node, before) {
            Err(problem) if !force => Err(refused(Reason::QuorumAtRisk, problem)),
            checked => Ok((step, checked.err().into_iter().collect())),
        }
    }

    pub async fn transfer_leadership(
        &self,
        to: Option<u64>,
    ) -> Result<v1::TransferLeadershipResponse, ApiError> {
        let to = to.map(NodeId);
        let status = self.consensus.status();
        let taken = match status.member(self.consensus.node) {
            Some(own) if to == Some(self.consensus.node) => own.peer.clone(),
            Some(_) | None => {
                if let Some(member) = to.and_then(|to| status.member(to)) {
                    self.check_clock(&member.peer).await?;
                }
                self.consensus.replica.transfer_leadership(to, HAND_OVER).await.map_err(transfer_failure)?
            }
        };
        Ok(v1::TransferLeadershipResponse { leader: taken.node.0, address: taken.address })
    }

    /// Whether another node would lead. Only the transfer itself shows whether that node catches up in time.
    pub async fn preview_transfer(&self, to: Option<u64>) -> Result<bool, ApiError> {
        let status = self.consensus.status();
        let Some(to) = to.map(NodeId) else {
            let mut others = status.members.iter().filter(|member| member.peer.node != status.node);
            let has_other = others.any(|member| member.voter && !member.disk_hangs);
            return has_other.then_some(true).ok_or_else(|| transfer_failure(TransferError::NoTarget));
        };
        let member = require_voter(&status, to)?;
        if member.disk_hangs {
            return Err(transfer_failure(TransferError::disk_hangs(to)));
        }
        self.check_clock(&member.peer).await?;
        Ok(to != self.consensus.node)
    }

    /// A node with a wrong clock would transfer leadership back at once. The transfer itself reports a node
    /// that does not answer.
    async fn check_clock(&self, peer: &Peer) -> Result<(), ApiError> {
        let asked = Instant::now();
        let Ok(status) = self.statuses.ask(peer).await else { return Ok(()) };
        let (Some(ahead), _) = self.statuses.clock_of(&status, asked.elapsed()) else { return Ok(()) };
        let its = self.consensus.clock.machine().0.saturating_add_signed(ahead);
        let agreed = self.consensus.clock.wall().0;
        if its.abs_diff(agreed) <= CLOCK_TOLERANCE_MS {
            return Ok(());
        }
        let way = if its > agreed { "ahead of" } else { "behind" };
        let problem = format!(
            "the clock of controller {} is {} {way} the majority's, so it would not lead: correct the clock, and run chrony \
            or another NTP client there",
            peer.node,
            Gap(its.abs_diff(agreed))
        );
        Err(refused(Reason::WrongClock, problem))
    }

    /// A leader that is about to lose its vote transfers leadership first; the next leader is then asked
    /// again.
    async fn hand_over_before_leaving(&self, node: NodeId) -> Result<(), ApiError> {
        if node != self.consensus.node {
            return Ok(());
        }
        let taken =
            self.consensus.replica.transfer_leadership(None, HAND_OVER).await.map_err(transfer_failure)?;
        Err(ApiError::NotLeader { leader: Some((taken.node, taken.address)) })
    }

    /// Whether the others keep a quorum without it.
    async fn check_departure(&self, node: NodeId, force: bool) -> Result<Vec<String>, ApiError> {
        let voter_set = VoterSet::ask(self.consensus.replica.participant()).await;
        match voter_set.after(None, &BTreeSet::from([node])) {
            Ok(after) => Ok(even(after.voters.len()).into_iter().collect()),
            Err(problem) if force => Ok(vec![problem]),
            Err(problem) => Err(refused(Reason::QuorumAtRisk, problem)),
        }
    }

    async fn propose_change(&self, caller: &Caller, change: MemberChange) -> Result<(), ApiError> {
        tracing::info!(?change, by = %caller, "member change requested");
        self.proposer.commit(caller.clone(), Operation::ChangeMembers(change)).await.map(drop)
    }
}

fn require_voter(status: &Status, node: NodeId) -> Result<&MemberStatus, ApiError> {
    let member = status.member(node).ok_or_else(|| unknown(status, node))?;
    if member.voter {
        return Ok(member);
    }
    Err(refused(Reason::NotAVoter, format!("controller {node} is a learner; expected a voter")))
}

fn unknown(status: &Status, node: NodeId) -> ApiError {
    let members: Vec<String> = status.members.iter().map(|member| member.peer.node.to_string()).collect();
    refused(
        Reason::UnknownMember,
        format!("controller {node} is not a member; expected one of {}", members.join(", ")),
    )
}

/// An even number of voters tolerates no more failures than one voter less, and each write needs one more
/// confirmation.
fn even(voters: usize) -> Option<String> {
    (voters > 0 && voters.is_multiple_of(2)).then(|| {
        format!(
            "{voters} voters tolerate the loss of {}, the same as {}; 1, 3, 5 or 7 are better",
            voters / 2 - 1,
            voters - 1
        )
    })
}

fn refused(reason: Reason, problem: String) -> ApiError {
    ApiError::Members { reason, problem }
}

fn membership_failure(error: MembershipError) -> ApiError {
    match error {
        MembershipError::NotLeader { leader } => {
            ApiError::NotLeader { leader: leader.map(|peer| (peer.node, peer.address)) }
        }
        error @ MembershipError::Refused { .. } => refused(Reason::MemberChange, error.to_string()),
        MembershipError::Unknown { reason } => ApiError::OutcomeUnknown(reason),
        MembershipError::Stopped(why) => ApiError::Stopped(why.to_string()),
    }
}

fn transfer_failure(error: TransferError) -> ApiError {
    match error {
        TransferError::NotLeader { leader } => {
            ApiError::NotLeader { leader: leader.map(|peer| (peer.node, peer.address)) }
        }
        error @ (TransferError::Target { .. }
        | TransferError::NoTarget
        | TransferError::NotTaken { .. }
        | TransferError::TakenByAnother { .. }) => refused(Reason::NotTakenOver, error.to_string()),
        TransferError::Stopped(why) => ApiError::Stopped(why.to_string()),
    }
}
