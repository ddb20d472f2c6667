//! Checks the measurements of an event against its promises. Pure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{
    ast::{Measure, Place, Promise},
    tally::Received,
};
use crate::address::HostName;

/// The figures of one event in one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Measured {
    pub title: String,
    /// The number of hosts or networks.
    pub at: Option<u32>,
    /// Time of day (UTC) at which the event began, to find it in logs.
    pub began: String,
    /// Descriptions of the affected hosts.
    pub hosts: Vec<String>,
    /// Pairs of VMs whose hosts lived throughout.
    pub pairs: usize,
    /// The longest gap of any pair.
    pub gap_ms: u64,
    /// Probes lost by the pair that lost most.
    pub lost: u64,
    pub lost_of_all: u64,
    /// Probes answered more than once.
    pub answered_twice: u64,
    /// Which pairs lost most, as text.
    pub worst: Vec<String>,
    pub broadcasts: Received,
    /// Number of changed rows, by host.
    pub rows: BTreeMap<String, usize>,
    /// Time from the start of the event until it settled; `None` without `wait settled`.
    pub settled_ms: Option<u64>,
    /// The longest scheduling stall of the monitors.
    pub stall_ms: u64,
    /// Mean CPU use of the switches, in percent of a core.
    pub switch_percent: f64,
    /// Promises that did not hold, as text.
    pub broken: Vec<String>,
}

impl Measured {
    pub fn rows_of_all(&self) -> usize {
        self.rows.values().sum()
    }
}

/// The database writes during an event.
#[derive(Clone, Debug, Default)]
pub(super) struct Writes {
    /// Rows that differ, as text.
    pub(super) rows: Vec<(HostName, String)>,
    /// Transactions of others than the switch, as text.
    pub(super) transactions: Vec<(HostName, String)>,
}

/// Describes each violated promise. `concerned` returns whether a host is in the given places.
///
/// The scheduling stall is subtracted from each time, because the monitors measure nothing during a stall.
pub(super) fn broken(
    measure: &Measure,
    seen: &Measured,
    writes: &Writes,
    concerned: impl Fn(&[Place], HostName) -> bool,
) -> Vec<String> {
    let judge = |promise: &Promise| {
        let stalled = if seen.stall_ms > 0 {
            format!(" (the machine stalled for {} ms)", seen.stall_ms)
        } else {
            String::new()
        };
        let late = |what: &str, ms: u64, limit: u128| {
            (u128::from(ms.saturating_sub(seen.stall_ms)) >= limit)
                .then(|| format!("{what} {ms} ms, promised less than {limit} ms{stalled}"))
        };
        match promise {
            Promise::Gap { below } => late("a gap of", seen.gap_ms, below.as_millis()),
            Promise::Settled { within } => match seen.settled_ms {
                Some(ms) => late("settled after", ms, within.as_millis()),
                None => Some("never settled".to_owned()),
            },
            Promise::Lost { at_most } => (seen.lost > *at_most).then(|| {
                format!(
                    "a pair lost {} probes, promised {at_most} at most: {}",
                    seen.lost,
                    seen.worst.join("; ")
                )
            }),
            Promise::NoRows => {
                first(&writes.rows, |_| true).or_else(|| first(&writes.transactions, |_| true))
            }
            Promise::RowsOnlyOf(places) => first(&writes.rows, |host| !concerned(places, host)),
            Promise::BroadcastsOnce => broadcasts(&seen.broadcasts, seen.answered_twice),
        }
    };
    measure.promises.iter().filter_map(judge).collect()
}

/// How many rows there are on hosts that `which` chooses, and the first few.
fn first(rows: &[(HostName, String)], which: impl Fn(HostName) -> bool) -> Option<String> {
    const NAMED: usize = 3;
    let needless: Vec<&(HostName, String)> = rows.iter().filter(|(host, _)| which(*host)).collect();
    let some: Vec<String> = needless.iter().take(NAMED).map(|(host, row)| format!("{host}: {row}")).collect();
    (!needless.is_empty()).then(|| format!("{} unexpected writes: {}", needless.len(), some.join("; ")))
}

fn broadcasts(received: &Received, answered_twice: u64) -> Option<String> {
    if received.expected > 0 && received.heard == 0 {
        return Some(format!("none of {} broadcasts was received", received.expected));
    }
    let twice = received.twice + answered_twice;
    if twice > 0 {
        let worst = received.worst.as_deref().unwrap_or("a probe was answered twice");
        return Some(format!("{twice} frames arrived twice: {worst}"));
    }
    (received.strange > 0)
        .then(|| format!("{} broadcasts were received in another network", received.strange))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn judge(promise: Promise, seen: &Measured, writes: &Writes) -> Vec<String> {
        let measure = Measure { title: "x".into(), at: None, steps: Vec::new(), promises: vec![promise] };
        broken(&measure, seen, writes, |_, host| host.pool == 2)
    }

    #[test]
    fn a_gap_is_judged_without_the_machines_own_stall() {
        let promise = || Promise::Gap { below: Duration::from_millis(500) };
        let seen = |gap_ms, stall_ms| Measured { gap_ms, stall_ms, ..Measured::default() };
        assert!(judge(promise(), &seen(499, 0), &Writes::default()).is_empty());
        assert!(judge(promise(), &seen(700, 300), &Writes::default()).is_empty());
        assert_eq!(
            judge(promise(), &seen(800, 300), &Writes::default()),
            ["a gap of 800 ms, promised less than 500 ms (the machine stalled for 300 ms)"]
        );
    }

    #[test]
    fn rows_are_needless_where_nothing_was_to_change() {
        let row = |host: &str| (host.parse().unwrap(), "Port x: deleted".to_owned());
        let writes = Writes { rows: vec![row("p2/h1"), row("p3/h1")], transactions: Vec::new() };
        assert_eq!(
            judge(Promise::RowsOnlyOf(Vec::new()), &Measured::default(), &writes),
            ["1 unexpected writes: p3/h1: Port x: deleted"]
        );
        let rewritten = Writes { rows: Vec::new(), transactions: writes.rows };
        assert_eq!(judge(Promise::NoRows, &Measured::default(), &rewritten).len(), 1, "rewritten as it was");
        assert!(judge(Promise::NoRows, &Measured::default(), &Writes::default()).is_empty());
    }

    #[test]
    fn silence_is_no_proof_that_broadcasts_come_once() {
        let promise = || Promise::BroadcastsOnce;
        let seen = |received: Received| Measured { broadcasts: received, ..Measured::default() };
        let deaf = Received { expected: 9, ..Received::default() };
        assert_eq!(judge(promise(), &seen(deaf), &Writes::default()), ["none of 9 broadcasts was received"]);
        let fine = Received { expected: 9, heard: 9, ..Received::default() };
        assert!(judge(promise(), &seen(fine.clone()), &Writes::default()).is_empty());
        assert_eq!(judge(promise(), &seen(Received { twice: 2, ..fine }), &Writes::default()).len(), 1);
    }
}
