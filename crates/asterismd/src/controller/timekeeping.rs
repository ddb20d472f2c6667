//! Brings the replicated clock back when it is ahead of the present.
//!
//! A leader with a wrong clock may have written a future date into the state, either as an older version or
//! before the clocks were compared. The current leader corrects it once the voters have agreed on the time
//! for long enough: after a power failure, all machines may have a wrong clock until NTP has set it.

use std::time::Duration;

use asterism_model::{
    Operation,
    clocks::{Gap, runs_ahead},
};
use asterism_raft::{ProposeError, Replica};
use tokio::{sync::watch, time::Instant};
use tracing::{debug, info, warn};

use crate::base::{clock::Clock, tasks::Ticks};

/// The interval between checks.
const PACE: Duration = Duration::from_secs(1);
/// How long the replicated clock has to be ahead all the while.
const LASTING: Duration = Duration::from_secs(30);
/// How long the log may take.
const DEADLINE: Duration = Duration::from_secs(5);

/// Checks the state's clock until `stopped`.
pub async fn run(replica: Replica, clock: Clock, stopped: watch::Receiver<bool>) {
    let mut ticks = Ticks::new(PACE, stopped);
    let mut ahead_since: Option<Instant> = None;
    let mut has_warned = false;
    while ticks.tick().await {
        let state = replica.read_stale().state;
        let is_ours = replica.watch_leadership().borrow().is_leader && clock.is_compared();
        if !is_ours || !runs_ahead(state.clock(), clock.wall()) {
            ahead_since = None;
            continue;
        }
        if ahead_since.get_or_insert_with(Instant::now).elapsed() < LASTING {
            continue;
        }
        let now = clock.wall();
        let ahead = Gap(state.clock().0.saturating_sub(now.0));
        let correction = Operation::CorrectClock { epoch: state.epoch(), to: now };
        match replica.propose(correction, None, now, DEADLINE).await {
            Ok(proposed) => {
                info!(%ahead, reply = ?proposed.reply, "the cluster's clock was ahead and has been corrected")
            }
            Err(ProposeError::Closed(refusal)) if !has_warned => {
                has_warned = true;
                warn!(%ahead, %refusal, "the cluster's clock is ahead: new events have wrong timestamps");
            }
            Err(error) => debug!(%error, "the cluster's clock is not corrected yet"),
        }
    }
}
