//! Other addresses for this node and its peers, without new node ids.
//!
//! A controller announces its `advertise` address, and `asterism_raft` tries the announced addresses of
//! silent peers. In this module, the leader updates the member list. If all controllers move at once, `peers`
//! in the configuration must give their new addresses.

use std::time::Duration;

use asterism_raft::Replica;
use tokio::sync::watch;
use tracing::{debug, info, warn};

use crate::base::tasks::Ticks;

/// The interval between checks for moved members.
const PACE: Duration = Duration::from_millis(500);
/// How long one correction of the list may take.
const STEP: Duration = Duration::from_secs(5);

/// Keeps the member list's addresses current until `stopped`.
pub async fn run(replica: Replica, advertise: String, stopped: watch::Receiver<bool>) {
    if let Some(listed) = replica.listed_address().filter(|listed| *listed != advertise) {
        warn!("{}", moved_here(&listed, &advertise));
    }
    let mut ticks = Ticks::new(PACE, stopped);
    while ticks.tick().await {
        if !replica.watch_leadership().borrow().is_leader {
            continue;
        }
        for member in replica.moved() {
            match replica.participant().move_member(&member, STEP).await {
                Ok(()) => info!(%member, "member address changed"),
                Err(error) => debug!(%error, %member, "new member address not stored yet"),
            }
        }
    }
}

/// The startup message of a node whose address has changed.
fn moved_here(listed: &str, advertise: &str) -> String {
    format!(
        "the cluster knows this controller at {listed}, and `advertise` is {advertise}: the leader updates the address \
        within seconds. If the other controllers moved too, put their new addresses into `peers` of one configuration"
    )
}
