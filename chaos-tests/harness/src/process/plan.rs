//! The fault plan, generated from the seed before the run. Each fault picks its target at injection with its
//! own generator, because the leader is not known in advance.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

use super::{Options, nemesis::Nemesis};
use crate::sim::Rng;

/// One fault of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Planned {
    /// Position in the full plan, as used by `--only`.
    pub place: usize,
    /// Since the beginning of the faults.
    pub at_ms: u64,
    /// Duration of the fault.
    pub lasts_ms: u64,
    pub fault: String,
    /// Seed for the fault's remaining choices.
    pub seed: u64,
}

impl fmt::Display for Planned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { place, at_ms, lasts_ms, fault, .. } = self;
        write!(f, "{place:>3} {:>7.1} s {fault:<16} for {:.1} s", seconds(*at_ms), seconds(*lasts_ms))
    }
}

/// Converts to seconds for display.
pub(super) fn seconds(ms: u64) -> f64 {
    Duration::from_millis(ms).as_secs_f64()
}

/// Fault-free time at the start.
const FIRST_MS: u64 = 500;
/// Mean time between faults. Some overlap, and others leave time to recover.
const EACH_MS: u64 = 2_500;

/// Draws the faults of a run from these.
pub(super) fn plan(options: &Options, faults: &[&'static Nemesis]) -> Vec<Planned> {
    let mut rng = Rng::of(options.seed, "process faults");
    let weighted: Vec<(u64, &'static Nemesis)> = faults.iter().map(|fault| (fault.weight, *fault)).collect();
    if weighted.is_empty() {
        return Vec::new();
    }
    let end = (options.duration_s * 1000).max(FIRST_MS + 1);
    let count = (end / EACH_MS).max(1);
    let mut drawn: Vec<Planned> = (0..count)
        .map(|_| {
            let fault = rng.choose(&weighted);
            let lasts_ms = rng.between(fault.lasts_ms.0, fault.lasts_ms.1);
            let at_ms = rng.between(FIRST_MS, end);
            Planned { place: 0, at_ms, lasts_ms, fault: fault.name.into(), seed: rng.below(u64::MAX) }
        })
        .collect();
    // Make some faults overlap: hard bugs need two at once.
    for late in 1..drawn.len() {
        if rng.chance(35) {
            drawn[late].at_ms = (drawn[late - 1].at_ms + rng.below(1_200)).min(end);
        }
    }
    drawn.sort_by_key(|planned| planned.at_ms);
    for (place, planned) in drawn.iter_mut().enumerate() {
        planned.place = place;
    }
    let is_kept = |planned: &Planned| options.only.as_ref().is_none_or(|only| only.contains(&planned.place));
    drawn.into_iter().filter(is_kept).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::nemesis::ALL;

    #[test]
    fn a_seed_determines_the_plan_and_only_selects_from_it() {
        let options = Options { seed: 5, duration_s: 60, ..Options::default() };
        let whole = plan(&options, ALL);
        assert_eq!(whole, plan(&options, ALL));
        assert_ne!(whole, plan(&Options { seed: 6, ..options.clone() }, ALL));
        assert_eq!(whole.len(), 24);
        let part = plan(&Options { only: Some(vec![3, 7]), ..options }, ALL);
        assert_eq!(part, [whole[3].clone(), whole[7].clone()]);
    }
}
