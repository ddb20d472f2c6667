//! Why a port is flushed: the one queue for everything that corrects learned MAC addresses.
//!
//! A switch sends to a VM through the port on which it last saw the VM. When the path changes and the switch
//! misses that, it sends into the old path until the VM sends something. A VM that only answers never does.
//!
//! [`Cause`] lists all cases. A flush takes three steps, each a pure function:
//!
//! 1. [`triggers`]: a picture shows a cause. It waits here for its time.
//! 2. [`jobs`]: the cause becomes a [`Job`] for each host concerned. It waits here for a transaction.
//! 3. [`changes`]: the job becomes a change of rows. It stays here until the host has applied that.
//!
//! A change of the target needs no queue: [`mod@crate::diff`] flushes a port in the transaction that gives it
//! another direction, key or patch.

mod changes;
mod departures;
mod jobs;
mod partitions;
mod paths;
mod triggers;

use std::collections::BTreeMap;

use asterism_model::{HostId, NetworkId, NetworkState, trunk::is_trunk};

use self::{
    changes::Progress,
    departures::Departures,
    jobs::Job,
    partitions::Partitions,
    paths::Paths,
    triggers::{Cause, Due, Trigger},
};
use super::{
    base::{Context, Wait},
    hosts::{Lanes, Seen, Stale},
};
use crate::{Picture, Tick, diff::Difference, evidence::View, scope::Scope, timing};

#[derive(Default)]
pub struct Flushes {
    paths: Paths,
    partitions: Partitions,
    departures: Departures,
    triggers: BTreeMap<Trigger, Due>,
    jobs: BTreeMap<HostId, BTreeMap<NetworkId, Jobs>>,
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
        let left = self.paths.observe(state, seen);
        let soon = Due::At(seen.now + timing::RELEARNING);
        for network in self.partitions.observe(seen, left.iter().map(|(network, _)| *network)) {
            self.schedule(Trigger { network, cause: Cause::Rejoined }, soon);
        }
        for network in self.departures.observe(state, &self.paths, seen) {
            self.schedule(Trigger { network, cause: Cause::Overlap }, soon);
        }
        for (trigger, due) in triggers::events(state, lanes, seen, left) {
            self.schedule(trigger, due);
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

    fn schedule(&mut self, trigger: Trigger, due: Due) {
        let known = self.triggers.entry(trigger).or_insert(due);
        *known = if trigger.cause.restarts() { due } else { due.min(*known) };
    }

    /// Forgets the hosts and networks that no longer exist.
    pub fn follow_state(&mut self, before: &NetworkState, state: &NetworkState) {
        self.paths.follow_state(before, state);
        self.partitions.follow_state(state);
        let (hosts, exists) = (state.hosts(), |id: &NetworkId| state.network_or_trunk(*id).is_some());
        self.triggers.retain(|Trigger { network, cause }, _| {
            exists(network) && cause.host().is_none_or(|host| hosts.contains_key(&host))
        });
        self.jobs.retain(|host, jobs| {
            jobs.retain(|network, _| exists(network));
            hosts.contains_key(host)
        });
    }

    /// Makes jobs of the triggers that are due.
    pub fn step(&mut self, context: &Context, lanes: &mut Lanes, now: Tick) {
        let mut decided = Vec::new();
        self.triggers.retain(|&trigger, due| {
            let Some(jobs) = jobs::of(&context.state, lanes, &self.paths, trigger, *due, now) else {
                return true;
            };
            decided.push((trigger, jobs));
            false
        });
        for (Trigger { network, cause }, jobs) in decided {
            for (cause, due) in cause.next(now) {
                self.schedule(Trigger { network, cause }, due);
            }
            for (host, job) in jobs.into_iter().filter(|(host, _)| context.state.hosts().contains_key(host)) {
                if is_trunk(network) {
                    self.queue(host, network, Job::FlushMembers, cause);
                }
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
        for trunk in changes::rewired_trunks(picture, found) {
            self.queue(found.diff.host, trunk, Job::FlushMembers, Cause::Rewired);
        }
        let Some(networks) = self.jobs.get_mut(&found.diff.host) else { return };
        networks.retain(|&network, jobs| {
            // What is left of the last transaction may not have been applied.
            jobs.values_mut().for_each(|queued| queued.is_sent = false);
            // A flush toggles a value. Two flushes cancel each other if the switch reads them together.
            if scope.contains(network) && !picture.lags {
                // A beacon would delay the announcement that is about to follow.
                let next = self.triggers.get(&Trigger { network, cause: Cause::NewPath });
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

    /// The triggers that are not due yet.
    pub fn waiting_triggers(&self) -> impl Iterator<Item = Wait> {
        self.triggers.iter().filter_map(|(trigger, due)| {
            let until = match *due {
                Due::At(at) => Some(at),
                Due::WhenReported { .. } => None,
                Due::Done => return None,
            };
            Some(trigger.cause.wait(until).at(trigger.cause.host()).within(trigger.network))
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
