//! Exponential back-off between attempts to connect.

use std::time::Duration;

/// A pause between attempts. The pause doubles after each failure, from `first` to `longest`.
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
