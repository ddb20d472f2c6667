//! Why a port is flushed: the one queue for everything that corrects learned MAC addresses.
//!
//! A switch sends to a VM through the port on which it last saw the VM. When the path changes and the switch
//! misses that, it sends into the old path until the VM sends something. A VM that only answers never does.
//!
//! So ports are flushed wherever an entry can be wrong. When any host shows a [new path](new_paths), or the
//! leader may have missed one, that is the whole network. When a [VM has moved](moved_vms), it is the ports
//! between its old and its new host. Each [change](Change) gets the same [rounds](Round) of flushes, and a
//! flush takes three steps:
//!
//! 1. [`triggers`]: a picture shows a cause. It waits here for its time.
//! 2. [`jobs`]: the cause becomes a [`Job`] for each host concerned. It waits here for a transaction.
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
    changes::Progress,
    jobs::Job,
    moved_vms::VmPorts,
    new_paths::has_gateway,
    triggers::{Cause, Change, Due, Round, Trigger},
};
use super::{
    base::{Context, Wait},
    hosts::{Lanes, Seen, Stale},
};
use crate::{
    base::{scope::Scope, tick::Tick, timing},
    evidence::{View, picture::Picture},
    rows::diff::Difference,
};

#[derive(Default)]
pub struct Flushes {
    vm_ports: VmPorts,
    /// The changes that a host has shown while its switch lagged. They count again when it has applied them.
    unapplied: BTreeMap<HostId, BTreeSet<(NetworkId, Change)>>,
    triggers: BTreeMap<Trigger, Due>,
    /// The hosts with a new session, by the trunks of their links. These links join the trunk's next flush.
    unseen_links: BTreeMap<NetworkId, BTreeSet<HostId>>,
    jobs: BTreeMap<HostId, BTreeMap<NetworkId, Jobs>>,
    /// When the VMs behind a gateway last needed an announcement. Damped flaps do not count.
    unannounced_since: BTreeMap<NetworkId, Tick>,
    /// Until when the first tunnels of a network come up, if its hosts had to wait for their turns.
    building_until: BTreeMap<NetworkId, Tick>,
    /// How many jobs were queued.
    count: u64,
}

type Jobs = BTreeMap<Job, Queued>;

struct Queued {
    cause: Cause,
    /// Beacons are sent in this order. One that is queued again keeps its place, so each VM gets one.
    place: u64,
    /// Whether it is in the host's last transaction.
    is_sent: bool,
}

impl Flushes {
    pub fn observe(&mut self, state: &NetworkState, lanes: &mut Lanes, seen @ Seen { host, .. }: Seen<'_>) {
        let mut changes = triggers::of_movements(state, lanes, seen, self.vm_ports.observe(seen));
        for (network, delay) in new_paths::find(state, seen) {
            changes.entry((network, Change::NewPath)).or_insert(delay);
        }
        for (&(network, change), &delay) in &changes {
            if change == Change::NewPath && delay <= timing::RELEARNING && has_gateway(state, network) {
                self.unannounced_since.insert(network, seen.now);
            }
        }
        if seen.picture.lags {
            self.unapplied.entry(host).or_default().extend(changes.keys());
        } else {
            let applied = self.unapplied.remove(&host).into_iter().flatten();
            for change in applied {
                let delay = changes.entry(change).or_insert(timing::RELEARNING);
                *delay = timing::RELEARNING.min(*delay);
            }
        }
        for ((network, change), delay) in changes {
            self.schedule_rounds(network, change, delay, seen.now);
        }
        for trigger in triggers::missed_repairs(state, &self.vm_ports, seen) {
            self.schedule(trigger, Due::At(seen.now + timing::SECOND_FLUSH));
            if has_gateway(state, trigger.network) {
                self.unannounced_since.insert(trigger.network, seen.now);
            }
        }
        if seen.is_new_session {
            for trunk in seen.picture.trunk_links.values().filter_map(|link| link.trunk) {
                self.unseen_links.entry(trunk).or_default().insert(host);
            }
        }
        if seen.picture.lags {
            return;
        }
        let conditions = triggers::conditions(state, seen);
        self.triggers.retain(|trigger, _| {
            trigger.cause.host() != Some(host)
                || !trigger.cause.is_condition()
                || conditions.contains_key(trigger)
        });
        for (trigger, due) in conditions {
            self.triggers.entry(trigger).or_insert(due);
        }
        // Its jobs may have waited for the switch.
        let networks = self.jobs.get(&host).into_iter().flat_map(BTreeMap::keys).copied();
        lanes.invalidate(Stale::Networks(host, Scope::Networks(networks.collect())));
    }

    fn schedule_rounds(&mut self, network: NetworkId, change: Change, delay: Duration, now: Tick) {
        let trigger = |round| Trigger { network, cause: Cause::Change(change, round) };
        let first = trigger(Round::AfterFirstChange);
        self.schedule(first, Due::At(now + delay));
        let relearned = Due::At(now + timing::RELEARNING);
        if self.triggers[&first] < relearned {
            self.schedule(trigger(Round::AfterLastChange), relearned);
        }
    }

