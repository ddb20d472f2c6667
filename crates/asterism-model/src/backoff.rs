//! Exponential back-off between attempts to connect.

use std::time::Duration;

/// A pause that doubles from `first` to `longest`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    pub first: Duration,
    pub longest: Duration,
}

impl Backoff {
    /// The pause after `failures` failed attempts in a row; 0 counts as 1. `jitter` is a random number that
    /// shortens the pause by up to half, so that sessions that ended together do not reconnect together.
    pub fn pause(&self, failures: u32, jitter: u16) -> Duration {
        // 2^20 times any useful first pause exceeds any longest pause.
        let doublings = failures.saturating_sub(1).min(20);
        let full = self.first.saturating_mul(1 << doublings).min(self.longest);
        full.saturating_sub((full / 2).saturating_mul(jitter.into()) / u32::from(u16::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest() {
        let backoff = Backoff { first: Duration::from_millis(100), longest: Duration::from_secs(1) };
        let pauses: Vec<u128> = (0..7).map(|failures| backoff.pause(failures, 0).as_millis()).collect();
        assert_eq!(pauses, [100, 100, 200, 400, 800, 1000, 1000]);
        assert_eq!(backoff.pause(u32::MAX, u16::MAX), Duration::from_millis(500));
    }
}
