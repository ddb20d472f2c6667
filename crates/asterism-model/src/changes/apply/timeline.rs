//! Starts new timelines: when a backup is restored, or a cluster is recovered from one survivor.
//!
//! The old timeline may still be active. Its leaders may be alive, know nothing of the new one, and claim
//! epochs, and entries that were acknowledged there may be missing here. Therefore nothing that identifies
//! changes is used in both timelines: the epoch is raised beyond all that the old timeline will ever claim,
//! and so are the counters of ids.

use std::collections::BTreeSet;

use super::ApplyResult;
use crate::{
    base::id::{HostId, NodeId, PoolId},
    state::{
        NetworkState, Timestamp,
        cluster::{level::FeatureLevel, restore_point::RestorePoint},
        pools::{
            pool::{Host, Pool, Standing},
            xapi::Management,
        },
        records::event::{EventKind, TimelineCause},
        requests::{
            command::{Command, Effect, Operation, Reply},
            refusal::Refusal,
        },
    },
};

/// The number of epochs in each timeline's range. A leader that hosts refuse tries again with a new epoch, at
/// most a few times per second. At ten per second, it would reach the range of the next timeline after 3,500
/// years.
pub const EPOCHS_PER_TIMELINE: u64 = 1 << 40;

/// A new timeline skips this many ids of pools, hosts and networks. That is more than operators add after a
/// backup, and 4,096 timelines still fit into the 24 bits of a VNI, which follows its network's id.
pub(super) const SKIPPED_IDS: u32 = 1 << 12;

/// A new timeline skips this many session ids. Each operator's command opens a session, so the old timeline
/// uses far more of these than of other ids.
const SKIPPED_SESSIONS: u64 = 1 << 32;

/// The events of each timeline have their own range of numbers, so that a reader who resumes misses none.
const EVENTS_PER_TIMELINE: u64 = 1_000_000_000;

impl NetworkState {
    /// The timeline's number. It starts at 0, and each restore or recovery adds one.
    pub fn timeline(&self) -> u64 {
        self.epoch / EPOCHS_PER_TIMELINE
    }

    /// The part of this state that belongs into a backup. Sessions, tokens, events and the audit trail belong
    /// to one timeline only.
    #[must_use]
    pub fn for_restore(mut self) -> Self {
        self.sessions.clear();
        self.events.clear();
        self.audit.clear();
        self.tokens.clear();
        self.alarms = Default::default();
        self.history = Default::default();
        self.sickness = Default::default();
        self
    }

    /// Replaces this state by an earlier one of the same cluster. `members` are the current controllers.
    /// Hosts that the earlier state does not contain would keep their tunnels for ever, so they are marked as
    /// leaving, with their pools.
    pub(super) fn restore(&mut self, old: &Self, members: &BTreeSet<NodeId>) -> ApplyResult {
        let (ours, theirs) = (self.cluster.clone(), old.cluster.clone());
        let (Some(ours), Some(theirs)) = (ours, theirs) else { return Err(Refusal::NotInitialised) };
        if ours.id != theirs.id {
            return Err(Refusal::OtherClustersBackup { found: theirs.name, id: theirs.id.to_string() });
        }
        let epoch = first_epoch_of_next_timeline(self.epoch.max(old.epoch))?;
        let taken_at = old.clock;
        let current = std::mem::replace(self, old.clone().for_restore());
        self.restored = current.restore_point_after(old, epoch / EPOCHS_PER_TIMELINE);
        // Only a new cluster takes the backup's webhooks: a URL that was removed must not return.
        if !current.is_unused() || !current.webhooks.is_empty() {
            self.webhooks = current.webhooks;
        }
        self.alarms = current.alarms;
        self.cluster = current.cluster;
        self.clock = current.clock.max(old.clock);
        self.epoch_holder = None;
        // The level belongs to the current controllers, not to the backup.
        self.level = current.level;
        self.bfd_secret = old.bfd_secret.or(current.bfd_secret);
        self.secrets_key = current.secrets_key;
        self.revision = current.revision.max(old.revision);
        self.membership = current.membership;
        self.membership.inherit_retired(&old.membership, members);
        self.sessions = current.sessions;
        self.events = current.events;
        self.audit = current.audit;
        self.history = current.history;
        self.sickness = current.sickness;
        self.tokens = current.tokens;
        self.revoked.extend(current.revoked.iter().cloned());
        for certificate in current.certificates.values() {
            self.record_certificate(certificate);
        }
        self.last_audit = current.last_audit.max(old.last_audit);
        self.last_event = current.last_event.max(old.last_event);
        self.last_pool = current.last_pool.max(old.last_pool);
        self.last_host = current.last_host.max(old.last_host);
        self.last_network = current.last_network.max(old.last_network);
        self.last_session = current.last_session.max(old.last_session);
        self.migrate(old.level);
        self.keep_addresses(current.networks.values(), &current.deleted);
        let revision = self.raise_revision();
        let (pools, hosts) = (current.pools.values().cloned(), current.hosts.values().cloned());
        self.let_newcomers_leave(pools, hosts, revision);
        self.keep_host_access(&current.host_access);
        self.begin_timeline(epoch, TimelineCause::Restored { taken_at });
        Ok(Effect::Done)
    }

