//! Schedules the checks by which one controller shows that it reaches all that the leader has a session to.
//! Each round checks a few targets.
//!
//! A target that the leader lacks is neither checked nor reported. So a dead host costs nothing, and is not
//! blamed on a controller.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use super::{Results, Target};
use crate::base::{tick::Tick, timing::doubled};

/// The most targets in one round. More would open more connections at once, and fewer would prolong the
/// survey. With [`Survey::PACE`], 4,096 hosts take 17 minutes (ADR 47).
const MAX_TARGETS_PER_ROUND: usize = 8;
/// The least time between two checks of a target that works. Each check costs a new connection; a longer time
/// would delay the warning about a fault.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The least time between two checks of a XAPI that works. It is long because XAPI's TLS proxy may log each
/// connection.
const XAPI_CHECK_INTERVAL: Duration = Duration::from_secs(600);
/// The time until a failed check is repeated, which doubles up to [`CHECK_INTERVAL`]. The leader loses its
/// own session to a dead host sooner, so such a host does not fail twice.
const FIRST_RETRY_DELAY: Duration = Duration::from_secs(4);
/// The pause after the controller gave no results. A shorter one would ask a dead controller more often, and
/// a longer one would delay the survey of one that returns.
const PAUSE_AFTER_NO_ANSWER: Duration = Duration::from_secs(10);

/// The results and the schedule of one controller's checks. Each leadership starts anew.
#[derive(Debug, Default)]
pub struct Survey {
    checks: BTreeMap<Target, LastCheck>,
    paused_until: Tick,
}

/// The result of the last check of one target, and when the next is due.
#[derive(Debug, Default)]
struct LastCheck {
    due: Tick,
    /// The number of failed checks in a row.
    failures: u32,
    error: String,
}

/// Orders the targets that are due; the lowest is checked first. Failed ones lead, so that a long survey does
/// not delay the second failure, which causes the warning.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CheckOrder {
    has_not_failed: bool,
    /// Zero for a target that was never checked.
    due: Tick,
}

impl Survey {
    /// The pause between two rounds. A shorter one would finish a survey sooner, with more connections a
    /// second.
    pub const PACE: Duration = Duration::from_secs(2);

    /// The targets of the next round: failed ones, new ones in the order of `connected`, then the oldest.
    /// Forgets those that are no longer connected.
    pub fn next_round(&mut self, connected: &[Target], now: Tick) -> BTreeSet<Target> {
        let kept = BTreeSet::from_iter(connected);
        self.checks.retain(|target, _| kept.contains(target));
        let order = |target| match self.checks.get(target) {
            Some(check) => CheckOrder { has_not_failed: check.failures == 0, due: check.due },
            None => CheckOrder { has_not_failed: true, due: Tick(0) },
        };
        let mut due: Vec<_> = connected.iter().map(|target| (order(target), *target)).collect();
        due.retain(|(order, _)| now >= self.paused_until.max(order.due));
        due.sort_by_key(|(order, _)| *order);
        due.into_iter().take(MAX_TARGETS_PER_ROUND).map(|(_, target)| target).collect()
    }

    /// Records the results of a round. `results` is `None` if the controller is down or its version too old,
    /// and then all its earlier results are dropped.
    pub fn record(&mut self, results: Option<Results>, now: Tick) {
        let Some(results) = results else {
            *self = Self { checks: BTreeMap::new(), paused_until: now + PAUSE_AFTER_NO_ANSWER };
            return;
        };
        for (target, result) in results {
            let checked = self.checks.entry(target).or_default();
            let repeat = if matches!(target, Target::Xapi(_)) { XAPI_CHECK_INTERVAL } else { CHECK_INTERVAL };
            *checked = match result {
                Ok(()) => LastCheck { due: now + repeat, ..LastCheck::default() },
                Err(error) => LastCheck {
                    due: now + doubled(FIRST_RETRY_DELAY, checked.failures).min(CHECK_INTERVAL),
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
