//! Records first answers of hosts, closed ways in and stricter rules, beside the leader's loop (ADR 53).

use std::time::Duration;

use asterism_model::{Operation, unseen::Seen};
use asterism_planner::unseen::report;
use asterism_raft::Replica;
use tokio::time::{Instant, sleep};
use tracing::debug;

use super::{LeaderWatch, PROPOSAL_DEADLINE};
use crate::base::clock::Clock;

/// The shortest time between two reports.
const PAUSE: Duration = Duration::from_millis(20);
/// The task uses at most one part in this many of a thread.
const SHARE: u32 = 20;

pub(super) async fn record(replica: Replica, clock: Clock, mut view: LeaderWatch) {
    while view.changed().await.is_ok() {
        let (start, shown) = (Instant::now(), view.borrow_and_update().clone());
        let leading = shown.leading.as_ref().filter(|it| it.lost_changes.is_empty() && !it.suspects_loss);
        let seen = leading.and_then(|it| {
            let state = replica.read_stale().state;
            let rules = it.firewalls.confirmed_rules(&state, it.revision);
            let seen = report(&state, it.epoch, it.revision, &it.lanes);
            let seen =
                seen.or_else(|| (!rules.is_empty()).then(|| Seen { epoch: it.epoch, ..Seen::default() }))?;
            Some(Seen { rules, ..seen })
        });
        let mut pause = start.elapsed() * SHARE;
        if let Some(seen) = seen {
            let operation = Operation::RecordSeen(seen);
            if let Err(error) = replica.propose(operation, None, clock.wall(), PROPOSAL_DEADLINE).await {
                debug!(%error, "what the leader has seen is not recorded yet");
            }
            // The report may have failed, or have left something for the next one.
            view.mark_changed();
            pause += PAUSE;
        }
        sleep(pause).await;
    }
}
