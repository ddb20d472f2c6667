//! Adds invited nodes to the cluster, removes retired ones, and keeps leadership away from drained ones.
//!
//! This runs on every replica. The replicated state says what is wanted ([`asterism_model::Membership`]), so
//! that a new leader continues where the previous one stopped. Raft's membership says what is the case. Each
//! step is taken only while a majority of the resulting voters answers.
//!
//! A drained node votes, does not stand for election, and transfers leadership if it has it. If there is no
//! leader for some seconds, it stands for election after all: the others may lack entries that only it has,
//! and a cluster without a leader is worse. The same applies to a node whose clock differs too much from the
//! majority's. A node whose disk hangs transfers leadership too, and never stands.

mod renewal;
mod voters;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use asterism_model::{Invitation, MemberChange, MemberRole, Membership, NodeId, clocks::Gap};
use openraft::Instant as _;
use tracing::{debug, info, warn};

pub(crate) use self::renewal::RECENT;
pub use self::voters::VoterSet;
use crate::{MembershipError, Participant, Peer, Role, Status, Transport, participant::InstantOf};

/// How often the membership is checked.
pub const PACE: Duration = Duration::from_millis(250);
/// How long one step may take.
pub const STEP: Duration = Duration::from_secs(5);
/// How long a drained node waits for another leader: several elections of the others.
const LEADERLESS: Duration = Duration::from_secs(5);
/// A learner that lacks no more entries than this has caught up. It receives them before its first vote.
pub const CAUGHT_UP: u64 = 64;

/// What the task needs from the program that runs it: the daemon, or a simulation.
pub trait Controller: Send + Sync {
    /// How far this node's clock is from the majority's, in milliseconds, if that is too far to lead.
    fn clock_error(&self) -> Option<i64>;

    fn propose(&self, change: MemberChange) -> impl Future<Output = Result<(), String>> + Send;

    /// Returns the new leader.
    fn transfer_leadership(&self) -> impl Future<Output = Result<Peer, String>> + Send;
}

pub struct MembershipTask<T: Transport, C> {
    participant: Arc<Participant<T>>,
    controller: C,
    /// When a leader was last known.
    led_at: InstantOf<T>,
    /// The last message about each node, so that each message is logged once.
    logged: BTreeMap<NodeId, String>,
}

impl<T: Transport, C: Controller> MembershipTask<T, C> {
    pub fn new(participant: Arc<Participant<T>>, controller: C) -> Self {
        Self { participant, controller, led_at: InstantOf::<T>::now(), logged: BTreeMap::new() }
    }

    /// Takes the next step for each node. Call it every [`PACE`].
    pub async fn step(&mut self) {
        let status = self.participant.status();
        let membership = self.participant.local_node.machine.read(|state| state.membership().clone());
        if status.leader.is_some() {
            self.led_at = InstantOf::<T>::now();
        }
        let is_fit = !membership.drained().contains(&status.node) && self.controller.clock_error().is_none();
        self.participant.allow_election(is_fit || self.led_at.elapsed() > LEADERLESS);
        if status.role == Role::Leader {
            self.reconcile(&status, &membership).await;
        } else {
            self.logged.clear();
        }
    }

    async fn reconcile(&mut self, status: &Status, membership: &Membership) {
        if membership.drained().contains(&self.participant.node()) {
            // The next leader does the rest.
            return self.give_away("is drained").await;
        }
        if self.participant.local_node.gate.refusal().is_some() {
            return self.give_away("has lost data").await;
        }
        if self.participant.local_node.log.hangs() {
            return self.give_away("has a disk that hangs").await;
        }
        if let Some(error) = self.controller.clock_error() {
            let why = format!("has a clock that is {} off the majority's", Gap(error.unsigned_abs()));
            return self.give_away(&why).await;
        }
        if self.participant.is_changing() {
            if let Err(error) = self.participant.finish_change(STEP).await {
                debug!(%error, "member change not complete yet");
            }
            // One change at a time: another would be refused.
            return;
        }
        let is_awaited = |node: &NodeId| {
            membership.invited().contains_key(node) || membership.renewing().contains_key(node)
        };
        self.logged.retain(|node, _| is_awaited(node) || status.member(*node).is_some());
        self.renew_members(status, membership).await;
        for (node, invitation) in membership.invited() {
            let problem = self.bring_in(*node, invitation, status).await.err();
            self.log_once(*node, problem);
        }
        for node in leaving(membership, status) {
            let problem = self.take_out(node).await.err();
            self.log_once(node, problem);
        }
    }

