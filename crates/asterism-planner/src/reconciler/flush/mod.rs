//! Corrects the MAC addresses that switches have learned. All reasons to flush a port share one queue.
//!
//! Example: the VM `web` runs on leaf `a`, and only answers requests. Its client runs on leaf `b`.
//!
//! ```text
//!   b ------ root ------ standby      X: the tunnel that fails
//!              |            |
//!              X            |         The idle tunnel from b to the standby is not drawn.
//!              |            |
//!              +---- a -----+
//! ```
//!
//! 1. BFD fails between `a` and `root`. The bond of `a` takes the tunnel to `standby`, and announces `web`.
//! 2. `root` learns `web` on its port to `standby`. But a switch learns from a cached flow only when it
//!    counts that flow's packets. `root` now counts the last ones of the old tunnel, and learns that port
//!    again. The client's frames to `web` are lost there.
//! 3. The next picture of `a` shows the bond's new member. That is a [new path](new_paths), so the leader
//!    sets a [`Trigger`] for the network.
//! 4. After 150 ms ([`timing::RELEARNING`]), the last packets are counted and the trigger is due. All four
//!    hosts get the job to flush their tunnel ports, and each does so in its next transaction.
//! 5. `root` floods the next frame to `web`, and learns the right port from the answer.
//! 6. A second later ([`timing::SECOND_FLUSH`]), all hosts flush again, in case a switch was slow.
//!
//! # The rule
//!
//! A switch sends to a VM through the port on which it last saw the VM. When the path changes and the switch
//! misses that, it sends into the old path until the VM sends something. A VM that only answers never does
//! (ADR 27).
//!
//! So ports are flushed wherever an entry can be wrong. When any host shows a [new path](new_paths), or the
//! leader may have missed one, that is the whole network. When a [VM has moved](moved_vms), it is the ports
//! between its old and its new host. Each [change](ForwardingChange) gets the same [rounds](FlushRound) of
//! flushes, and a flush takes three steps:
//!
//! 1. [`triggers`]: a picture shows a cause. It waits here for its time.
//! 2. [`jobs`]: the cause becomes a [`FlushJob`] for each host concerned. It waits here for a transaction.
//! 3. [`changes`]: the job becomes a change of rows. It stays here until the host has applied that.
//!
//! A change of the target needs no queue: [`mod@crate::diff`] flushes a port in the transaction that gives it
//! another direction, key or patch.

mod beacons;
mod changes;
mod jobs;
mod moved_vms;
mod new_paths;
mod triggers;

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{HostId, NetworkId, NetworkState};

use self::{
    changes::JobProgress,
    jobs::FlushJob,
    moved_vms::VmPorts,
    new_paths::has_gateway,
    triggers::{FlushCause, FlushRound, ForwardingChange, Trigger, TriggerState},
};
use super::{
    base::{Context, Wait},
    hosts::{Lanes, PictureUpdate, StaleComparison},
};
use crate::{
    base::{scope::Scope, tick::Tick, timing},
    evidence::{View, picture::Picture},
    rows::diff::Difference,
};

/// The flushes, announcements and beacons that are yet to be applied, in all networks.
///
/// In an announcement, a host sends a frame for each of its own VMs. With a beacon, the root sends one into a
/// gateway's VLAN for a VM that its own host has forgotten.
#[derive(Default)]
pub struct Flushes {
    vm_ports: VmPorts,
    /// The changes that a host has shown in its database before its switch had applied them. They count again
    /// once the switch has.
    unapplied: BTreeMap<HostId, BTreeSet<(NetworkId, ForwardingChange)>>,
    /// The causes that wait for their time, and the lasting conditions that have had their flush.
    triggers: BTreeMap<Trigger, TriggerState>,
    /// The hosts with a new session, by the trunks of their links. These links join the trunk's next flush.
    links_of_new_sessions: BTreeMap<NetworkId, BTreeSet<HostId>>,
    /// The jobs that wait for a transaction, or for its outcome.
    jobs: BTreeMap<HostId, BTreeMap<NetworkId, JobQueue>>,
    /// When the VMs behind a gateway last needed an announcement. Damped flaps do not count.
    unannounced_since: BTreeMap<NetworkId, Tick>,
    /// Until when the first tunnels of a network come up, if its hosts had to wait for their turns.
    building_until: BTreeMap<NetworkId, Tick>,
    /// The last [`QueuedJob::sequence`] that was given out.
    last_sequence: u64,
}

