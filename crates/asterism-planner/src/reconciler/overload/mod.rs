//! Relaxes BFD where it raises false alarms: on a host whose switch does not keep up, or on a link between
//! pools that loses packets.
//!
//! Tunnels then fail and return, and each of these false alarms stops traffic for longer than its cause did.
//! A host gets longer intervals, which lower its load. A link gets a higher multiplier, since longer
//! intervals would lose the same share of packets. [`alarms`] decides which of them is to blame.

mod alarms;

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkState, Operation, PoolLink};

use self::alarms::{Alarms, Blame, is_false_alarm};
use super::{
    base::{Action, Context, Outbox, Wait},
    hosts::{Lanes, Seen},
};
use crate::{
    base::{tick::Tick, timing},
    evidence::{Interruption, Interruptions, paths::PathTable},
};

/// The values of [`asterism_model::Host::min_bfd_ms`]. The first one slows only networks with fast detection.
const STEPS_MS: [u32; 4] = [100, 300, 1000, 3000];
/// The multipliers of a link. With random loss of 30 % and 65 %, a tunnel then fails less than once an hour.
const MULTIPLIERS: [u32; 2] = [10, 30];
/// How often [`timing::BFD_RETRY`] doubles at most.
const MOST_DOUBLINGS: u32 = 3;

#[derive(Default)]
pub struct Overload {
    alarms: Alarms,
    /// The same by tunnel, for `verify`. A new setting does not clear them.
    pub interruptions: Interruptions,
    /// The pairs of hosts with a new alarm.
    due: BTreeSet<[HostId; 2]>,
    /// When each of them tries faster detection.
    retries: BTreeMap<Subject, Tick>,
    /// How often each has tried this.
    tries: BTreeMap<Subject, u32>,
}

/// What has a setting for BFD in the state: a host's shortest interval, or a link's multiplier.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Host(HostId),
    Link(PoolLink),
}

impl Overload {
    pub fn observe(&mut self, context: &Context, lanes: &Lanes, seen: Seen<'_>) {
        let Seen { host, now, .. } = seen;
        let returned = seen.changed.iter().filter(|[before, after]| before.is_down() && after.lives());
        for [down, _] in returned.filter(|[down, _]| is_false_alarm(context, lanes, host, down, now)) {
            let interruption = Interruption { began: down.since, ended: now };
            self.interruptions.add(down.network, host, down.peer, interruption);
            for pair in [[host, down.peer], [down.peer, host]] {
                self.due.extend(self.alarms.add(pair, interruption).then_some(pair));
            }
        }
    }

    pub fn follow_state(&mut self, before: &NetworkState, state: &NetworkState, now: Tick) {
        let removed = before.hosts().keys().filter(|host| !state.hosts().contains_key(host));
        removed.for_each(|host| self.alarms.forget_host(*host));
        self.tries.retain(|subject, _| match subject {
            Subject::Host(host) => state.hosts().contains_key(host),
            Subject::Link(link) => link.pools().iter().all(|pool| state.pools().contains_key(pool)),
        });
        let (old, new) = (settings(before), settings(state));
        for subject in old.keys().chain(new.keys()).filter(|it| old.get(it) != new.get(it)) {
            // A new setting needs new evidence.
            self.forget_alarms(state, *subject);
            self.schedule_retry(*subject, now);
        }
        self.retries.retain(|subject, _| new.contains_key(subject));
    }

