//! Timeouts that grow while something keeps failing.

use std::time::Duration;

use super::FLAP_MEMORY;
use crate::base::tick::Tick;

/// Doubles `time` this many times, but at most 16 times, so that the factor can't overflow.
pub fn doubled(time: Duration, times: u32) -> Duration {
    time.saturating_mul(1 << times.min(16))
}

/// Counts how often something has failed and returned recently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FlapDamping {
    count: u32,
    last: Tick,
}

impl FlapDamping {
    /// How often a timeout doubles at most. More would keep a link that has healed out of use for longer, and
    /// the longest hold of a bond must stay below [`FLAP_MEMORY`].
    const MAX_DOUBLINGS: u32 = 5;

    /// Counts a loss that began at `began`. The loss counts once, even if the host loses its roles one after
    /// the other.
    pub fn add(&mut self, began: Tick, now: Tick) {
        if self.count == 0 || began > self.last {
            *self = Self { count: self.remembered(now).saturating_add(1), last: now };
        }
    }

    fn remembered(&self, at: Tick) -> u32 {
        if at < self.last + FLAP_MEMORY { self.count } else { 0 }
    }

    /// Doubles the timeout for each earlier flap.
    pub fn extend_timeout(&self, grace: Duration, at: Tick) -> Duration {
        doubled(grace, self.remembered(at).min(Self::MAX_DOUBLINGS))
    }

    /// The limit of [`Self::extend_timeout`].
    pub(super) const fn longest(grace: Duration) -> Duration {
        grace.saturating_mul(1 << Self::MAX_DOUBLINGS)
    }
}
