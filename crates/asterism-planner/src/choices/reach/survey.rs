//! Has one controller check, bit by bit, everything that the leader has a session to.
//!
//! A target that the leader lacks is neither checked nor reported. So a dead host costs nothing, and is not
//! blamed on a controller.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use super::{Results, Target};
use crate::base::{tick::Tick, timing::doubled};

/// The most targets in one round.
const BATCH: usize = 8;
/// The time between two checks of a target.
const REPEAT: Duration = Duration::from_secs(60);
/// The same for a XAPI that works. Its TLS proxy may log each connection.
const REPEAT_XAPI: Duration = Duration::from_secs(600);
/// The time until a failed check is repeated, which doubles up to [`REPEAT`]. The leader loses its own
/// session to a dead host sooner.
const RETRY: Duration = Duration::from_secs(4);
/// The pause after the controller gave no results.
const SILENCE: Duration = Duration::from_secs(10);

/// What one leadership knows about one controller.
#[derive(Debug, Default)]
pub struct Survey {
    checks: BTreeMap<Target, Checked>,
    paused_until: Tick,
}

#[derive(Debug, Default)]
struct Checked {
    due: Tick,
    /// In a row.
    failures: u32,
    error: String,
}

impl Survey {
    /// The pause between two rounds.
    pub const PACE: Duration = Duration::from_secs(2);

    /// The targets of the next round: failed ones, new ones in the order of `connected`, then the oldest.
    /// Forgets those that are no longer connected.
    pub fn next_round(&mut self, connected: &[Target], now: Tick) -> BTreeSet<Target> {
        let kept = BTreeSet::from_iter(connected);
        self.checks.retain(|target, _| kept.contains(target));
        let rank = |target| self.checks.get(target).map_or((true, Tick(0)), |it| (it.failures == 0, it.due));
        let mut due: Vec<_> = connected.iter().map(|target| (rank(target), *target)).collect();
        due.retain(|((_, due), _)| now >= self.paused_until.max(*due));
        due.sort_by_key(|(rank, _)| *rank);
        due.into_iter().take(BATCH).map(|(_, target)| target).collect()
    }

    /// `None` if the controller is down or too old. Its earlier results then no longer count.
    pub fn record(&mut self, results: Option<Results>, now: Tick) {
        let Some(results) = results else {
            *self = Self { checks: BTreeMap::new(), paused_until: now + SILENCE };
            return;
        };
        for (target, result) in results {
            let checked = self.checks.entry(target).or_default();
            let repeat = if matches!(target, Target::Xapi(_)) { REPEAT_XAPI } else { REPEAT };
            *checked = match result {
                Ok(()) => Checked { due: now + repeat, ..Checked::default() },
                Err(error) => Checked {
                    due: now + doubled(RETRY, checked.failures).min(REPEAT),
                    failures: checked.failures.saturating_add(1),
                    error,
                },
            };
        }
    }

    /// The targets that have failed twice in a row, in order, with their last errors.
    pub fn unreached(&self) -> impl Iterator<Item = (Target, &str)> {
        let failed = self.checks.iter().filter(|(_, checked)| checked.failures > 1);
        failed.map(|(target, checked)| (*target, checked.error.as_str()))
    }
}
