//! What operators can ask a running reconciler.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{HostId, NetworkId, ObservedHost, PoolId, StateVersion};

use super::{
    Reconciler,
    hosts::{Lane, Phase, Postponed},
};
use crate::{Budget, Drift, Evidence, Finding, HostEvidence, Targets, Tick, drift::drift, pools::PoolLane};

/// The lane of one host, for `host list`, progress and `doctor`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaneStatus {
    pub host: HostId,
    pub phase: Phase,
    pub evidence: HostEvidence,
    /// The latest picture. If the session is lost, the last known content of the host.
    pub picture: Option<Arc<ObservedHost>>,
    /// Tunnels whose BFD has never been up at this end, by network and peer, since this leader first saw
    /// them.
    pub coming: BTreeMap<(NetworkId, HostId), Tick>,
    /// Since when the switch has not applied the rows, as far as this leader knows.
    pub lags_since: Option<Tick>,
    /// The revision whose target the host has, except for ports to hosts that do not answer; `None` while
    /// there is something to do.
    pub settled_at: Option<u64>,
    /// The networks in which it waits for other hosts; `None` while it has something to compare or write.
    pub waits_in: Option<BTreeSet<NetworkId>>,
    pub postponed: Postponed,
    pub conflicts: Vec<String>,
    /// Networks whose bridge the pool still has to create on this host, and since when.
    pub awaits_pool: BTreeMap<NetworkId, Tick>,
    pub last_error: Option<String>,
}

impl LaneStatus {
    /// Whether the leader's first attempt to reach the host has not ended yet.
    pub fn is_untried(&self) -> bool {
        self.picture.is_none() && self.last_error.is_none()
    }

    /// How the host differs from its target; in read-only mode, everything that would be changed. Computed on
    /// request; `None` if the host does not answer. `targets` must be from the current state.
    pub fn drift(&self, targets: &Targets<'_>) -> Option<Drift> {
        let picture = self.picture.as_ref().filter(|_| self.evidence.answers())?;
        Some(drift(targets, self.host, picture))
    }
}

impl Reconciler {
    /// The epoch of this leadership.
    pub fn epoch(&self) -> u64 {
        self.context.leadership.epoch
    }

    /// The revision of the current state.
    pub fn revision(&self) -> u64 {
        self.context.state.revision()
    }

    /// The BFD intervals of the current state.
    pub fn budget(&self) -> Arc<Budget> {
        Arc::clone(&self.context.budget)
    }

    /// All lanes, ordered by host id.
    pub fn lanes(&self) -> Vec<LaneStatus> {
        self.lanes
            .iter()
            .map(|(host, lane)| lane.status(*host, self.context.state.revision(), self.lanes.waits(lane)))
            .collect()
    }

    /// The lanes of all XCP-ng pools.
    pub fn pools(&self) -> impl Iterator<Item = (PoolId, &PoolLane)> {
        self.pools.iter()
    }

    /// The evidence of this leadership.
    pub fn evidence(&self) -> Evidence {
        self.planning.evidence(&self.lanes)
    }

    /// Hosts that were written from changes which the state lacks, with the version of each. While there are
    /// any, nothing is claimed, written, called or proposed.
    pub fn lost_changes(&self) -> BTreeMap<HostId, StateVersion> {
        self.context.losses.certain()
    }

    /// Whether a host has changes that are either lost or a later leader's, and the log has yet to tell.
    pub fn suspects_loss(&self) -> bool {
        self.lanes.iter().any(|(host, _)| self.context.losses.is_doubtful(*host))
    }

    /// The findings of the last plan.
    pub fn findings(&self) -> &[Finding] {
        self.planning.findings()
    }

    /// Whether a bond may still be steered, or switches may have to clear addresses after a bond changed its
    /// uplink, a suspicion ended, a VM moved or a network was converted.
    pub fn has_pending_steps(&self) -> bool {
        self.steering.deadline().is_some()
            || self.lanes.values().any(|lane| lane.suspects().deadline().is_some())
            || self.tasks.iter().any(|it| it.has_pending_steps(&self.lanes))
    }

    /// Whether there is nothing to plan and no lane has anything to do, except lanes without a session. In
    /// read-only mode no lane has.
    pub fn is_at_rest(&self) -> bool {
        let at_rest = |lane: &Lane| match *lane.phase() {
            _ if self.context.is_held() => true,
            Phase::Disconnected | Phase::Blocked { .. } => true,
            Phase::Ready { .. } => self.has_all_it_can(lane),
            Phase::Unclaimed { .. }
            | Phase::Claiming { .. }
            | Phase::InFlight { .. }
            | Phase::Looking { .. }
            | Phase::BackingOff { .. } => false,
        };
        self.is_planned() && self.lanes.values().all(at_rest)
    }

    /// Whether the current state has been planned, and the plan is committed.
    pub fn is_planned(&self) -> bool {
        !self.outbox.proposals.awaits_topology() && self.planning.is_current(&self.context.state)
    }

    /// Whether the lane is settled, except for what waits for hosts that do not answer.
    fn has_all_it_can(&self, lane: &Lane) -> bool {
        lane.is_settled() && self.lanes.waits(lane).next().is_none()
    }
}
