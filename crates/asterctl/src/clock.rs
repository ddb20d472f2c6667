//! The local clock, used to issue and check certificates.

use std::time::{SystemTime, UNIX_EPOCH};

/// Seconds since the Unix epoch.
#[allow(clippy::disallowed_methods)] // the one place that reads the clock
pub fn now() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_secs()).unwrap_or(i64::MAX)
}

/// The time `ago` before now, in milliseconds since the Unix epoch. It uses the local clock, since that is
/// the clock the operator means.
pub fn ms_before(ago: std::time::Duration) -> u64 {
    u64::try_from(now()).unwrap_or(0).saturating_sub(ago.as_secs()).saturating_mul(1000)
}
