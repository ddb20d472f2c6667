//! Notes when this controller has no contact with a leader or, as the leader, with a majority.

use std::time::Duration;

use asterism_api::v1;
use asterism_planner::Tick;
use asterism_raft::Role;
use tokio::{sync::watch, time::sleep};

use crate::base::{clock::Clock, consensus::Consensus};

/// A shorter time is an ordinary election.
pub const SHORTEST_MS: u64 = 5000;
const PACE: Duration = Duration::from_millis(250);

/// The last such time; see [`v1::Isolation`]. The default begins with the process.
#[derive(Debug, Clone, Copy, Default)]
pub struct Isolation {
    pub since: Tick,
    pub until: Option<Tick>,
    led_epoch: Option<u64>,
}

impl Isolation {
    pub async fn follow(consensus: Consensus, shown: watch::Sender<Self>) {
        // The one that would have begun at the last contact.
        let mut next = Self::default();
        loop {
            let (status, now) = (consensus.status(), consensus.clock.tick());
            let limit = Duration::from_millis(SHORTEST_MS).max(consensus.replica.timeouts().failover() * 2);
            // This also notices a process that was frozen.
            if next.since + limit <= now {
                shown.send_replace(next);
            }
            let age = status.last_contact.filter(|age| *age < limit / 2);
            if let Some(age) = age.and_then(|age| u64::try_from(age.as_millis()).ok()) {
                shown.send_modify(|last| last.until = last.until.or(Some(now)));
                let led_epoch = (status.role == Role::Leader).then(|| consensus.state().epoch());
                next = Self { since: Tick(now.0.saturating_sub(age).max(1)), until: None, led_epoch };
            }
            sleep(PACE).await;
        }
    }

    pub fn to_proto(self, clock: &Clock) -> v1::Isolation {
        let start = clock.machine().0.saturating_sub(clock.tick().0);
        v1::Isolation {
            since_ms: start + self.since.0,
            until_ms: self.until.map(|until| start + until.0),
            is_since_start: self.since == Tick::default(),
            led_epoch: self.led_epoch,
        }
    }
}
