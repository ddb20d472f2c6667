//! Checks the measurements of an event against its promises. Pure.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};

use super::tally::Received;
use crate::{
    address::HostName,
    driver::{Findings, Roles},
};

/// An assertion about an event.
#[derive(Clone, Copy, Debug)]
pub(super) enum Promise {
    /// Every gap between live VMs is shorter than this.
    GapBelow(Duration),
    /// No pair of live VMs loses a probe.
    NothingLost,
    /// No database is written, except for fences.
    NoRows,
    /// Rows change only on the hosts that this selects, by the roles before or after the event. MAC flushes
    /// are allowed on all hosts.
    RowsOnlyOn(fn(&Roles, HostName) -> bool),
    /// A frame arrives at most once at each VM, and some frames arrive.
    BroadcastsOnce,
    /// The same, but a few frames may arrive twice, as they do when a bond switches between live uplinks.
    NoLoop,
    /// All roles are filled and all tunnels are up within this time from the start of the event.
    SettledWithin(Duration),
}

/// The promised limits; `None` for a figure that is only reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    pub gap_ms: Option<u64>,
    pub lost: Option<u64>,
    pub settled_ms: Option<u64>,
}

impl Limits {
    pub(super) fn of(promises: &[Promise]) -> Self {
        let mut limits = Self::default();
        for promise in promises {
            match *promise {
                Promise::GapBelow(limit) => limits.gap_ms = Some(milliseconds(limit)),
                Promise::SettledWithin(limit) => limits.settled_ms = Some(milliseconds(limit)),
                Promise::NothingLost => limits.lost = Some(0),
                Promise::NoRows | Promise::RowsOnlyOn(_) | Promise::BroadcastsOnce | Promise::NoLoop => {}
            }
        }
        limits
    }
}

/// The figures of one event in one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Measured {
    pub title: String,
    /// Time of day (UTC) at which the event began, to find it in logs.
    pub began: String,
    /// The role holders at that time, as text.
    pub roles: String,
    pub limits: Limits,
    /// Pairs of VMs whose hosts lived throughout.
    pub pairs: usize,
    /// The longest gap of any pair.
    pub gap_ms: u64,
    /// The longest one during which the control pair was never late.
    pub measured_gap_ms: u64,
    /// Probes lost by the pair that lost most.
    pub lost: u64,
    pub lost_of_all: u64,
    /// Probes answered more than once.
    pub answered_twice: u64,
    /// Which pairs lost most, as text.
    pub worst: Vec<String>,
    pub broadcasts: Received,
    /// Their duplicates from the moments in which the leader moved a bond between live uplinks.
    pub twice_at_drains: u64,
    /// Number of changed rows, by host.
    pub rows: BTreeMap<String, usize>,
    /// Time from the start of the event until it settled; `None` if the event did not wait for that.
    pub settled_ms: Option<u64>,
    /// The longest scheduling stall of the monitors.
    pub stall_ms: u64,
    /// Mean CPU use of the switches, in percent of a core.
    pub switch_percent: f64,
    pub control_lost: u64,
    /// The promises that did not hold.
    #[serde(flatten)]
    pub findings: Findings,
}

impl Measured {
    pub fn rows_of_all(&self) -> usize {
        self.rows.values().sum()
    }
}

/// The database writes during an event.
#[derive(Clone, Debug, Default)]
pub(super) struct Writes {
    /// Rows that differ in more than a MAC flush, as text.
    pub(super) rows: Vec<(HostName, String)>,
    /// Transactions of others than the switch, as text.
    pub(super) transactions: Vec<(HostName, String)>,
}

/// Number of copies of one frame that indicates a loop.
pub const LOOP_COPIES: u8 = 5;

/// Finds the violated promises. `roles` has those before and after the event.
pub(super) fn judge(promises: &[Promise], seen: &Measured, writes: &Writes, roles: &[Roles]) -> Findings {
    let mut findings = Findings::default();
    for &promise in promises {
        if let Some(message) = violation(promise, seen, writes, roles) {
            findings.add(message, seen.control_lost > 0 && may_come_from_load(promise, seen, writes));
        }
    }
    if let strange @ 1.. = seen.broadcasts.strange {
        findings.broken.push(format!("{strange} broadcasts were received in another network"));
    }
    findings
}

fn violation(promise: Promise, seen: &Measured, writes: &Writes, roles: &[Roles]) -> Option<String> {
    let late = |what: &str, ms: u64, limit: Duration| {
        let limit = milliseconds(limit);
        (ms >= limit).then(|| format!("{what} {ms} ms, promised less than {limit} ms"))
    };
    match promise {
        Promise::GapBelow(limit) => late("a gap of", seen.gap_ms, limit),
        Promise::SettledWithin(limit) => match seen.settled_ms {
            Some(ms) => late("settled after", ms, limit),
            None => Some("never settled".to_owned()),
        },
        Promise::NothingLost => (seen.lost > 0)
            .then(|| format!("a pair lost {} probes, promised none: {}", seen.lost, seen.worst.join("; "))),
        Promise::NoRows => first(&writes.rows, |_| true).or_else(|| first(&writes.transactions, |_| true)),
        Promise::RowsOnlyOn(is_concerned) => {
            first(&writes.rows, |host| !roles.iter().any(|roles| is_concerned(roles, host)))
        }
        Promise::BroadcastsOnce => {
            let twice = seen.broadcasts.twice - seen.twice_at_drains + seen.answered_twice;
            duplicates(seen, twice > 0 || seen.broadcasts.most >= LOOP_COPIES)
        }
        Promise::NoLoop => duplicates(seen, seen.broadcasts.most >= LOOP_COPIES),
    }
}

