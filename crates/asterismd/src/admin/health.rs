//! Reports the status of the cluster's controllers, and tests whether the log accepts entries.

use std::sync::Arc;

use asterism_api::{ApiError, convert, v1};
use asterism_model::{Event, EventKind, Invitation, MemberRole, NodeId, Operation, Reply, SettingsChange};
use asterism_raft::{MemberStatus, Peer, membership::CAUGHT_UP};
use futures::future::join_all;
use tokio::time::Instant;

use crate::{
    base::consensus::Consensus,
    controller::members::waits_for,
    monitoring::{
        alarms::{sites::lost_with, wording::in_force},
        live,
        status::{RECENT_LEADERS, Statuses},
    },
};

/// Answers questions about the controllers.
#[derive(Clone)]
pub struct Health {
    consensus: Consensus,
    statuses: Statuses,
}

impl Health {
    pub fn new(consensus: Consensus, statuses: Statuses) -> Self {
        Self { consensus, statuses }
    }

    /// Commits an entry that changes nothing: it sets the settings to their current values. This controller
    /// leads, or did a moment ago.
    pub async fn probe_log(&self) -> Result<v1::ProbeAnswer, ApiError> {
        let start = Instant::now();
        let nothing = Operation::ChangeSettings(SettingsChange::default());
        let proposed = self.consensus.propose(nothing).await?;
        let took_us = u64::try_from(start.elapsed().as_micros()).unwrap_or(u64::MAX);
        match proposed.reply {
            Reply::Applied { .. } => {
                Ok(v1::ProbeAnswer { node: self.consensus.node.0, index: proposed.index, took_us })
            }
            Reply::Refused(refusal) => Err(refusal.into()),
        }
    }

    pub async fn cluster_status(&self, local: bool) -> v1::ClusterStatus {
        let status = self.consensus.status();
        let mut members = status.members.clone();
        if members.is_empty() {
            members.push(MemberStatus {
                peer: Peer { node: self.consensus.node, address: String::new() },
                voter: false,
                matched: None,
                lag: None,
                last_heard: None,
                disk_hangs: false,
                is_working: true,
            });
        }
        let asked = members.iter().filter(|member| !local || member.peer.node == self.consensus.node);
        let controllers = join_all(asked.map(|member| self.controller_status(member))).await;
        let (state, now) = (self.consensus.state(), self.consensus.clock.wall());
        let is_recent_claim = |event: &&Arc<Event>| {
            matches!(event.kind, EventKind::EpochClaimed { .. })
                && u128::from(now.0.abs_diff(event.at.0)) < RECENT_LEADERS.as_millis()
        };
        let silences = state.alarms().silences.iter().filter(|_| !local);
        let maintenance = state.alarms().absences.maintenance.iter().filter(|_| !local);
        v1::ClusterStatus {
            cluster_id: state.cluster().map(|cluster| cluster.id.to_string()),
            name: state.cluster().map(|cluster| cluster.name.to_string()),
            node: self.consensus.node.0,
            leader: match self.consensus.replica.refusal() {
                None => status.leader.map(|leader| leader.node.0),
                Some(_) => leader_among(&controllers),
            },
            controllers,
            settings: state.cluster().map(|_| convert::settings(state.settings())),
            invited: if local { Vec::new() } else { self.invited(&status.members).await },
            waiting_for: if status.members.is_empty() {
                waits_for(self.consensus.node, "HOST:PORT")
            } else {
                String::new()
            },
            feature_level: state.level().number(),
            secrets: Some(convert::secrets(&state)),
            failing_webhooks: state
                .webhooks()
                .iter()
                .filter_map(|(name, it)| Some((name.to_string(), it.error.clone()?)))
                .collect(),
            silences: silences
                .filter_map(|(key, it)| Some((state.alarm_id(key), in_force(it, now)?)))
                .collect(),
            maintenance_seconds: maintenance
                .map(|(key, since)| (state.alarm_id(key), now.0.saturating_sub(since.0) / 1000))
                .collect(),
            lost_with: if local { Default::default() } else { lost_with(&state) },
            diagnosis: None,
            clock_ms: state.clock().0,
            recent_leaders: live::count(state.events().iter().filter(is_recent_claim).count()),
        }
    }

