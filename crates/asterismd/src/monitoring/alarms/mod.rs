//! Turns the symptoms of the health checks into the history of alarms (ADR 54). Pure.
//!
//! `admin/alarms.rs` collects the facts and commits the reports.

mod present;
mod quorum;
#[cfg(test)]
mod tests;
mod tracker;
mod vms;
pub mod wording;

use std::cell::LazyCell;

use asterism_client::health::{Facts, examine};
use asterism_model::{NetworkState, Timestamp, alarms::AlarmReport};
use asterism_planner::Tick;

use present::Present;
pub use tracker::Tracker;
pub use vms::Vm;

/// A larger report takes nothing more.
const MAX_BYTES: usize = 64 << 10;

/// What a leader knows at one moment.
pub struct Look<'a> {
    pub state: &'a NetworkState,
    pub facts: &'a Facts,
    pub now: Tick,
    pub wall: Timestamp,
}

/// What the state lacks, if anything. A report that is not committed returns at the next look.
pub fn next_report(
    tracker: &mut Tracker,
    look: &Look<'_>,
    vms: impl FnOnce() -> Vec<Vm>,
) -> Option<AlarmReport> {
    let Look { state, facts, now, wall } = *look;
    let (symptoms, vms) = (examine(facts), LazyCell::new(vms));
    let present = Present::of(state, facts, &symptoms);
    let mut report =
        AlarmReport { epoch: state.epoch(), number: state.alarms().reports + 1, ..Default::default() };
    if let Some((alarm, until)) = quorum::past_loss(state, &facts.cluster, wall) {
        report.events = vec![wording::began(&alarm), wording::ended(&alarm, until)];
        report.quorum_returned = Some(until);
    }
    let mut bytes = 0;
    for (id, at) in tracker.update(&state.alarms().open, &present, now) {
        let at = Timestamp(wall.0.saturating_sub(now.0.saturating_sub(at.0)));
        let recorded = state.alarms().open.get(&id);
        let alarm = present.alarms.get(&id).map(|symptoms| {
            let since = recorded.map_or(at, |alarm| alarm.since);
            wording::alarm(state, &id, symptoms, since, &vms::affected(state, symptoms, &vms))
        });
        let event = match (recorded, &alarm) {
            (None, Some(alarm)) => wording::began(alarm),
            (Some(_), Some(alarm)) => wording::changed(alarm),
            (Some(alarm), None) => wording::ended(alarm, at),
            (None, None) => continue,
        };
        bytes += event.bytes();
        report.events.push(event);
        report.open.insert(id, alarm);
        if bytes > MAX_BYTES {
            break;
        }
    }
    (!report.events.is_empty()).then_some(report)
}
