//! The rig for tests of the daemon and its clients. No part of the product.
//!
//! A [`Cluster`] is real `asterismd` processes on loopback. A [`Relay`] stands between a client and a
//! controller, and injects faults. [`pool`] starts a simulated XCP-ng pool. Hosts' addresses in these tests
//! must be local, because the leader connects to them.

#![allow(clippy::unwrap_used)]

pub mod certificates;
mod cluster;
mod hanging_disk;
pub mod pool;
pub mod ports;
mod queries;
mod relay;
mod webhook;

use std::{fmt::Display, path::PathBuf, time::Duration};

use asterism_api::v1;
use tokio::time::{Instant, sleep};

pub use cluster::{Cluster, client};
pub use relay::{Fault, Relay};
pub use webhook::Receiver;

/// Longer than anything takes on a busy machine. It ends a test that would wait for ever.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Polls until `look` succeeds. Its error tells what it sees meanwhile.
pub async fn until<T, E: Display>(what: &str, mut look: impl AsyncFnMut() -> Result<T, E>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match look().await {
            Ok(found) => return found,
            Err(seen) => assert!(Instant::now() < deadline, "timed out: {what}: {seen}"),
        }
        sleep(Duration::from_millis(50)).await;
    }
}

pub async fn until_true(what: &str, mut holds: impl FnMut() -> bool) {
    until(what, async || holds().then_some(()).ok_or("not yet")).await;
}

pub fn add_pool(name: &str) -> v1::WriteRequest {
    (&asterism_model::Operation::AddPool { name: name.parse().unwrap() }).into()
}

/// target/PROFILE, which has the programs. Tests are in its folder `deps`.
fn profile_dir() -> PathBuf {
    std::env::current_exe().unwrap().ancestors().skip(1).find(|dir| !dir.ends_with("deps")).unwrap().into()
}
