//! The ports of one interface of a VM: which of them wait, and which events they cause.
//!
//! In a migration, the new port may appear before or after the old one is removed. A waiting port is
//! therefore not reported, a missing one only after a delay, and both as one move.
//!
//! For example, the VM `web` migrates from host `a` to host `b`:
//!
//! 1. `web` runs on `a`. Its one port is `Reported`.
//! 2. The hypervisor adds a port with the same MAC address on `b`, and copies the memory. That port is `New`.
//!    The leader reads both frame counters, and finds 100 on `a` and 0 on `b`. So the port on `b` is idle,
//!    and waits for its VM ([`Waiting::ForItsVm`]). This causes no event, however long the copy takes.
//! 3. `web` resumes on `b`, and sends. Both ports have sent, so the interface is *contested*. The port on `a`
//!    waits for its removal ([`Waiting::Unused`]).
//! 4. The hypervisor removes the port on `a`, which becomes `Missing`. The port on `b` succeeds it, and
//!    becomes `Reported`. The only event of the migration is [`VmChange::Moved`].
//!
//! If the migration is aborted in step 2, the `New` port is dropped without an event. If both ports keep
//! sending in step 3, or that step lasts for [`timing::MIGRATION_OVERLAP`], the address is a duplicate.

use std::collections::BTreeSet;

use asterism_model::HostId;

use super::{
    VmChange,
    tracked_port::{PortPresence, TrackedPort},
};
use crate::base::{tick::Tick, timing};
use crate::reconciler::Waiting;

/// One network interface of a VM, with all ports that have its MAC address or its ids.
#[derive(Debug, Default)]
pub(super) struct TrackedInterface {
    pub ports: Vec<TrackedPort>,
    /// Since when several ports may send; `None` while at most one may.
    contested_since: Option<Tick>,
    /// Whether a duplicate MAC address has been reported, and is not resolved.
    pub is_duplicate: bool,
}

impl TrackedInterface {
    /// Records that a port is gone, or that its host no longer answers.
    pub fn remove(&mut self, host: HostId, name: &str, now: Tick) {
        let is_removed_port = |port: &TrackedPort| port.host == host && port.name == name;
        // An aborted migration is no event.
        self.ports.retain(|port| !(is_removed_port(port) && port.is_new()));
        for port in self.ports.iter_mut().filter(|port| is_removed_port(port)) {
            (port.presence, port.since) = (PortPresence::Missing, now);
        }
    }

    /// Reports the events that are due, and returns when the next will be. `silent` are the hosts that don't
    /// answer; their VMs may still run.
    pub fn report(
        &mut self,
        has_mac: bool,
        silent: &BTreeSet<HostId>,
        now: Tick,
        report: &mut impl FnMut(VmChange, &TrackedPort),
    ) -> Option<Tick> {
        self.report_moves(silent, report);
        self.mark_arriving_port();
        let arrival = self.report_arrivals(has_mac, silent, now, report);
        arrival.into_iter().chain(self.report_departures(silent, now, report)).min()
    }

    /// The ports of a duplicate MAC address. Those on a silent host still count, since their VMs may run.
    pub fn rivals<'a>(&'a self, silent: &'a BTreeSet<HostId>) -> impl Iterator<Item = &'a TrackedPort> {
        let may_exist =
            |port: &TrackedPort| port.presence != PortPresence::Missing || silent.contains(&port.host);
        self.ports.iter().filter(move |port| may_exist(port) && !port.is_idle())
    }

    /// The ports that may send.
    fn active(&self) -> impl Iterator<Item = &TrackedPort> {
        self.present().filter(|port| !port.is_idle())
    }

    /// The ports that only their frame counters tell apart.
    pub fn needing_counters(&self) -> impl Iterator<Item = &TrackedPort> {
        let has_rivals = self.ports.iter().filter(|port| port.has_link).nth(1).is_some();
        self.present().filter(move |port| has_rivals && port.has_link)
    }

    /// The ports on which no VM runs, each with the reason.
    pub fn waiting(&self) -> impl Iterator<Item = (&TrackedPort, Waiting)> {
        self.present().filter_map(|port| Some((port, self.wait_reason(port)?)))
    }

    /// Why no VM runs on a port; `None` if one may run there.
    fn wait_reason(&self, port: &TrackedPort) -> Option<Waiting> {
        if self.is_duplicate && !port.is_idle() {
            return None;
        }
        let ahead = || self.present().filter(|other| port.waits_for(other));
        if !port.has_sent() && ahead().any(|other| other.has_same_vm(port)) {
            return Some(Waiting::ForItsVm);
        }
        let is_elsewhere =
            || self.ports.iter().any(|it| it.presence == PortPresence::Missing && it.vm == port.vm);
        (ahead().next().is_some() || (port.is_new() && port.is_idle() && is_elsewhere()))
            .then_some(Waiting::Unused)
    }