/// One host's jobs in one network. A job that is queued twice is done once.
type JobQueue = BTreeMap<FlushJob, QueuedJob>;

struct QueuedJob {
    cause: FlushCause,
    /// Beacons are sent in this order. A beacon that is queued again before it was sent keeps its number, so
    /// each VM gets its turn even if the path keeps changing.
    sequence: u64,
    /// Whether the job is in the host's last transaction.
    is_sent: bool,
}

impl Flushes {
    /// Sets the triggers for all causes that a host's new picture shows.
    pub fn observe(
        &mut self,
        state: &NetworkState,
        lanes: &mut Lanes,
        update @ PictureUpdate { host, .. }: PictureUpdate<'_>,
    ) {
        let mut changes = triggers::of_movements(state, lanes, update, self.vm_ports.observe(update));
        for (network, delay) in new_paths::find(state, update) {
            changes.entry((network, ForwardingChange::NewPath)).or_insert(delay);
        }
        for (&(network, change), &delay) in &changes {
            if change.flushes_all_hosts() && delay <= timing::RELEARNING && has_gateway(state, network) {
                self.unannounced_since.insert(network, update.now);
            }
        }
        if update.picture.lags {
            self.unapplied.entry(host).or_default().extend(changes.keys());
        } else {
            let applied = self.unapplied.remove(&host).into_iter().flatten();
            for change in applied {
                let delay = changes.entry(change).or_insert(timing::RELEARNING);
                *delay = timing::RELEARNING.min(*delay);
            }
        }
        for ((network, change), delay) in changes {
            self.schedule_rounds(network, change, delay, update.now);
        }
        for trigger in triggers::missed_repairs(state, &self.vm_ports, update) {
            self.schedule(trigger, TriggerState::DueAt(update.now + timing::SECOND_FLUSH));
            if has_gateway(state, trigger.network) {
                self.unannounced_since.insert(trigger.network, update.now);
            }
        }
        if update.is_new_session {
            for trunk in update.picture.trunk_links.values().filter_map(|link| link.trunk) {
                self.links_of_new_sessions.entry(trunk).or_default().insert(host);
            }
        }
        if update.picture.lags {
            return;
        }
        let conditions = triggers::conditions(state, update);
        self.triggers.retain(|trigger, _| {
            trigger.cause.host() != Some(host)
                || !trigger.cause.is_condition()
                || conditions.contains_key(trigger)
        });
        for (trigger, due) in conditions {
            self.triggers.entry(trigger).or_insert(due);
        }
        // The host's jobs may have waited for its switch to catch up.
        let networks = self.jobs.get(&host).into_iter().flat_map(BTreeMap::keys).copied();
        lanes.invalidate(StaleComparison::Networks(host, Scope::Networks(networks.collect())));
    }

    /// Schedules the first flush for a change. If that comes while switches can still learn the old port
    /// again, a further flush follows after that time.
    fn schedule_rounds(
        &mut self,
        network: NetworkId,
        change: ForwardingChange,
        mut delay: Duration,
        now: Tick,
    ) {
        let trigger = |round| Trigger { network, cause: FlushCause::Change(change, round) };
        if change == ForwardingChange::NewPath && delay < timing::RELEARNING {
            self.schedule(trigger(FlushRound::AfterDrain), TriggerState::DueAt(now + delay));
            delay = timing::RELEARNING;
        }
        let first = trigger(FlushRound::AfterFirstChange);
        self.schedule(first, TriggerState::DueAt(now + delay));
        let relearned = TriggerState::DueAt(now + timing::RELEARNING);
        if self.triggers[&first] < relearned {
            self.schedule(trigger(FlushRound::AfterLastChange), relearned);
        }
    }

