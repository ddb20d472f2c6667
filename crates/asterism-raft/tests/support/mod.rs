//! Three replicas in one process, each on a runtime of its own, so that one can be killed; over real TCP and
//! TLS, with a proxy on each directed link, so that one can be cut off.

pub mod cluster;
pub mod pki;
pub mod proxy;

use std::{fmt::Display, time::Duration};

use tokio::time::{Instant, sleep};

/// The polling interval.
pub const RETRY: Duration = Duration::from_millis(20);

/// Long enough for a busy machine; a test that is right never waits so long.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// Waits for a state. `probe` returns it, or describes the current one.
pub async fn eventually<T, E: Display>(what: &str, mut probe: impl AsyncFnMut() -> Result<T, E>) -> T {
    let start = Instant::now();
    loop {
        let seen = match probe().await {
            Ok(found) => return found,
            Err(seen) => seen,
        };
        assert!(start.elapsed() < TIMEOUT, "waited in vain for {what}: {seen}");
        sleep(RETRY).await;
    }
}