/// Whether a machine that was busy during the event explains a violation of this promise.
fn may_come_from_load(promise: Promise, seen: &Measured, writes: &Writes) -> bool {
    match promise {
        Promise::GapBelow(limit) => seen.measured_gap_ms < milliseconds(limit),
        Promise::NothingLost => seen.measured_gap_ms == 0,
        Promise::SettledWithin(_) => true,
        // The leader must flush ports after a switch without CPU time has lost BFD packets.
        Promise::NoRows => writes.rows.is_empty(),
        Promise::RowsOnlyOn(_) | Promise::BroadcastsOnce | Promise::NoLoop => false,
    }
}

pub(super) fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// How many rows there are on hosts that `which` chooses, and the first few.
fn first(rows: &[(HostName, String)], which: impl Fn(HostName) -> bool) -> Option<String> {
    const NAMED: usize = 3;
    let needless: Vec<&(HostName, String)> = rows.iter().filter(|(host, _)| which(*host)).collect();
    let some: Vec<String> = needless.iter().take(NAMED).map(|(host, row)| format!("{host}: {row}")).collect();
    (!needless.is_empty()).then(|| format!("{} unexpected writes: {}", needless.len(), some.join("; ")))
}

fn duplicates(seen: &Measured, are_too_many: bool) -> Option<String> {
    let received = &seen.broadcasts;
    if received.expected > 0 && received.heard == 0 {
        return Some(format!("none of {} broadcasts was received", received.expected));
    }
    let worst = received.worst.as_deref().unwrap_or("a probe was answered twice");
    are_too_many.then(|| format!("{} frames arrived twice: {worst}", received.twice + seen.answered_twice))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROWS_ONLY_IN_P2: Promise = Promise::RowsOnlyOn(|_, host| host.pool == 2);

    fn judged(promise: Promise, seen: &Measured, writes: &Writes) -> Findings {
        super::judge(&[promise], seen, writes, &[Roles::default()])
    }

    fn judge(promise: Promise, seen: &Measured, writes: &Writes) -> Vec<String> {
        judged(promise, seen, writes).broken
    }

    #[test]
    fn a_gap_is_not_measured_only_if_the_control_pair_was_late_during_it() {
        let verdicts = |gap_ms, measured_gap_ms, strange| {
            let broadcasts = Received { strange, ..Received::default() };
            let seen =
                Measured { gap_ms, measured_gap_ms, control_lost: 1, broadcasts, ..Measured::default() };
            let findings = judged(Promise::GapBelow(Duration::from_millis(500)), &seen, &Writes::default());
            (findings.broken.len(), findings.not_measured.len())
        };
        assert_eq!(
            [verdicts(499, 499, 0), verdicts(900, 500, 0), verdicts(500, 499, 0)],
            [(0, 0), (1, 0), (0, 1)]
        );
        assert_eq!(verdicts(0, 0, 1), (1, 0), "isolation holds under any load");
    }

    #[test]
    fn a_busy_machine_excuses_a_flush_but_no_duplicate_and_no_wrong_row() {
        let busy = Measured { control_lost: 1, answered_twice: 1, ..Measured::default() };
        let host = HostName::new(3, 1);
        let flush = Writes { transactions: vec![(host, String::new())], ..Writes::default() };
        let wrong = Writes { rows: flush.transactions.clone(), ..flush.clone() };
        assert_eq!(judge(Promise::BroadcastsOnce, &busy, &flush).len(), 1);
        for promise in [Promise::NoRows, ROWS_ONLY_IN_P2] {
            assert_eq!([&flush, &wrong].map(|writes| judge(promise, &busy, writes).len()), [0, 1]);
        }
    }

    #[test]
    fn rows_are_needless_where_nothing_was_to_change() {
        let row = |host: &str| (host.parse().unwrap(), "Port x: deleted".to_owned());
        let writes = Writes { rows: vec![row("p2/h1"), row("p3/h1")], ..Writes::default() };
        assert_eq!(
            judge(ROWS_ONLY_IN_P2, &Measured::default(), &writes),
            ["1 unexpected writes: p3/h1: Port x: deleted"]
        );
        let rewritten = Writes { transactions: writes.rows, ..Writes::default() };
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
        let copies = |most| seen(Received { twice: 9, most, ..fine.clone() });
        assert_eq!(judge(promise(), &copies(2), &Writes::default()).len(), 1);
        assert_eq!(
            [2, 5].map(|most| judge(Promise::NoLoop, &copies(most), &Writes::default()).len()),
            [0, 1]
        );
    }
}
