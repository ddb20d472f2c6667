//! The revoked certificates, as far as this controller has applied the log.

use std::{collections::BTreeSet, future::pending};

use asterism_model::Shared;
use asterism_raft::Replica;
use tokio::sync::watch;

#[derive(Clone)]
pub struct Revoked(watch::Receiver<Shared<BTreeSet<String>>>);

impl Revoked {
    /// Also returns the task that follows the state. Connections wake only when the list changes.
    pub fn follow(replica: Replica) -> (Self, impl Future<Output = ()>) {
        let mut applied = replica.watch_applied();
        let keys = move || replica.read_stale().state.revoked_keys().clone();
        let (sender, receiver) = watch::channel(keys());
        let task = async move {
            while applied.changed().await.is_ok() {
                sender.send_if_modified(|known| !std::mem::replace(known, keys()).is_one_with(known));
            }
            pending().await
        };
        (Self(receiver), task)
    }

    pub fn contains(&self, key_id: &str) -> bool {
        self.0.borrow().contains(key_id)
    }

    /// Completes when the key gets revoked. If it is revoked already, the connection stays, so that the gate
    /// can tell the reason.
    pub fn closing(mut self, key_id: String) -> impl Future<Output = ()> {
        let was_revoked = self.contains(&key_id);
        async move {
            if was_revoked || self.0.wait_for(|keys| keys.contains(&key_id)).await.is_err() {
                pending().await
            }
        }
    }
}
