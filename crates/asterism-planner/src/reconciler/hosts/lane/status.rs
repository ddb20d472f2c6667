//! What operators see of a lane.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{HostId, NetworkId, ObservedHost};

use super::{Lane, SwitchLife, postponed::Postponed};
use crate::{
    base::tick::Tick,
    evidence::{HostEvidence, PoolService, TunnelTable},
    reconciler::hosts::phase::Phase,
    rows::{
        drift::{Drift, drift},
        target::Targets,
    },
};

/// The lane of one host, for `host list`, progress and `doctor`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaneStatus {
    pub host: HostId,
    pub phase: Phase,
    pub evidence: HostEvidence,
    /// The latest picture. If the session is lost, the last known content of the host.
    pub picture: Option<Arc<ObservedHost>>,
    /// Whether `picture` shows all that any leader has written or can still write, also without a session.
    pub is_exact: bool,
    pub tunnels: Arc<TunnelTable>,
    /// Since when the switch has not applied the rows, as far as this leader knows.
    pub lags_since: Option<Tick>,
    /// Whether the switch shows that it runs.
    pub switch: SwitchLife,
    /// The revision whose target the host has, except for ports to hosts that do not answer; `None` while
    /// there is something to do.
    pub settled_at: Option<u64>,
    /// The networks in which the host waits for other hosts; `None` while it has something to compare or
    /// write.
    pub waits_in: Option<BTreeSet<NetworkId>>,
    /// When the host last had its turn for new networks; `None` while other hosts get them first.
    pub admitted_at: Option<Tick>,
    pub postponed: Postponed,
    pub conflicts: Vec<String>,
    /// Networks whose bridge the pool still has to create on this host, and since when.
    pub awaits_pool: BTreeMap<NetworkId, Tick>,
    pub pool_service: PoolService,
    /// Whether the host's XCP-ng pool runs VMs on a network of ours, or does not answer. Set only for a host
    /// without a picture.
    pub pool_runs_vms: bool,
    pub last_error: Option<String>,
    /// The ports whose address is in use elsewhere. Empty until [`crate::vms::VmTracker::mark`].
    pub waiting_ports: BTreeMap<String, Waiting>,
}

/// Why a VM's port exists on a host although the VM does not run there, as during a migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Waiting {
    /// The VM runs on another port, and may arrive here. This port needs no unicast until then.
    ForItsVm,
    /// The VM has left, is paused, or is on a host that does not answer.
    Unused,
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

impl Lane {
    pub(super) fn is_exact(&self) -> bool {
        self.is_ready() || self.phase == Phase::Disconnected && self.was_ready
    }

    /// The lane as operators see it. `waits` are the networks in which it waits for a host that responds.
    pub fn status(&self, host: HostId, revision: u64, waits: impl Iterator<Item = NetworkId>) -> LaneStatus {
        let Postponed { leaving, steered, .. } = &self.postponed;
        let waits: BTreeSet<_> = leaving.keys().chain(steered.keys()).copied().chain(waits).collect();
        LaneStatus {
            host,
            phase: self.phase.clone(),
            evidence: self.evidence.clone(),
            picture: self.picture.as_ref().map(|picture| Arc::clone(picture.shown())),
            tunnels: self.picture.as_ref().map(|picture| Arc::clone(picture.tunnels())).unwrap_or_default(),
            is_exact: self.is_exact(),
            lags_since: self.switch.lags_since(),
            switch: self.switch,
            settled_at: (self.is_settled() && waits.is_empty()).then_some(revision),
            waits_in: self.is_compared().then_some(waits),
            admitted_at: (!self.has_deferred()).then_some(self.admitted_at),
            postponed: self.postponed.clone(),
            conflicts: self.conflicts.iter().map(ToString::to_string).collect(),
            awaits_pool: self.awaits_pool.clone(),
            pool_service: self.pool_service,
            pool_runs_vms: false,
            last_error: self.last_error.clone(),
            waiting_ports: BTreeMap::new(),
        }
    }
}