    pub fn step(
        &mut self,
        context: &Context,
        lanes: &Lanes,
        measured: &PathTable,
        outbox: &mut Outbox,
        now: Tick,
    ) {
        let (state, epoch, mut changes) = (&*context.state, context.leadership.epoch, BTreeMap::new());
        for (subject, _) in Vec::from_iter(self.retries.extract_if(.., |_, at| *at <= now)) {
            if !loses_packets(measured, subject) {
                *self.tries.entry(subject).or_default() += 1;
                changes.insert(subject, faster(context, subject));
            }
            self.schedule_retry(subject, now);
        }
        let (due, blame) =
            (std::mem::take(&mut self.due), Blame { alarms: &self.alarms, state, lanes, measured, now });
        let links = BTreeSet::from_iter(due.iter().filter_map(|[host, peer]| state.pool_link(*host, *peer)));
        let links = links.into_iter().filter(|link| blame.is_lossy(*link)).map(Subject::Link);
        let hosts = BTreeSet::from_iter(due.into_iter().flatten());
        let hosts = hosts.into_iter().filter(|host| blame.is_overloaded(*host)).map(Subject::Host);
        changes.extend(hosts.chain(links).filter_map(|it| Some((it, Some(slower(context, it)?)))));
        for (subject, setting) in changes {
            // If the proposal is lost, further alarms repeat it.
            self.forget_alarms(state, subject);
            let operation = match subject {
                Subject::Host(host) => Operation::LimitBfd { host, epoch, min_ms: setting.unwrap_or(0) },
                Subject::Link(link) => Operation::SetBfdMultiplier { link, epoch, multiplier: setting },
            };
            if !context.is_held() && state.check_open(&operation).is_ok() {
                outbox.push(Action::Propose(operation));
            }
        }
    }

    pub fn waits(&self) -> impl Iterator<Item = Wait> {
        self.retries.iter().map(|(subject, at)| match subject {
            Subject::Host(host) => Wait::new("the next try of faster BFD", *at).at(*host),
            Subject::Link(_) => Wait::new("the next try of faster BFD between two pools", *at),
        })
    }

    fn schedule_retry(&mut self, subject: Subject, now: Tick) {
        let tries = self.tries.get(&subject).map_or(0, |tries| MOST_DOUBLINGS.min(*tries));
        self.retries.insert(subject, now + timing::doubled(timing::BFD_RETRY, tries));
    }

    fn forget_alarms(&mut self, state: &NetworkState, subject: Subject) {
        match subject {
            Subject::Host(host) => self.alarms.forget_host(host),
            Subject::Link(link) => self.alarms.forget_link(state, link),
        }
    }
}

/// Faster BFD would fail again while test packets still show the loss.
fn loses_packets(measured: &PathTable, subject: Subject) -> bool {
    match subject {
        Subject::Host(host) => measured.is_lossy(host),
        Subject::Link(link) => measured.is_lossy_link(link),
    }
}

/// All settings that are not the default.
fn settings(state: &NetworkState) -> BTreeMap<Subject, u32> {
    let slowed = state.hosts().values().filter(|host| host.min_bfd_ms > 0);
    let links = state.lossy_links().map(|(link, multiplier)| (Subject::Link(link), multiplier));
    slowed.map(|host| (Subject::Host(host.id), host.min_bfd_ms)).chain(links).collect()
}

/// `None` after the last step.
fn slower(context: &Context, subject: Subject) -> Option<u32> {
    match subject {
        Subject::Host(host) => {
            let current = context.budget.host(host).shortest_ms()?;
            STEPS_MS.into_iter().find(|ms| *ms > current)
        }
        Subject::Link(link) => {
            MULTIPLIERS.into_iter().find(|it| Some(*it) > context.state.bfd_multiplier(link))
        }
    }
}

/// `None` is the default.
fn faster(context: &Context, subject: Subject) -> Option<u32> {
    match subject {
        Subject::Host(host) => {
            let current = context.state.hosts().get(&host)?.min_bfd_ms;
            let has_effect = |ms| ms > STEPS_MS[0] || context.budget.host(host).sessions.fast > 0;
            STEPS_MS.into_iter().rfind(|ms| *ms < current && has_effect(*ms))
        }
        Subject::Link(link) => {
            MULTIPLIERS.into_iter().rfind(|it| Some(*it) < context.state.bfd_multiplier(link))
        }
    }
}

#[cfg(test)]
mod tests;
