//! Runs [`asterism_raft::membership`] with this controller and its clock.

use asterism_model::{MemberChange, NodeId, Operation};
use asterism_raft::{
    Peer, Replica,
    membership::{Controller, MembershipTask, PACE, STEP},
};
use tokio::sync::watch;
use tracing::info;

use crate::base::{clock::Clock, tasks::Ticks};

/// More voters make every write slower, and tolerate no additional realistic failure.
pub const MAX_VOTERS: usize = 7;

/// Runs until `stopped`.
pub async fn run(replica: Replica, clock: Clock, stopped: watch::Receiver<bool>) {
    let participant = replica.participant().clone();
    if participant.status().members.is_empty() {
        let node = participant.node();
        info!(%node, "{}", waits_for(node, participant.local_node.addresses.own()));
    }
    let mut task = MembershipTask::new(participant.clone(), Daemon { replica, clock });
    let mut ticks = Ticks::new(PACE, stopped);
    while ticks.tick().await {
        task.step().await;
    }
    // This controller is about to stop answering, and must not become leader.
    participant.allow_election(false);
}

/// Explains why a node without a cluster does nothing, and what to do.
pub fn waits_for(node: NodeId, advertise: &str) -> String {
    let id = node.0;
    format!(
        "this controller belongs to no cluster yet. `asterismd init` and `join` continue by themselves. \
        Only if it was configured by hand, add it to a running cluster with `asterctl controller add \
        {id}={advertise}`, or create one with `asterctl cluster init`"
    )
}

struct Daemon {
    replica: Replica,
    clock: Clock,
}

impl Controller for Daemon {
    fn clock_error(&self) -> Option<i64> {
        self.clock.error()
    }

    async fn propose(&self, change: MemberChange) -> Result<(), String> {
        let proposed = self.replica.propose(Operation::ChangeMembers(change), None, self.clock.wall(), STEP);
        proposed.await.map(drop).map_err(|error| error.to_string())
    }

    async fn transfer_leadership(&self) -> Result<Peer, String> {
        self.replica.transfer_leadership(None, STEP).await.map_err(|error| error.to_string())
    }
}