    fn present(&self) -> impl Iterator<Item = &TrackedPort> {
        self.ports.iter().filter(|port| port.presence != PortPresence::Missing)
    }

    /// Pairs each missing port with a new port of its VM. A successor on the same host, as after a reboot, is
    /// no move.
    fn report_moves(&mut self, silent: &BTreeSet<HostId>, report: &mut impl FnMut(VmChange, &TrackedPort)) {
        let missing: Vec<TrackedPort> =
            self.ports.extract_if(.., |it| it.presence == PortPresence::Missing).collect();
        for old in missing {
            let may_follow = |it: &TrackedPort| !(it.is_idle() && silent.contains(&old.host));
            let successors =
                self.ports.iter_mut().filter(|it| it.is_new() && it.vm == old.vm && may_follow(it));
            let Some(new) = successors.min_by_key(|new| new.host != old.host) else {
                self.ports.push(old);
                continue;
            };
            new.presence = PortPresence::Reported;
            if new.host != old.host {
                report(VmChange::Moved { from: old.host }, new);
            }
        }
    }

    /// Marks the idle port of a migration as new. A new leader finds both ports at once, and has not seen
    /// which came later.
    fn mark_arriving_port(&mut self) {
        let is_arriving =
            |port: &TrackedPort| port.is_idle() && self.wait_reason(port) == Some(Waiting::ForItsVm);
        if self.ports.iter().all(|port| port.presence == PortPresence::Reported)
            && !self.is_duplicate
            && let Some(at) = self.ports.iter().position(is_arriving)
        {
            self.ports[at].presence = PortPresence::New;
        }
    }

    /// Reports new ports, and the start and end of a duplicate MAC address. While a migration may explain
    /// several ports that may send, it reports nothing, and returns the end of that time.
    fn report_arrivals(
        &mut self,
        has_mac: bool,
        silent: &BTreeSet<HostId>,
        now: Tick,
        report: &mut impl FnMut(VmChange, &TrackedPort),
    ) -> Option<Tick> {
        if let Some(end) = self.migration_end(now).filter(|end| now < *end && !self.is_duplicate) {
            return Some(end);
        }
        let was_duplicate = self.is_duplicate;
        self.is_duplicate = (has_mac && self.contested_since.is_some())
            || (was_duplicate && self.rivals(silent).nth(1).is_some());
        for at in 0..self.ports.len() {
            let port = &self.ports[at];
            let is_migrating = self.present().filter(|other| other.vm == port.vm).nth(1).is_some();
            let is_contested = self.contested_since.is_some() && !port.is_idle();
            if port.is_new() && (is_contested || (!is_migrating && self.wait_reason(port).is_none())) {
                report(VmChange::Appeared, port);
                self.ports[at].presence = PortPresence::Reported;
            }
        }
        match (self.active().next().or(self.ports.first()), self.active().nth(1)) {
            (Some(first), Some(second)) if self.is_duplicate && !was_duplicate => {
                report(VmChange::DuplicateMac { other: first.host }, second);
            }
            (Some(first), None) if was_duplicate && !self.is_duplicate => {
                report(VmChange::DuplicateMacResolved, first);
            }
            _ => {}
        }
        None
    }

    /// Until when a migration explains several ports that may send. Ports of different VMs get only a short
    /// delay, for hosts that report late.
    fn migration_end(&mut self, now: Tick) -> Option<Tick> {
        let Some(second) = self.active().nth(1) else {
            self.contested_since = None;
            self.ports.iter_mut().for_each(|port| port.counter_increases = 0);
            return None;
        };
        let is_one_vm = self.active().all(|port| port.vm == second.vm);
        let both_send = self.active().filter(|port| port.keeps_sending()).nth(1).is_some();
        let since = *self.contested_since.get_or_insert(now);
        (!both_send)
            .then(|| since + if is_one_vm { timing::MIGRATION_OVERLAP } else { timing::MIGRATION_GAP })
    }

    /// Reports ports that stay missing, and returns when the next is due.
    fn report_departures(
        &mut self,
        silent: &BTreeSet<HostId>,
        now: Tick,
        report: &mut impl FnMut(VmChange, &TrackedPort),
    ) -> Option<Tick> {
        let due = |port: &TrackedPort| {
            (port.presence == PortPresence::Missing && !silent.contains(&port.host))
                .then_some(port.since + timing::MIGRATION_GAP)
        };
        for port in self.ports.extract_if(.., |port| due(port).is_some_and(|due| due <= now)) {
            report(VmChange::Disappeared, &port);
        }
        self.ports.iter().filter_map(due).min()
    }
}
