//! The shared, thread-safe record of what operators, controller watchers and the scheduler observe, on one
//! clock.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use asterism_api::v1;
use serde::{Deserialize, Serialize};

use super::{AlarmEvent, BfdLimit, Effect, Fault, SickPort, Verdict, traffic::Roles};
use crate::history::{History, Moment, Names, Register};

/// A failed check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// Name of the check.
    pub oracle: String,
    pub at_ms: u64,
    pub what: String,
}

/// One call of an operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub who: String,
    pub what: String,
    pub begun_ms: u64,
    pub ended_ms: u64,
    pub outcome: CallOutcome,
}

/// The result of an operator's call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CallOutcome {
    Done,
    /// The state refused it.
    Refused,
    /// No controller could serve the call; nothing changed.
    Unavailable,
    Unknown,
}

/// A period in which a controller reported the same role and term.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleSpan {
    pub node: u8,
    pub from_ms: u64,
    pub until_ms: u64,
    /// For example `leader`.
    pub role: String,
    pub term: u64,
}

#[derive(Debug)]
pub(super) struct Record {
    began: Instant,
    /// The start time in milliseconds since the Unix epoch.
    pub began_unix_ms: u64,
    seen: Mutex<Seen>,
}

#[derive(Debug)]
pub(super) struct Seen {
    pub history: History,
    /// The one setting that operators change.
    pub budget: Register,
    pub networks: Names,
    pub calls: Vec<Call>,
    /// A fault that still lasts ends at `u64::MAX`.
    faults: Vec<Fault>,
    pub sightings: Vec<RoleSpan>,
    pub roles: Roles,
    pub verdicts: Vec<Verdict>,
    pub waits: Vec<Verdict>,
    pub sick_ports: Vec<SickPort>,
    pub violations: Vec<Violation>,
    /// The text of each event, by position.
    pub events: BTreeMap<u64, String>,
    /// Those of alarms, by position.
    pub alarms: BTreeMap<u64, AlarmEvent>,
    /// The changes of hosts' BFD intervals, by position.
    pub bfd_limits: BTreeMap<u64, BfdLimit>,
    /// By node, the greatest term that it was ever in.
    terms: BTreeMap<u8, u64>,
    /// Nodes that lost their data, and with them their terms.
    pub lost_data: BTreeSet<u8>,
}

/// Controllers are polled five times a second. A span ends after this long without an answer.
const ROLE_SPAN_GAP_MS: u64 = 900;

impl Record {
    pub fn new(budget: u64) -> Self {
        let seen = Seen {
            history: History::default(),
            budget: Register::new(budget),
            networks: Names::default(),
            calls: Vec::new(),
            faults: Vec::new(),
            sightings: Vec::new(),
            roles: Roles::default(),
            verdicts: Vec::new(),
            waits: Vec::new(),
            sick_ports: Vec::new(),
            violations: Vec::new(),
            events: BTreeMap::new(),
            alarms: BTreeMap::new(),
            bfd_limits: BTreeMap::new(),
            terms: BTreeMap::new(),
            lost_data: BTreeSet::new(),
        };
        Self { began: Instant::now(), began_unix_ms: time_of_day(), seen: Mutex::new(seen) }
    }

