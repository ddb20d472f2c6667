//! Brings members back whose data directory lost what they had acknowledged: reverted, restored, copied or
//! wiped.
//!
//! The other replicas refuse such a member. The leader removes it from consensus, makes it restart with an
//! empty directory, and invites it again with the same id. Each step is replicated, so that the next leader
//! continues. This needs a majority without the member, which has all committed entries.
//! A member with changes that the majority lacks keeps its data until an operator has decided.

use std::time::Duration;

use asterism_model::{Invitation, MemberChange, MemberRole, Membership, NodeId};
use tracing::{info, warn};

use super::{Controller, MembershipTask, STEP, VoterSet};
use crate::{Inspection, MemberStatus, Peer, Refused, Status, Transport};

/// A duplicate process that was last refused longer ago than this may have stopped.
pub const RECENT: Duration = Duration::from_secs(10);
/// A second process with the same id is detected within this time.
const DUPLICATE_WAIT: Duration = Duration::from_secs(2);

impl<T: Transport, C: Controller> MembershipTask<T, C> {
    /// One step for each member that lost data, also while it is joining.
    pub(super) async fn renew_members(&mut self, status: &Status, membership: &Membership) {
        for (node, refused) in self.participant.local_node.known_peers.refused(RECENT) {
            if membership.renewing().contains_key(&node) {
                continue;
            }
            let member = status.member(node);
            // A joining node is a learner for now, whatever its invitation says.
            let invitation = membership.invited().get(&node).cloned().or_else(|| member.map(invitation_of));
            let Some(invitation) = invitation else { continue };
            let problem = self.begin_renewal(node, invitation, &refused).await.err();
            self.log_once(node, problem);
        }
        for (node, invitation) in membership.renewing() {
            let problem = self.readmit(*node, invitation, status).await.err();
            self.log_once(*node, problem);
        }
    }

    async fn begin_renewal(
        &self,
        node: NodeId,
        invitation: Invitation,
        refused: &Refused,
    ) -> Result<(), String> {
        if refused.has_rival {
            return Err(format!("two processes run as controller {}: stop the copy", node.0));
        }
        if refused.lasting < DUPLICATE_WAIT {
            return Ok(());
        }
        // A message from before its last start may have come late.
        let peer = Peer { node, address: invitation.address.clone() };
        let found = self.participant.inspect(&peer).await;
        let found = found.map_err(|why| format!("controller {node} lost data and does not answer: {why}"))?;
        if found.loss.is_none() && found.refused.is_none() {
            return Ok(());
        }
        require_no_other_changes(node, &found)?;
        self.check_without(node).await?;
        warn!(%node, problem = %refused.loss, "a member lost data: it will restart with an empty data directory");
        self.controller.propose(MemberChange::Renew { node, invitation }).await
    }

    async fn readmit(&self, node: NodeId, invitation: &Invitation, status: &Status) -> Result<(), String> {
        if status.member(node).is_some() {
            self.check_without(node).await?;
            return self.participant.remove_member(node, STEP).await.map_err(|error| error.to_string());
        }
        let peer = Peer { node, address: invitation.address.clone() };
        let found = self.participant.inspect(&peer).await;
        let found = found.map_err(|why| {
            format!("controller {node} must restart with an empty data directory, but does not answer: {why}")
        })?;
        require_no_other_changes(node, &found)?;
        // A node that has lost nothing keeps its directory.
        if found.refused.is_some() || !found.is_empty && found.loss.is_some() {
            let renewed = self.participant.transport.renew(&peer, found.loss.as_deref(), STEP).await;
            return renewed.map_err(|why| {
                format!("controller {node} must restart with an empty data directory: {why}")
            });
        }
        info!(%node, directory = %found.directory, is_empty = found.is_empty, "member readmitted");
        self.controller.propose(MemberChange::Readmit { node, directory: found.directory }).await
    }

    async fn check_without(&self, node: NodeId) -> Result<(), String> {
        VoterSet::ask(&self.participant).await.after(None, &[node].into()).map(drop)
    }
}

fn require_no_other_changes(node: NodeId, found: &Inspection) -> Result<(), String> {
    if found.has_other_changes {
        return Err(format!(
            "controller {node} has changes that the cluster lacks, and keeps its data; see `asterctl doctor`"
        ));
    }
    Ok(())
}

/// The invitation with which a member rejoins.
fn invitation_of(member: &MemberStatus) -> Invitation {
    let role = if member.voter { MemberRole::Voter } else { MemberRole::Learner };
    Invitation { address: member.peer.address.clone(), role, replaces: None }
}
