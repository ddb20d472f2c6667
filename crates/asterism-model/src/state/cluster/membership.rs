//! What the state records about the controllers' cluster, in addition to Raft's list of voters and learners:
//! invited nodes, drained nodes, and used ids.
//!
//! Raft's list contains only current members, so it can't tell a removed id from one that was never used.
//! This record is part of snapshots and backups, so an id stays used in all of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};

use crate::{
    base::id::{DirectoryId, NodeId},
    state::{networks::network::is_default, requests::refusal::Refusal},
};

/// The most nodes that may be invited at once. An operator adds controllers one by one, so a few are enough.
pub const MAX_INVITED: usize = 16;

/// The invited, drained, removed and rejoining controllers. Raft's own list has the voters and learners.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Membership {
    /// Nodes that the leader should add as members.
    #[serde(default, skip_serializing_if = "is_default")]
    invited: BTreeMap<NodeId, Invitation>,
    /// Members that must not lead.
    #[serde(default, skip_serializing_if = "is_default")]
    drained: BTreeSet<NodeId>,
    /// Removed nodes. Their ids are never used again.
    #[serde(default, skip_serializing_if = "is_default")]
    retired: BTreeSet<NodeId>,
    /// Nodes that must rejoin with a new data directory, each with its former role.
    #[serde(default, skip_serializing_if = "is_default")]
    renewing: BTreeMap<NodeId, Invitation>,
    /// Nodes that have rejoined with a new data directory.
    #[serde(default, skip_serializing_if = "is_default")]
    readmitted: BTreeMap<NodeId, Readmission>,
}

/// The data directory with which a node last rejoined. Any other directory is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readmission {
    pub directory: DirectoryId,
    /// How often the node was readmitted. A higher number is newer information.
    pub count: u64,
}

/// The address and role of an invited node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The node's address, as `host:port`.
    pub address: String,
    pub role: MemberRole,
    /// The member that leaves in the same step in which this one becomes a voter.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replaces: Option<NodeId>,
}

/// The role of a controller in Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum MemberRole {
    Voter,
    /// Receives the log and doesn't vote.
    Learner,
}

/// A change of the membership. Raft decides who votes; the proposer of such a change has checked that the
/// quorum is not lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberChange {
    /// Invites a node, or changes the role of an invited one.
    Invite { node: NodeId, invitation: Invitation },
    /// An invited node has reached its role.
    Join { node: NodeId },
    /// Retires the node's id, and withdraws its invitation.
    Retire { node: NodeId },
    /// Forbids the node to lead.
    Drain { node: NodeId },
    /// Lets the node lead again.
    Undrain { node: NodeId },
    /// The node has lost acknowledged data. It must leave consensus, and rejoin with an empty data directory.
    Renew { node: NodeId, invitation: Invitation },
    /// The node has left consensus. From now on, only this new data directory is accepted.
    Readmit { node: NodeId, directory: DirectoryId },
}

impl MemberChange {
    pub fn node(&self) -> NodeId {
        match self {
            Self::Invite { node, .. }
            | Self::Join { node }
            | Self::Retire { node }
            | Self::Drain { node }
            | Self::Undrain { node }
            | Self::Renew { node, .. }
            | Self::Readmit { node, .. } => *node,
        }
    }

    /// Whether the change is a step of rejoining with a new data directory. Versions before feature level 3
    /// can't read these steps.
    pub(crate) fn is_renewal(&self) -> bool {
        match self {
            Self::Renew { .. } | Self::Readmit { .. } => true,
            Self::Invite { .. }
            | Self::Join { .. }
            | Self::Retire { .. }
            | Self::Drain { .. }
            | Self::Undrain { .. } => false,
        }
    }
}

/// A membership change, for the event log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberEvent {
    Invited(Invitation),
    Joined(MemberRole),
    Removed,
    Drained,
    Undrained,
    Renewing,
    Readmitted,
}

impl fmt::Display for MemberEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invited(Invitation { address, role, replaces: None }) => {
                write!(f, "joins as {role} at {address}")
            }
            Self::Invited(Invitation { address, role, replaces: Some(old) }) => {
                write!(f, "joins as {role} at {address} and replaces controller {old}")
            }
            Self::Joined(role) => write!(f, "is a {role}"),
            Self::Removed => f.write_str("is removed; its id is never used again"),
            Self::Drained => f.write_str("is drained: it does not lead"),
            Self::Undrained => f.write_str("may lead again"),
            Self::Renewing => f.write_str(
                "lost data that it had acknowledged: it leaves and rejoins with an empty data directory",
            ),
            Self::Readmitted => f.write_str("rejoins with an empty data directory"),
        }
    }
}

