//! The replicas as their clients see them.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use asterism_raft::{View, parts::StateMachine};
use openraft::async_runtime::watch::WatchReceiver as _;

use super::{Raft, network::Links};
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
