//! Turns the symptoms of the health checks into the history of alarms (ADR 54). Pure.
//!
//! `admin/alarms.rs` collects the facts and commits the reports.

mod present;
mod quorum;
mod report;
pub mod sites;
#[cfg(test)]
mod tests;
mod tracker;
mod victims;
pub mod wording;

use asterism_client::health::{Facts, examine};
use asterism_model::{FeatureLevel, NetworkState, Timestamp, alarms::AlarmReport};
use asterism_planner::{LaneStatus, Tick, harm};

use present::Present;
use report::Draft;
pub use tracker::Tracker;

/// What a leader knows at one moment.
pub struct Look<'a> {
    pub state: &'a NetworkState,
    pub facts: &'a Facts,
    pub lanes: &'a [LaneStatus],
    pub now: Tick,
    pub wall: Timestamp,
}

/// What the state lacks, if anything. A report that is not committed returns at the next look.
pub fn next_report(tracker: &mut Tracker, look: &Look<'_>) -> Option<AlarmReport> {
    let Look { state, facts, lanes, now, wall } = *look;
    let (mut symptoms, alarms) = (examine(facts), state.alarms());
    sites::fold(alarms, &facts.cluster, &mut symptoms);
    let present = Present::of(alarms, &symptoms);
    let mut draft = Draft::new(state, wall);
    if let Some((alarm, until)) = quorum::past_loss(state, &facts.cluster, wall) {
        draft.report.events = vec![wording::began(&alarm), wording::ended(&alarm, until)];
        draft.report.quorum_returned = Some(until);
    }
    let mut due = tracker.update(&alarms.open, &present, now);
    // People read the first lines of a message.
    due.sort_by_key(|(id, _)| !present.alarms.get(id).is_some_and(|seen| seen.is_critical()));
    for (id, at) in due {
        let at = Timestamp(wall.0.saturating_sub(now.0.saturating_sub(at.0)));
        match present.alarms.get(&id) {
            _ if draft.is_full() => break,
            Some(seen) if sites::is_undecided(alarms, &symptoms, seen.symptoms[0]) => {}
            Some(seen) => draft.begin_or_change(&id, seen, at),
            None => draft.end(&id, present.notes.get(id.as_str()).copied(), at),
        }
    }
    draft.end_silences();
    draft.forget_returned_controllers(&present);
    if state.level() >= FeatureLevel::ABSENCES {
        draft.report.absences = Some(harm::absences(state, lanes, wall)).filter(|it| *it != alarms.absences);
    }
    let AlarmReport { epoch, number, .. } = draft.report;
    Some(draft.report).filter(|report| *report != AlarmReport { epoch, number, ..AlarmReport::default() })
}
