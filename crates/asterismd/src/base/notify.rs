//! Notifies a supervisor by sd_notify(3) that the controller is ready, alive or stopping.
//!
//! Without `NOTIFY_SOCKET`, nothing is sent. The watchdog is fed only while consensus answers. A controller
//! without a quorum or with a hung disk keeps running; a deadlocked controller is restarted.

use asterism_raft::Replica;
use sd_notify::NotifyState;
use tokio::time::sleep;
use tracing::warn;

/// Reports that the port is bound.
pub fn ready(status: &str) {
    send(&[NotifyState::Ready, NotifyState::Status(status)]);
}

pub fn stopping() {
    send(&[NotifyState::Stopping]);
}

/// Feeds the watchdog until the task is aborted, if there is a watchdog.
pub async fn feed_watchdog(replica: Replica) {
    let Some(timeout) = sd_notify::watchdog_enabled().filter(|timeout| !timeout.is_zero()) else { return };
    // Twice per timeout, as sd_watchdog_enabled(3) advises, with time left for the answer.
    let pause = timeout / 3;
    loop {
        match replica.is_alive(pause).await {
            true => send(&[NotifyState::Watchdog]),
            false => warn!("Raft does not answer: the watchdog is not notified"),
        }
        sleep(pause).await;
    }
}

/// A supervisor that does not listen is not waited for.
fn send(message: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(message) {
        warn!(%error, ?message, "notifying the supervisor failed");
    }
}
