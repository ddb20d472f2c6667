//! Finds wrong clocks: the voters compare their clocks, and the majority decides.
//!
//! Consensus needs no clocks that agree. The times of events, the life of sessions and the validity of
//! certificates do, so a voter whose clock is far from the majority's does not lead, and writes the
//! majority's time into its commands.

use std::{collections::BTreeMap, fmt};

use crate::{base::id::NodeId, state::Timestamp};

/// How far a clock may differ from the majority's, in milliseconds. Machines without NTP drift apart by
/// seconds a day, so a clock that is further off was set wrong.
pub const CLOCK_TOLERANCE_MS: u64 = 60_000;

/// The result of comparing the voters' clocks. Offsets are milliseconds ahead of the reference clock.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ComparedClocks {
    /// The offset of the majority's time.
    pub agreed: i64,
    /// The voters whose clocks are too far from the majority's time, with their offsets.
    pub off: BTreeMap<NodeId, i64>,
}

impl ComparedClocks {
    /// Finds the largest group of clocks that agree, and takes its median as the majority's time.
    ///
    /// `ahead` contains the clocks that could be read, relative to any one of them; `voters` is the number of
    /// all voters. `None` if no majority of the voters agrees, because then it is unknown which clock is
    /// right.
    pub fn of(ahead: &BTreeMap<NodeId, i64>, voters: usize) -> Option<Self> {
        let mut sorted: Vec<i64> = ahead.values().copied().collect();
        sorted.sort_unstable();
        let near = |from: usize| {
            let clocks = sorted.get(from..).unwrap_or_default();
            let first = clocks.first().copied().unwrap_or_default();
            clocks.iter().take_while(|clock| first.abs_diff(**clock) <= CLOCK_TOLERANCE_MS).count()
        };
        // Any two majorities share a clock, so among groups of equal size the first is as good as any.
        let (size, from) = (0..sorted.len()).rev().map(|from| (near(from), from)).max_by_key(|it| it.0)?;
        if size * 2 <= voters {
            return None;
        }
        let agreed = *sorted.get(from + size / 2)?;
        let is_off = |ahead: i64| ahead.abs_diff(agreed) > CLOCK_TOLERANCE_MS;
        let off = ahead.iter().filter(|(_, ahead)| is_off(**ahead)).map(|(node, ahead)| (*node, *ahead));
        Some(Self { agreed, off: off.collect() })
    }
}

/// The time that goes into a command: the machine's time, or `expected` if the two differ by more than
/// [`CLOCK_TOLERANCE_MS`].
pub fn plausible_time(machine: Timestamp, expected: Timestamp) -> Timestamp {
    if machine.0.abs_diff(expected.0) > CLOCK_TOLERANCE_MS { expected } else { machine }
}

/// Whether the replicated clock is ahead of the present: a leader with a wrong clock wrote into it.
pub fn runs_ahead(replicated: Timestamp, now: Timestamp) -> bool {
    replicated.0.saturating_sub(now.0) > CLOCK_TOLERANCE_MS
}

/// Formats a clock offset in milliseconds for people: `20 days`, `90 s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap(pub u64);

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.0 / 1000;
        match seconds {
            0..10 => write!(f, "{} ms", self.0),
            10..600 => write!(f, "{seconds} s"),
            600..7200 => write!(f, "{} minutes", (seconds + 30) / 60),
            7200..172_800 => write!(f, "{} hours", (seconds + 1800) / 3600),
            _ => write!(f, "{} days", (seconds + 43_200) / 86_400),
        }
    }
}
