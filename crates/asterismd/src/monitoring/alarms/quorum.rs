//! Finds a past loss of the quorum, in the times for which the voters were isolated.
//!
//! One voter's word is not enough: the others may have worked without it.

use asterism_api::{convert, v1};
use asterism_client::view::{time, time_short};
use asterism_model::{EventKind, NetworkState, Timestamp, alarms::Alarm, problem::Object};

use super::wording::no_quorum;
use crate::monitoring::status::isolation::SHORTEST_MS;

/// A leader finds a loss within this time. Later restarts would distort the picture.
const RECENT_MS: u64 = 120_000;
/// The error in comparing the times of two machines.
const SLACK_MS: u64 = 100;

/// A voter's isolation, by the leader's clock.
struct Span {
    since: u64,
    until: u64,
    is_since_start: bool,
    led_epoch: Option<u64>,
}

/// A loss that is not recorded yet, and its end.
pub fn past_loss(
    state: &NetworkState,
    cluster: &v1::ClusterStatus,
    now: Timestamp,
) -> Option<(Alarm, Timestamp)> {
    let voters = cluster.controllers.iter().filter(|controller| controller.is_voter);
    let spans = Vec::from_iter(voters.clone().filter_map(span));
    let majority = voters.count() / 2 + 1;
    // The recorded time is in the future after a leader's wrong clock.
    let recorded = Some(state.alarms().quorum_returned.0).filter(|at| *at <= now.0 + RECENT_MS).unwrap_or(0);
    let mut ended = Vec::from_iter(spans.iter().filter(|span| span.until.abs_diff(now.0) < RECENT_MS));
    ended.sort_by_key(|span| span.until);
    let losses = ended
        .into_iter()
        .flat_map(|span| [of_majority(state, &spans, majority, span.until), of_leader(state, span)]);
    losses.flatten().find(|(alarm, _)| alarm.since.0 > recorded)
}

fn span(controller: &v1::Controller) -> Option<Span> {
    let v1::Isolation { since_ms, until_ms, is_since_start, led_epoch } =
        controller.reachable()?.vitals.as_ref()?.isolation?;
    let own = |ms: u64| ms.saturating_add_signed(-controller.clock_ahead_ms.unwrap_or(0));
    Some(Span { since: own(since_ms), until: until_ms.map_or(u64::MAX, own), is_since_start, led_epoch })
}

/// A majority was isolated until that time.
fn of_majority(
    state: &NetworkState,
    spans: &[Span],
    majority: usize,
    until: u64,
) -> Option<(Alarm, Timestamp)> {
    let witnesses = spans.iter().filter(|span| span.since <= until + SLACK_MS && until <= span.until);
    if witnesses.clone().count() < majority {
        return None;
    }
    let last_event_before =
        |limit: u64| convert::event_times(state).map(|(_, at)| at).filter(|at| *at < limit).max();
    if let Some(since) = witnesses.clone().filter(|span| !span.is_since_start).map(|span| span.since).max() {
        // Those that have restarted may have had a quorum for longer.
        return loss(since.max(last_event_before(until.saturating_sub(SHORTEST_MS))?), until);
    }
    // Controllers restart while a cluster is being set up, which harms nobody.
    if state.hosts().is_empty() || spans.iter().any(|span| span.until < until || !span.is_since_start) {
        return None;
    }
    let started = witnesses.map(|span| span.since).min()?;
    let what = format!(
        "no quorum: the controllers stopped at some time after {}; the duration counts from the first one's start",
        time_short(&time(last_event_before(started)?))
    );
    Some((no_quorum(&Object::Cluster, &what, Timestamp(started)), Timestamp(until.max(started + SLACK_MS))))
}

/// A leader was isolated, and had no successor. Voters that still heard from it noticed nothing.
fn of_leader(state: &NetworkState, span: &Span) -> Option<(Alarm, Timestamp)> {
    let led = span.led_epoch?;
    if led == state.epoch() {
        return loss(span.since, span.until);
    }
    let is_successor =
        |kind: &EventKind| matches!(kind, EventKind::EpochClaimed { epoch, .. } if *epoch == led + 1);
    loss(span.since, state.events().iter().find(|event| is_successor(&event.kind))?.at.0.min(span.until))
}

fn loss(since: u64, until: u64) -> Option<(Alarm, Timestamp)> {
    let what =
        format!("no quorum from {}: nothing was changed, repaired or recorded", time_short(&time(since)));
    (since + SHORTEST_MS <= until)
        .then(|| (no_quorum(&Object::Cluster, &what, Timestamp(since)), Timestamp(until)))
}