    fn schedule(&mut self, trigger: Trigger, due: Due) {
        let known = self.triggers.entry(trigger).or_insert(due);
        *known = if trigger.cause.restarts() { due } else { due.min(*known) };
    }

    /// Forgets the hosts and networks that no longer exist.
    pub fn follow_state(&mut self, state: &NetworkState) {
        let (hosts, exists) = (state.hosts(), |id: &NetworkId| state.network_or_trunk(*id).is_some());
        self.triggers.retain(|Trigger { network, cause }, _| {
            exists(network) && cause.host().is_none_or(|host| hosts.contains_key(&host))
        });
        self.unannounced_since.retain(|network, _| has_gateway(state, *network));
        self.vm_ports.follow_state(state);
        self.unseen_links.retain(|trunk, unseen| {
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
        let due = Vec::from_iter(self.triggers.extract_if(.., |_, due| *due <= Due::At(now)));
        self.building_until.retain(|_, until| now < *until);
        for (trigger @ Trigger { network, cause }, _) in due {
            if cause.is_new_path() && has_queued_host(&context.state, lanes, network) {
                self.building_until.insert(network, now + timing::BFD_START);
            }
            // Each tunnel that comes up would cause another flush of all hosts.
            if cause.is_new_path() && self.building_until.contains_key(&network) {
                self.schedule(trigger, Due::At(now + timing::RELEARNING));
                continue;
            }
            for (cause, due) in cause.next(has_gateway(&context.state, network), now) {
                self.schedule(Trigger { network, cause }, due);
            }
            let unseen = cause.is_new_path().then(|| self.unseen_links.remove(&network)).flatten();
            let links = unseen.into_iter().flatten().map(|host| (host, Job::FlushAllTrunkEnds));
            for (host, job) in jobs::of(&context.state, lanes, trigger).into_iter().chain(links) {
                self.queue(host, network, job, cause);
                lanes.invalidate(Stale::Networks(host, Scope::of(network)));
            }
        }
    }

    fn queue(&mut self, host: HostId, network: NetworkId, job: Job, cause: Cause) {
        self.count += 1;
        let queue = self.jobs.entry(host).or_default().entry(network).or_default();
        let place = queue.get(&job).filter(|known| !known.is_sent).map_or(self.count, |known| known.place);
        queue.insert(job, Queued { cause, place, is_sent: false });
    }

    /// Adds a host's jobs within the scope to its next transaction.
    pub fn send(
        &mut self,
        lanes: &Lanes,
        scope: &Scope,
        picture: &Picture,
        found: &mut Difference,
        now: Tick,
    ) {
        let Some(networks) = self.jobs.get_mut(&found.diff.host) else { return };
        networks.retain(|&network, jobs| {
            // What is left of the last transaction may not have been applied.
            jobs.values_mut().for_each(|queued| queued.is_sent = false);
            // A flush toggles a value. Two flushes cancel each other if the switch reads them together.
            if scope.contains(network) && !picture.lags {
                // A beacon would delay the announcement that is about to follow.
                let cause = Cause::Change(Change::NewPath, Round::AfterFirstChange);
                let next = self.triggers.get(&Trigger { network, cause });
                let holds_beacons = next.is_some_and(|due| *due <= Due::At(now + timing::RELEARNING));
                send_jobs(lanes, View { picture, network }, jobs, holds_beacons, found);
            }
            !jobs.is_empty()
        });
    }

    /// The host has applied its last transaction.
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
        let triggers = self.triggers.keys().filter(|it| it.cause.is_new_path() || it.cause == Cause::IdleVms);
        let queues =
            self.jobs.iter().filter(|(host, _)| lanes.answers(**host)).flat_map(|(_, queues)| queues);
        let queued = queues.filter(|(_, jobs)| jobs.keys().any(Job::is_beacon));
        triggers.map(|trigger| trigger.network).chain(queued.map(|(network, _)| *network))
    }

    /// The triggers that are not due yet.
    pub fn waiting_triggers(&self) -> impl Iterator<Item = Wait> {
        self.triggers.iter().filter_map(|(trigger, due)| {
            let Due::At(until) = *due else { return None };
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

fn send_jobs(lanes: &Lanes, view: View<'_>, jobs: &mut Jobs, holds_beacons: bool, found: &mut Difference) {
    let mut ordered = Vec::from_iter(std::mem::take(jobs));
    let beacons = ordered.chunk_by_mut(|(one, _), (other, _)| one.is_beacon() && other.is_beacon());
    beacons.for_each(|beacons| beacons.sort_by_key(|(_, queued)| queued.place));
    ordered.retain_mut(|(job, queued)| {
        if holds_beacons && job.is_beacon() {
            return true;
        }
        let progress = changes::add(lanes, view, job, found);
        queued.is_sent = progress == Progress::Sent;
        progress != Progress::Needless
    });
    jobs.extend(ordered);
}

#[cfg(test)]
mod tests;