    /// Sets a trigger. If it is set already, the earlier time counts, unless its cause
    /// [restarts](FlushCause::restarts).
    fn schedule(&mut self, trigger: Trigger, due: TriggerState) {
        let known = self.triggers.entry(trigger).or_insert(due);
        *known = if trigger.cause.restarts() { due } else { due.min(*known) };
    }

    /// Forgets the hosts and networks that no longer exist.
    pub fn follow_state(&mut self, state: &NetworkState, now: Tick) {
        let (hosts, exists) = (state.hosts(), |id: &NetworkId| state.network_or_trunk(*id).is_some());
        self.triggers.retain(|Trigger { network, cause }, _| {
            exists(network) && cause.host().is_none_or(|host| hosts.contains_key(&host))
        });
        self.unannounced_since.retain(|network, _| has_gateway(state, *network));
        self.vm_ports.follow_state(state, now);
        self.links_of_new_sessions.retain(|trunk, unseen| {
            unseen.retain(|host| hosts.contains_key(host));
            exists(trunk)
        });
        self.unapplied.retain(|host, _| hosts.contains_key(host));
        self.jobs.retain(|host, jobs| {
            jobs.retain(|network, _| exists(network));
            hosts.contains_key(host)
        });
    }

    /// Makes jobs of the triggers that are due.
    pub fn step(&mut self, context: &Context, lanes: &mut Lanes, now: Tick) {
        let due = Vec::from_iter(self.triggers.extract_if(.., |_, due| *due <= TriggerState::DueAt(now)));
        self.building_until.retain(|_, until| now < *until);
        for (trigger @ Trigger { network, cause }, _) in due {
            if cause.flushes_all_hosts() && has_queued_host(&context.state, lanes, network) {
                self.building_until.insert(network, now + timing::BFD_START);
            }
            // Each tunnel that comes up would cause another flush of all hosts.
            if cause.flushes_all_hosts() && self.building_until.contains_key(&network) {
                self.schedule(trigger, TriggerState::DueAt(now + timing::RELEARNING));
                continue;
            }
            for (cause, due) in cause.next(has_gateway(&context.state, network), now) {
                self.schedule(Trigger { network, cause }, due);
            }
            let unseen =
                cause.flushes_all_hosts().then(|| self.links_of_new_sessions.remove(&network)).flatten();
            let links = unseen.into_iter().flatten().map(|host| (host, FlushJob::FlushTrunkSideOfAllLinks));
            for (host, job) in jobs::of(&context.state, lanes, trigger).into_iter().chain(links) {
                self.queue(host, network, job, cause);
                lanes.invalidate(StaleComparison::Networks(host, Scope::of(network)));
            }
        }
    }

    fn queue(&mut self, host: HostId, network: NetworkId, job: FlushJob, cause: FlushCause) {
        self.last_sequence += 1;
        let queue = self.jobs.entry(host).or_default().entry(network).or_default();
        let sequence =
            queue.get(&job).filter(|known| !known.is_sent).map_or(self.last_sequence, |known| known.sequence);
        queue.insert(job, QueuedJob { cause, sequence, is_sent: false });
    }

    /// Adds a host's jobs within the scope to its next transaction.
    pub fn send(
        &mut self,
        lanes: &Lanes,
        scope: &Scope,
        picture: &Picture,
        difference: &mut Difference,
        now: Tick,
    ) {
        let Some(networks) = self.jobs.get_mut(&difference.diff.host) else { return };
        networks.retain(|&network, jobs| {
            // What is left of the last transaction may not have been applied.
            jobs.values_mut().for_each(|queued| queued.is_sent = false);
            // A flush toggles a VLAN setting of the port that has no other effect. Two flushes cancel each
            // other if the switch reads them together.
            if scope.contains(network) && !picture.lags {
                // A beacon would delay the announcement that is about to follow.
                let cause = FlushCause::Change(ForwardingChange::NewPath, FlushRound::AfterFirstChange);
                let next = self.triggers.get(&Trigger { network, cause });
                let holds_beacons =
                    next.is_some_and(|due| *due <= TriggerState::DueAt(now + timing::RELEARNING));
                send_jobs(lanes, &self.vm_ports, View { picture, network }, jobs, holds_beacons, difference);
            }
            !jobs.is_empty()
        });
    }

