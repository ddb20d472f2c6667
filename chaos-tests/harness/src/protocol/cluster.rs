//! The replicas as their clients see them.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_model::{Command, Operation, Timestamp};
use asterism_raft::{
    View,
    parts::{Proposal, StateMachine},
};
use openraft::{AsyncRuntime as _, async_runtime::watch::WatchReceiver as _};

use super::{Raft, network::Links, runtime::SimRuntime};
use crate::sim::Rng;

pub(super) struct Cluster {
    pub links: Links,
    pub count: u64,
    pub machines: Mutex<BTreeMap<u64, StateMachine>>,
}

impl Cluster {
    /// Usually the leader as some replica knows it; otherwise a random replica.
    pub fn some_replica(&self, rng: &mut Rng) -> Option<(u64, Raft)> {
        let any = rng.between(1, self.count);
        let raft = self.links.raft(any)?;
        let known = raft.metrics().borrow_watched().current_leader;
        let chosen = known.filter(|_| rng.chance(80)).unwrap_or(any);
        Some((chosen, self.links.raft(chosen)?))
    }

    /// The term and the id of the newest leader that runs.
    pub fn leader(&self) -> Option<(u64, u64)> {
        let running = (1..=self.count).filter_map(|id| self.links.raft(id));
        let metrics = running.map(|raft| raft.metrics().borrow_watched().clone());
        metrics.filter(|it| it.state.is_leader()).map(|it| (it.current_term, it.id)).max()
    }

    pub fn view(&self, node: u64) -> Option<View> {
        self.machines().get(&node).map(StateMachine::view)
    }

    /// Waits until a replica has applied `index`; false if it stopped first.
    pub async fn applied(&self, node: u64, index: u64) -> bool {
        let Some(mut applied) = self.machines().get(&node).map(StateMachine::watch_applied) else {
            return false;
        };
        applied.wait_for(|applied| applied.index >= index).await.is_ok()
    }

    pub fn machines(&self) -> MutexGuard<'_, BTreeMap<u64, StateMachine>> {
        self.machines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Writes through whichever of the nodes leads, and returns the committed index.
pub(super) async fn write(
    links: &Links,
    nodes: impl IntoIterator<Item = u64>,
    operation: Operation,
) -> Option<u64> {
    for raft in nodes.into_iter().filter_map(|id| links.raft(id)) {
        let command = Command { caller: None, request: None, at: Timestamp(0), operation: operation.clone() };
        let written =
            SimRuntime::timeout(Duration::from_secs(1), raft.client_write(Proposal::new(command))).await;
        if let Ok(Ok(written)) = written {
            return Some(written.log_id.index);
        }
    }
    None
}