    async fn give_away(&mut self, why: &str) {
        match self.controller.transfer_leadership().await {
            Ok(peer) => info!(to = %peer, why, "leadership transferred"),
            Err(error) => {
                self.log_once(self.participant.node(), Some(format!("{why}, and still leads: {error}")));
            }
        }
    }

    /// One step per call.
    async fn bring_in(&self, node: NodeId, invitation: &Invitation, status: &Status) -> Result<(), String> {
        let Some(member) = status.member(node) else {
            let peer = Peer { node, address: invitation.address.clone() };
            self.participant.add_learner(&peer, STEP).await.map_err(error_text)?;
            info!(member = %peer, "learner added");
            return Ok(());
        };
        let is_there = match invitation.role {
            MemberRole::Learner => true,
            MemberRole::Voter => member.voter,
        };
        let is_replaced = invitation.replaces.is_none_or(|old| status.member(old).is_none());
        if is_there && is_replaced {
            info!(member = %member.peer, role = %invitation.role, "member joined");
            return self.controller.propose(MemberChange::Join { node }).await;
        }
        match member.lag {
            _ if member.disk_hangs => return Err(format!("controller {node}: its disk hangs")),
            Some(lag) if lag <= CAUGHT_UP => {}
            Some(lag) => return Err(format!("controller {node}: it is catching up and lacks {lag} entries")),
            None => return Err(format!("controller {node}: it has not answered yet")),
        }
        let leaving: BTreeSet<NodeId> = invitation.replaces.into_iter().collect();
        VoterSet::ask(&self.participant).await.after(Some(node), &leaving)?;
        if leaving.contains(&self.participant.node()) {
            let taken = self.controller.transfer_leadership().await;
            return taken.map(drop).map_err(|error| {
                format!("controller {node} replaces the leader, which must hand over first: {error}")
            });
        }
        if let Some(old) = invitation.replaces {
            // First, so that the old node is known as retired even if this leader fails.
            self.controller.propose(MemberChange::Retire { node: old }).await?;
        }
        self.participant.promote(node, invitation.replaces, STEP).await.map_err(error_text)
    }

    async fn take_out(&self, node: NodeId) -> Result<(), String> {
        VoterSet::ask(&self.participant).await.after(None, &BTreeSet::from([node]))?;
        if node == self.participant.node() {
            let taken = self.controller.transfer_leadership().await;
            return taken.map(drop).map_err(|error| {
                format!("controller {node} must hand over the leadership before it leaves: {error}")
            });
        }
        self.participant.remove_member(node, STEP).await.map_err(error_text)?;
        info!(%node, "member removed");
        Ok(())
    }

    fn log_once(&mut self, node: NodeId, problem: Option<String>) {
        match problem {
            None => drop(self.logged.remove(&node)),
            Some(problem) if self.logged.get(&node) == Some(&problem) => {}
            Some(problem) => {
                warn!(%node, problem, "member change waiting");
                self.logged.insert(node, problem);
            }
        }
    }
}

fn error_text(error: MembershipError) -> String {
    error.to_string()
}

/// Retired nodes that are still members. Nodes that are being replaced leave when their successor is
/// promoted.
fn leaving(membership: &Membership, status: &Status) -> Vec<NodeId> {
    let replaced: BTreeSet<NodeId> =
        membership.invited().values().filter_map(|invitation| invitation.replaces).collect();
    let members = status.members.iter().map(|member| member.peer.node);
    members.filter(|node| membership.retired().contains(node) && !replaced.contains(node)).collect()
}