    /// Nanoseconds since the beginning.
    pub fn now(&self) -> Moment {
        u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    pub fn now_ms(&self) -> u64 {
        to_ms(self.now())
    }

    pub fn ms_at(&self, instant: Instant) -> u64 {
        u64::try_from(instant.saturating_duration_since(self.began).as_millis()).unwrap_or(u64::MAX)
    }

    /// Records the start of a fault.
    pub fn begin(&self, effect: Effect) {
        self.seen().faults.push(Fault { effect, from_ms: self.now_ms(), until_ms: u64::MAX });
    }

    /// Records the end of a fault.
    pub fn end(&self, effect: Effect) {
        let is_open = |fault: &&mut Fault| fault.effect == effect && fault.until_ms == u64::MAX;
        if let Some(fault) = self.seen().faults.iter_mut().find(is_open) {
            fault.until_ms = self.now_ms();
        }
    }

    /// Records a fault that has just ended.
    pub fn passed(&self, effect: Effect, from_ms: u64) {
        self.seen().faults.push(Fault { effect, from_ms, until_ms: self.now_ms() });
    }

    /// All faults up to now.
    pub fn faults(&self) -> Vec<Fault> {
        let seen = self.seen();
        seen.faults
            .iter()
            .map(|fault| Fault { until_ms: fault.until_ms.min(self.now_ms()), ..*fault })
            .collect()
    }

    pub fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a violation if the check failed.
    pub fn judge(&self, oracle: &str, verdict: Result<(), String>) {
        let at_ms = self.now_ms();
        self.seen().judge(oracle, at_ms, verdict);
    }

    /// Records an event that a listener received after the one at `last`.
    pub fn record_event(&self, last: u64, place: u64, text: String) {
        let at_ms = self.now_ms();
        let mut seen = self.seen();
        // A new listener may start after older events were discarded. A restore skips to the next billion.
        if last > 0 && place != last + 1 && place != last.next_multiple_of(1_000_000_000) + 1 {
            seen.judge("events", at_ms, Err(format!("event {place} came after event {last}")));
        }
        let known = seen.events.entry(place).or_insert_with(|| text.clone()).clone();
        if known != text {
            seen.judge("events", at_ms, Err(format!("event {place} is `{known}` and `{text}`")));
        }
    }

    /// Keeps the first arrival of an alarm's event. Its own time may come from a wrong clock.
    pub fn record_alarm(&self, event: &v1::Event) {
        if let Some(alarm) = AlarmEvent::of(event, self.now_ms()) {
            self.seen().alarms.entry(event.sequence).or_insert(alarm);
        }
    }

    /// Keeps the first arrival of an event that slows a host's BFD, or makes it faster again.
    pub fn record_bfd_limit(&self, event: &v1::Event) {
        let field = |name| event.fields.get(name).filter(|_| event.kind == "host_bfd_limited");
        let limit = || {
            let host = format!("{}/{}", field("pool")?, field("host")?).parse().ok()?;
            Some(BfdLimit { host, at_ms: self.now_ms(), min_ms: field("min_ms")?.parse().ok()? })
        };
        if let Some(limit) = limit() {
            self.seen().bfd_limits.entry(event.sequence).or_insert(limit);
        }
    }

    pub fn has_found(&self) -> bool {
        !self.seen().violations.is_empty()
    }

    /// The controller that last reported itself as leader, if that report is recent.
    pub fn leader(&self) -> Option<u8> {
        let now = self.now_ms();
        let seen = self.seen();
        let leading =
            seen.sightings.iter().filter(|it| it.role == "leader" && it.until_ms + ROLE_SPAN_GAP_MS > now);
        leading.max_by_key(|sighting| sighting.term).map(|sighting| sighting.node)
    }
}

impl Seen {
    pub fn judge(&mut self, oracle: &str, at_ms: u64, verdict: Result<(), String>) {
        if let Err(what) = verdict {
            self.violations.push(Violation { oracle: oracle.into(), at_ms, what });
        }
    }

    /// Records a controller's role and term.
    pub fn record_role(&mut self, node: u8, at_ms: u64, role: &str, term: u64) {
        let known = self.terms.entry(node).or_default();
        let greatest = *known;
        *known = greatest.max(term);
        if term < greatest && !self.lost_data.contains(&node) {
            self.judge(
                "terms",
                at_ms,
                Err(format!("c{node} is in term {term}, and was in {greatest} before")),
            );
        }
        if role == "leader" {
            let verdict = self.history.leads(node.into(), term);
            self.judge("one leader per term", at_ms, verdict);
        }
        let last = self.sightings.iter_mut().rev().find(|sighting| sighting.node == node);
        match last.filter(|it| it.role == role && it.term == term && it.until_ms + ROLE_SPAN_GAP_MS > at_ms) {
            Some(same) => same.until_ms = at_ms,
            None => {
                let role = role.to_owned();
                self.sightings.push(RoleSpan { node, from_ms: at_ms, until_ms: at_ms, role, term });
            }
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "only used to correlate logs")]
fn time_of_day() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Converts to milliseconds for display.
pub(super) fn to_ms(moment: Moment) -> u64 {
    moment / 1_000_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observations_are_merged_until_a_controller_changes_or_is_silent() {
        let record = Record::new(1);
        let mut seen = record.seen();
        for (at, role, term) in [
            (0, "follower", 1),
            (200, "follower", 1),
            (400, "leader", 2),
            (3_000, "leader", 2),
            (3_200, "leader", 2),
        ] {
            seen.record_role(1, at, role, term);
        }
        let spans: Vec<(u64, u64)> = seen.sightings.iter().map(|it| (it.from_ms, it.until_ms)).collect();
        assert_eq!(spans, [(0, 200), (400, 400), (3_000, 3_200)]);
        assert_eq!(seen.violations, []);
        seen.record_role(1, 3_400, "follower", 1);
        seen.record_role(2, 3_400, "leader", 2);
        let broken: Vec<&str> = seen.violations.iter().map(|it| it.oracle.as_str()).collect();
        assert_eq!(broken, ["terms", "one leader per term"]);
    }

    #[test]
    fn events_come_once_in_order_and_are_the_same_everywhere() {
        let record = Record::new(1);
        let receive = |last, place, text: &str| {
            record.record_event(last, place, text.into());
            record.seen().violations.len()
        };
        assert_eq!([receive(0, 7, "a"), receive(7, 8, "b"), receive(0, 7, "a")], [0, 0, 0]);
        assert_eq!([receive(8, 10, "d"), receive(8, 8, "b"), receive(7, 8, "c")], [1, 2, 3]);
    }
}
