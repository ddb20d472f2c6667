//! The search for the largest payload that passes a path.
//!
//! A limit can change: a host may get a lower one than all its peers have. A new search then begins. The old
//! limit stays the path's fault until the new one is proven.

use super::{Fault, Volley, history::MIN_TESTS_FOR_FAULT, round::MIN_PAYLOAD};
use crate::base::tick::Tick;

/// The number of parts into which one test divides the range that contains a limit. Their 13 bounds, two
/// frames of full size and a small one fill a burst.
const SEARCH_STEPS: u32 = 12;
/// The number of tests after which a limit counts as exact, since loss may keep the search from ending.
/// Without loss, the first test and five searches narrow any range down to one byte.
const MAX_SEARCH_TESTS: usize = 6;

/// What is known about a path that passes small frames and drops large ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MtuSearch {
    /// The largest payload that has arrived in the last test.
    pub passes: u16,
    /// When the first test of this search began.
    pub since: Tick,
    /// The smallest payload above `passes` that the last test has tried.
    fails: u16,
    /// The tests of this search.
    tests: usize,
    /// The result of the search before this one, if the limit has changed.
    earlier: Option<u16>,
}

impl MtuSearch {
    /// The search after a test in which `passes` has arrived, and `fails` has not.
    pub fn after(before: Option<Self>, passes: u16, fails: u16, at: Tick) -> Self {
        let first = Self { passes, fails, since: at, tests: 1, earlier: None };
        match before {
            None => first,
            Some(old) if !old.is_new() && !(old.passes..old.fails).contains(&passes) => {
                Self { earlier: Some(old.passes), ..first }
            }
            Some(old) => Self { passes, fails, tests: old.tests + 1, ..old },
        }
    }

    pub fn is_new(self) -> bool {
        self.tests < MAX_SEARCH_TESTS
    }

    pub fn fault(self) -> Option<Fault> {
        if self.tests < MIN_TESTS_FOR_FAULT {
            return self.earlier.map(|largest| Fault::Limit { largest, is_exact: true });
        }
        let is_exact = self.fails == self.passes + 1 || !self.is_new();
        Some(Fault::Limit { largest: if is_exact { self.passes } else { self.fails - 1 }, is_exact })
    }

    /// The smallest payload that the path is proven to drop.
    pub fn dropped(self) -> u16 {
        self.earlier.filter(|_| self.tests < MIN_TESTS_FOR_FAULT).map_or(self.fails, |largest| largest + 1)
    }

    /// One burst of the next test, for a path whose full size is `size`.
    pub fn volleys(self, size: u16) -> Vec<Volley> {
        let Self { passes, fails, .. } = self;
        let step = |number| u16::try_from(u32::from(fails - passes) * number / SEARCH_STEPS).unwrap_or(0);
        let between = (0..=SEARCH_STEPS).map(|number| (passes + step(number)).min(size));
        let others = [MIN_PAYLOAD].into_iter().chain(between).map(|size| Volley { size, copies: 1 });
        [Volley { size, copies: 2 }].into_iter().chain(others).collect()
    }
}
