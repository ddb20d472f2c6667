//! The ports of one interface of a VM: which of them wait, and which events they cause.
//!
//! In a migration, the new port may appear before or after the old one is removed. A waiting port is
//! therefore not reported, a missing one only after a delay, and both as one move.

use std::collections::BTreeSet;

use asterism_model::HostId;

use super::{
    VmChange,
    place::{Place, Presence},
};
use crate::base::{tick::Tick, timing};
use crate::reconciler::Waiting;

#[derive(Debug, Default)]
pub(super) struct Interface {
    pub places: Vec<Place>,
    /// Since when several ports are not idle.
    contested_since: Option<Tick>,
    pub is_duplicate: bool,
}

impl Interface {
    pub fn remove(&mut self, host: HostId, port: &str, now: Tick) {
        let is_it = |place: &Place| place.host == host && place.port == port;
        // An aborted migration is no event.
        self.places.retain(|place| !(is_it(place) && place.is_new()));
        for place in self.places.iter_mut().filter(|place| is_it(place)) {
            (place.presence, place.since) = (Presence::Missing, now);
        }
    }

    /// Reports what is due, and returns when more will be. VMs of `silent` hosts may still run.
    pub fn report(
        &mut self,
        has_mac: bool,
        silent: &BTreeSet<HostId>,
        now: Tick,
        report: &mut impl FnMut(VmChange, &Place),
    ) -> Option<Tick> {
        self.report_moves(silent, report);
        self.find_arriving();
        let arrival = self.report_arrivals(has_mac, now, report);
        arrival.into_iter().chain(self.report_departures(silent, now, report)).min()
    }

    /// The ports that may send.
    pub fn active(&self) -> impl Iterator<Item = &Place> {
        self.present().filter(|place| !place.is_idle())
    }

    /// The ports that only their counters tell apart.
    pub fn in_question(&self) -> impl Iterator<Item = &Place> {
        let has_rivals = self.places.iter().filter(|place| place.has_link).nth(1).is_some();
        self.present().filter(move |place| has_rivals && place.has_link)
    }

    pub fn waiting(&self) -> impl Iterator<Item = (&Place, Waiting)> {
        self.present().filter_map(|place| Some((place, self.waits(place)?)))
    }

    fn waits(&self, place: &Place) -> Option<Waiting> {
        if self.is_duplicate && !place.is_idle() {
            return None;
        }
        let ahead = || self.present().filter(|other| place.waits_for(other));
        if !place.has_sent() && ahead().any(|other| other.has_vm_of(place)) {
            return Some(Waiting::ForItsVm);
        }
        let is_elsewhere =
            || self.places.iter().any(|it| it.presence == Presence::Missing && it.vm == place.vm);
        (ahead().next().is_some() || (place.is_new() && place.is_idle() && is_elsewhere()))
            .then_some(Waiting::Unused)
    }

    fn present(&self) -> impl Iterator<Item = &Place> {
        self.places.iter().filter(|place| place.presence != Presence::Missing)
    }

    /// Pairs each missing port with its successor. One on the same host, as after a reboot, is no move.
    fn report_moves(&mut self, silent: &BTreeSet<HostId>, report: &mut impl FnMut(VmChange, &Place)) {
        let missing: Vec<Place> = self.places.extract_if(.., |it| it.presence == Presence::Missing).collect();
        for old in missing {
            let may_follow = |it: &Place| !(it.is_idle() && silent.contains(&old.host));
            let successors =
                self.places.iter_mut().filter(|it| it.is_new() && it.vm == old.vm && may_follow(it));
            let Some(new) = successors.min_by_key(|new| new.host != old.host) else {
                self.places.push(old);
                continue;
            };
            new.presence = Presence::Reported;
            if new.host != old.host {
                report(VmChange::Moved { from: old.host }, new);
            }
        }
    }

    /// A new leader finds both ports of a migration at once. It takes the idle one for the later.
    fn find_arriving(&mut self) {
        let is_arriving = |place: &Place| place.is_idle() && self.waits(place) == Some(Waiting::ForItsVm);
        if self.places.iter().all(|place| place.presence == Presence::Reported)
            && !self.is_duplicate
            && let Some(at) = self.places.iter().position(is_arriving)
        {
            self.places[at].presence = Presence::New;
        }
    }

    /// Reports new ports and duplicates. While they may be a migration, returns the end of that time.
    fn report_arrivals(
        &mut self,
        has_mac: bool,
        now: Tick,
        report: &mut impl FnMut(VmChange, &Place),
    ) -> Option<Tick> {
        if let Some(end) = self.migration_end(now).filter(|end| now < *end && !self.is_duplicate) {
            return Some(end);
        }
        let was_duplicate = self.is_duplicate;
        self.is_duplicate = has_mac && self.contested_since.is_some();
        for at in 0..self.places.len() {
            let place = &self.places[at];
            let is_migrating = self.present().filter(|other| other.vm == place.vm).nth(1).is_some();
            let is_contested = self.contested_since.is_some() && !place.is_idle();
            if place.is_new() && (is_contested || (!is_migrating && self.waits(place).is_none())) {
                report(VmChange::Appeared, place);
                self.places[at].presence = Presence::Reported;
            }
        }
        match (self.active().next().or(self.places.first()), self.active().nth(1)) {
            (Some(first), Some(second)) if self.is_duplicate && !was_duplicate => {
                report(VmChange::DuplicateMac { other: first.host }, second);
            }
            (Some(first), None) if was_duplicate => report(VmChange::DuplicateMacResolved, first),
            _ => {}
        }
        None
    }

    /// Until when a migration explains several ports that may send. Ports of different VMs get only a short
    /// delay, for hosts that report late.
    fn migration_end(&mut self, now: Tick) -> Option<Tick> {
        let Some(second) = self.active().nth(1) else {
            self.contested_since = None;
            self.places.iter_mut().for_each(|place| place.growths = 0);
            return None;
        };
        let is_one_vm = self.active().all(|place| place.vm == second.vm);
        let both_send = self.active().filter(|place| place.keeps_sending()).nth(1).is_some();
        let since = *self.contested_since.get_or_insert(now);
        (!both_send)
            .then(|| since + if is_one_vm { timing::MIGRATION_OVERLAP } else { timing::MIGRATION_GAP })
    }

    /// Reports ports that stay missing, and returns when the next is due.
    fn report_departures(
        &mut self,
        silent: &BTreeSet<HostId>,
        now: Tick,
        report: &mut impl FnMut(VmChange, &Place),
    ) -> Option<Tick> {
        let due = |place: &Place| {
            (place.presence == Presence::Missing && !silent.contains(&place.host))
                .then_some(place.since + timing::MIGRATION_GAP)
        };
        for place in self.places.extract_if(.., |place| due(place).is_some_and(|due| due <= now)) {
            report(VmChange::Disappeared, &place);
        }
        self.places.iter().filter_map(due).min()
    }
}