    /// What hosts are compared with after `backup` has replaced this state, and begun `timeline`.
    fn restore_point_after(&self, backup: &Self, timeline: u64) -> Option<RestorePoint> {
        match self.restored {
            _ if self.level < FeatureLevel::HELD_RESTORES => None,
            // Another backup of the former machines.
            Some(first) if backup.timeline() < first.timeline => {
                Some(RestorePoint::of(backup, first.timeline))
            }
            None if self.is_unused() => Some(RestorePoint::of(backup, timeline)),
            kept => kept,
        }
    }

    /// The state with which `asterismd recover` starts a cluster. The recovery does not pass through the log.
    ///
    /// # Errors
    /// The last epoch is used up.
    pub fn recovered_by(
        mut self,
        survivor: NodeId,
        lost: BTreeSet<NodeId>,
        at: Timestamp,
    ) -> Result<Self, Refusal> {
        self.membership.forget(survivor);
        let operation = Operation::RecoverCluster { survivor, lost };
        match self.apply(&Command { request: None, at, caller: None, operation }) {
            Reply::Applied { .. } => Ok(self),
            Reply::Refused(refusal) => Err(refusal),
        }
    }

    /// Continues this state with one controller, after all others were permanently lost.
    pub(super) fn recover(&mut self, survivor: NodeId, lost: &BTreeSet<NodeId>) -> ApplyResult {
        let epoch = first_epoch_of_next_timeline(self.epoch)?;
        self.epoch_holder = None;
        // The controllers that a restored cluster has just invited are no part of what it gives up.
        if self.restored.take().is_none() || !lost.is_empty() {
            self.membership.retire_lost(lost.iter().copied().filter(|node| *node != survivor));
        }
        self.raise_revision();
        self.begin_timeline(epoch, TimelineCause::Recovered { survivor });
        Ok(Effect::Done)
    }

    /// Moves the epoch and the counters of ids beyond those that the old timeline may use, and records the
    /// event.
    pub(super) fn begin_timeline(&mut self, epoch: u64, cause: TimelineCause) {
        self.epoch = epoch;
        self.last_pool = self.last_pool.saturating_add(SKIPPED_IDS);
        self.last_host = self.last_host.saturating_add(SKIPPED_IDS);
        self.last_network = self.last_network.saturating_add(SKIPPED_IDS);
        self.last_session = self.last_session.saturating_add(SKIPPED_SESSIONS);
        if self.level >= FeatureLevel::EVENTS_BY_TIMELINE {
            self.last_event = self.last_event.max(self.timeline().saturating_mul(EVENTS_PER_TIMELINE));
        }
        self.record_event(EventKind::TimelineBegun { epoch, cause });
    }

    /// Adds the hosts that a restored backup lacks as leaving, with their pools, so that their rows are
    /// removed. `pools` and `hosts` are those of the state before the restore.
    fn let_newcomers_leave(
        &mut self,
        pools: impl Iterator<Item = Pool>,
        hosts: impl Iterator<Item = Host>,
        revision: u64,
    ) {
        let known: BTreeSet<HostId> = self.hosts.keys().copied().collect();
        let known_pools: BTreeSet<PoolId> = self.pools.keys().copied().collect();
        let newcomers: Vec<Host> = hosts
            .filter(|host| !known.contains(&host.id))
            .filter(|host| !self.hosts.values().any(|other| other.ovsdb.server() == host.ovsdb.server()))
            .collect();
        for pool in pools {
            let has_newcomers = newcomers.iter().any(|host| host.pool == pool.id);
            if has_newcomers && !self.pools.contains_key(&pool.id) && !self.is_same_pool_known(&pool) {
                self.pools.insert(pool.id, as_leaving_pool(pool));
            }
        }
        for mut host in newcomers {
            // The hosts of a XAPI pool come from its next inventory.
            if host.xapi.is_some() && known_pools.contains(&host.pool) {
                continue;
            }
            let is_named = self.hosts_of(host.pool).any(|other| other.name == host.name);
            if self.pools.contains_key(&host.pool) && !is_named {
                host.set_standing(Standing::Leaving, self.level);
                host.revision = revision;
                self.hosts.insert(host.id, host);
            }
        }
    }

    /// Whether the state has a pool with the same name or the same XAPI.
    fn is_same_pool_known(&self, pool: &Pool) -> bool {
        let uuid = |pool: &Pool| pool.xapi().map(|xapi| xapi.uuid);
        let is_same =
            |other: &Pool| other.name == pool.name || (uuid(other).is_some() && uuid(other) == uuid(pool));
        self.pools.values().any(is_same)
    }
}

/// The record of a pool that a restored backup lacks. A XAPI pool is deleted with its last host. A static
/// pool stays until an operator removes it.
fn as_leaving_pool(mut pool: Pool) -> Pool {
    pool.bfd_multipliers.clear();
    if let Management::Xapi(xapi) = &mut pool.management {
        xapi.is_leaving = true;
    }
    pool
}

/// The first epoch of the timeline after the one that contains `epoch`.
pub(super) fn first_epoch_of_next_timeline(epoch: u64) -> Result<u64, Refusal> {
    let next = (epoch / EPOCHS_PER_TIMELINE).checked_add(1);
    let first = next.and_then(|next| next.checked_mul(EPOCHS_PER_TIMELINE));
    first.ok_or_else(|| super::exhausted("epoch"))
}