impl Membership {
    pub fn invited(&self) -> &BTreeMap<NodeId, Invitation> {
        &self.invited
    }

    pub fn drained(&self) -> &BTreeSet<NodeId> {
        &self.drained
    }

    pub fn retired(&self) -> &BTreeSet<NodeId> {
        &self.retired
    }

    /// Nodes that have yet to rejoin with a new data directory.
    pub fn renewing(&self) -> &BTreeMap<NodeId, Invitation> {
        &self.renewing
    }

    /// The node's last readmission. `None` for a node that still has its first data directory.
    pub fn readmission(&self, node: NodeId) -> Option<Readmission> {
        self.readmitted.get(&node).copied()
    }

    /// Applies a change, and returns its event; `None` if nothing changed.
    pub(crate) fn change(&mut self, change: &MemberChange) -> Result<Option<MemberEvent>, Refusal> {
        match change {
            MemberChange::Invite { node, invitation } => self.invite(*node, invitation),
            MemberChange::Join { node } => {
                let joined = self.invited.remove(node);
                Ok(joined.map(|invitation| MemberEvent::Joined(invitation.role)))
            }
            MemberChange::Retire { node } => {
                self.invited.remove(node);
                self.renewing.remove(node);
                self.drained.remove(node);
                Ok(self.retired.insert(*node).then_some(MemberEvent::Removed))
            }
            MemberChange::Drain { node } => Ok(self.drained.insert(*node).then_some(MemberEvent::Drained)),
            MemberChange::Undrain { node } => Ok(self.drained.remove(node).then_some(MemberEvent::Undrained)),
            MemberChange::Renew { node, invitation } => self.renew(*node, invitation),
            MemberChange::Readmit { node, directory } => Ok(self.readmit(*node, *directory)),
        }
    }

    fn renew(&mut self, node: NodeId, invitation: &Invitation) -> Result<Option<MemberEvent>, Refusal> {
        if self.retired.contains(&node) {
            return Err(Refusal::NodeRetired { node });
        }
        // A node that was invited, and is not a member yet, is renewed too.
        self.invited.remove(&node);
        let known = self.renewing.insert(node, invitation.clone());
        Ok(known.is_none().then_some(MemberEvent::Renewing))
    }

    /// Invites a renewing node again, with its new directory. Has an effect only after
    /// [`MemberChange::Renew`], so a repeated or late command changes nothing.
    fn readmit(&mut self, node: NodeId, directory: DirectoryId) -> Option<MemberEvent> {
        let invitation = self.renewing.remove(&node)?;
        self.invited.insert(node, invitation);
        let count = self.readmission(node).map_or(0, |before| before.count) + 1;
        self.readmitted.insert(node, Readmission { directory, count });
        Some(MemberEvent::Readmitted)
    }

    fn invite(&mut self, node: NodeId, invitation: &Invitation) -> Result<Option<MemberEvent>, Refusal> {
        if self.retired.contains(&node) {
            return Err(Refusal::NodeRetired { node });
        }
        let known = self.invited.get(&node);
        if let Some(known) = known
            && (&known.address, known.replaces) != (&invitation.address, invitation.replaces)
        {
            return Err(Refusal::NodeInvited { node, address: known.address.clone() });
        }
        if known == Some(invitation) {
            return Ok(None);
        }
        if known.is_none() && self.invited.len() >= MAX_INVITED {
            return Err(Refusal::TooMany { what: "invited nodes".into(), limit: MAX_INVITED });
        }
        self.invited.insert(node, invitation.clone());
        Ok(Some(MemberEvent::Invited(invitation.clone())))
    }

    /// Makes the node an ordinary member, also if it was joining, rejoining or removed.
    pub(crate) fn forget(&mut self, node: NodeId) {
        self.invited.remove(&node);
        self.retired.remove(&node);
        self.renewing.remove(&node);
        self.readmitted.remove(&node);
    }

    /// Prepares a recovery: retires the `lost` members and all nodes that are joining or rejoining, and ends
    /// all drains.
    pub(crate) fn retire_lost(&mut self, lost: impl IntoIterator<Item = NodeId>) {
        self.retired.extend(lost);
        let invited = std::mem::take(&mut self.invited);
        self.retired.extend(invited.into_keys());
        self.retired.extend(std::mem::take(&mut self.renewing).into_keys());
        self.drained.clear();
    }

    /// Also retires the ids that another timeline has retired, except those of the current `members`.
    pub(crate) fn inherit_retired(&mut self, other: &Self, members: &BTreeSet<NodeId>) {
        self.retired.extend(other.retired.difference(members));
    }
}