    async fn controller_status(&self, member: &MemberStatus) -> v1::Controller {
        let asked = Instant::now();
        let is_own = member.peer.node == self.consensus.node;
        let answer =
            if is_own { Ok(self.statuses.own_status().await) } else { self.statuses.ask(&member.peer).await };
        let refused = self.refusal_of(member, answer.as_ref().ok());
        let status = match answer {
            Ok(mut status) => {
                status.lag = member.lag.filter(|_| !is_own && refused.is_empty());
                v1::controller::Status::Reachable(status)
            }
            Err(why) => v1::controller::Status::Unreachable(why),
        };
        let (clock_ahead_ms, round_trip_ms) = match &status {
            v1::controller::Status::Reachable(_) if is_own => (Some(0), Some(0)),
            v1::controller::Status::Reachable(status) => self.statuses.clock_of(status, asked.elapsed()),
            v1::controller::Status::Unreachable(_) => (None, None),
        };
        v1::Controller {
            clock_ahead_ms,
            round_trip_ms,
            node: member.peer.node.0,
            address: member.peer.address.clone(),
            is_voter: member.voter,
            status: Some(status),
            is_drained: self.consensus.state().membership().drained().contains(&member.peer.node),
            refused,
        }
    }

    /// Why a member's data directory is refused, by its own report or by this controller's knowledge. The
    /// refusal of a second process is not the member's.
    fn refusal_of(&self, member: &MemberStatus, status: Option<&v1::ControllerStatus>) -> String {
        let replica = &self.consensus.replica;
        match status {
            Some(status) if !status.refusal.is_empty() => status.refusal.clone(),
            // A refused controller judges no directory.
            Some(status) if status.last_log_index == 0 && member.voter && replica.refusal().is_some() => {
                "its data directory is empty".to_owned()
            }
            Some(_) | None => {
                let refused = replica.refused_members().remove(&member.peer.node);
                refused.filter(|it| !it.has_rival).map(|it| it.loss.to_string()).unwrap_or_default()
            }
        }
    }

    /// The nodes that are joining, and what they wait for.
    async fn invited(&self, members: &[MemberStatus]) -> Vec<v1::InvitedMember> {
        let view = self.consensus.replica.read_stale();
        let membership = view.state.membership();
        let invited = membership.invited().iter().chain(membership.renewing());
        let invited = invited.map(|(node, invitation)| async {
            let awaited = self.invitation_waits_for(*node, invitation, members).await;
            v1::InvitedMember {
                is_silent: awaited.is_err(),
                node: node.0,
                address: invitation.address.clone(),
                as_learner: invitation.role == MemberRole::Learner,
                replaces: invitation.replaces.map(|old| old.0),
                waiting_for: awaited.unwrap_or_else(|why| format!("a connection from the cluster ({why})")),
            }
        });
        join_all(invited).await
    }

    /// An error says why the node does not answer.
    async fn invitation_waits_for(
        &self,
        node: NodeId,
        invitation: &Invitation,
        members: &[MemberStatus],
    ) -> Result<String, String> {
        if let Some(member) = members.iter().find(|member| member.peer.node == node) {
            return Ok(match member.lag {
                _ if member.disk_hangs => "its disk, which hangs".to_owned(),
                Some(lag) if lag > CAUGHT_UP => format!("{lag} more entries of the log"),
                Some(_) | None => "the leader to make it a voter".to_owned(),
            });
        }
        let peer = Peer { node, address: invitation.address.clone() };
        self.statuses.ask(&peer).await.map(|_| "the leader to add it".to_owned())
    }
}

/// The leader by the controllers' own reports, for a controller that is refused and follows none.
fn leader_among(controllers: &[v1::Controller]) -> Option<u64> {
    let reports = controllers.iter().filter_map(|replica| Some((replica.reachable()?, replica.node)));
    let leaders = reports.filter(|(status, _)| status.role() == v1::Role::Leader);
    leaders.map(|(status, node)| (status.term, node)).max().map(|(_, node)| node)
}