    /// Drops the jobs of a host's last transaction, which the host has applied.
    pub fn confirm(&mut self, host: HostId) {
        self.jobs.entry(host).or_default().retain(|_, jobs| {
            jobs.retain(|_, queued| !queued.is_sent);
            !jobs.is_empty()
        });
    }

    /// See [`Evidence::unannounced_since`](crate::Evidence::unannounced_since).
    pub fn unannounced_since(&self, lanes: &Lanes) -> BTreeMap<NetworkId, Tick> {
        let owed = LazyCell::new(|| BTreeSet::from_iter(self.owed_beacons(lanes)));
        let mut networks = self.unannounced_since.clone();
        networks.retain(|network, _| owed.contains(network));
        networks
    }

    /// The networks in which beacons will follow, if they have a gateway.
    fn owed_beacons(&self, lanes: &Lanes) -> impl Iterator<Item = NetworkId> {
        let triggers =
            self.triggers.keys().filter(|it| it.cause.flushes_all_hosts() || it.cause == FlushCause::IdleVms);
        let queues =
            self.jobs.iter().filter(|(host, _)| lanes.answers(**host)).flat_map(|(_, queues)| queues);
        let queued = queues.filter(|(_, jobs)| jobs.keys().any(FlushJob::is_beacon));
        triggers.map(|trigger| trigger.network).chain(queued.map(|(network, _)| *network))
    }

    /// The triggers that are not due yet.
    pub fn waiting_triggers(&self) -> impl Iterator<Item = Wait> {
        self.triggers.iter().filter_map(|(trigger, due)| {
            let TriggerState::DueAt(until) = *due else { return None };
            Some(trigger.cause.wait(Some(until)).at(trigger.cause.host()).within(trigger.network))
        })
    }

    /// The first job of each host in each network. Jobs wait for their host, not for a time.
    pub fn waiting_jobs(&self) -> impl Iterator<Item = Wait> {
        self.jobs.iter().flat_map(|(host, networks)| {
            networks.iter().filter_map(|(network, jobs)| {
                Some(jobs.values().next()?.cause.wait(None).at(*host).within(*network))
            })
        })
    }
}

/// Whether a host waits for its turn to get its first tunnels.
fn has_queued_host(state: &NetworkState, lanes: &Lanes, network: NetworkId) -> bool {
    let mut hosts = state.network_or_trunk(network).into_iter().flat_map(|it| state.participants_of(it));
    hosts.any(|host| lanes.awaits_first_tunnels(host.id, network))
}

/// Adds the jobs of one network to a transaction, and drops those that have nothing to change.
fn send_jobs(
    lanes: &Lanes,
    vm_ports: &VmPorts,
    view: View<'_>,
    jobs: &mut JobQueue,
    holds_beacons: bool,
    difference: &mut Difference,
) {
    let mut ordered = Vec::from_iter(std::mem::take(jobs));
    let beacons = ordered.chunk_by_mut(|(one, _), (other, _)| one.is_beacon() && other.is_beacon());
    beacons.for_each(|beacons| beacons.sort_by_key(|(_, queued)| queued.sequence));
    ordered.retain_mut(|(job, queued)| {
        if holds_beacons && job.is_beacon() {
            return true;
        }
        let progress = changes::add(lanes, vm_ports, view, job, difference);
        queued.is_sent = progress == JobProgress::Sent;
        progress != JobProgress::Needless
    });
    jobs.extend(ordered);
}

#[cfg(test)]
mod tests;
