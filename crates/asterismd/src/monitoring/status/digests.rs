//! This controller's recent digests: after each marked entry, and whenever the log is idle.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};

use asterism_model::stored;
use asterism_raft::{Replica, View};
use tokio::sync;

/// Enough digests that controllers which apply at different speeds have one index in common.
const KEPT: usize = 32;

/// Clones are the same memory.
#[derive(Debug, Clone, Default)]
pub struct Digests {
    known: Arc<Mutex<BTreeMap<u64, String>>>,
    /// The index at the last check, to detect an idle log.
    last: Arc<Mutex<u64>>,
    /// The last requested digest. Locked during the computation, so that concurrent callers share the result.
    newest: Arc<sync::Mutex<Option<(u64, String)>>>,
}

impl Digests {
    /// Computes the digest at a marked entry, or if nothing was applied since the last check.
    pub async fn update(&self, replica: &Replica) {
        let here = replica.read_stale();
        let rests = {
            let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
            std::mem::replace(&mut *last, here.index) == here.index
        };
        let worth = replica.marked().into_iter().chain(rests.then_some(here));
        for view in worth.filter(|view| view.index > 0) {
            if !self.lock().contains_key(&view.index) {
                self.take(view).await;
            }
        }
    }

    async fn take(&self, view: View) {
        let index = view.index;
        let Some(digest) = self.of(view).await else { return };
        let mut known = self.lock();
        known.insert(index, digest);
        while known.len() > KEPT {
            known.pop_first();
        }
    }

    /// The digest of a state, taken on a thread of its own: that of a large installation takes some
    /// milliseconds, and heartbeats would wait for it. `None` when the process ends.
    pub async fn of(&self, view: View) -> Option<String> {
        let mut newest = self.newest.lock().await;
        if let Some((_, digest)) = newest.as_ref().filter(|(index, _)| *index == view.index) {
            return Some(digest.clone());
        }
        let index = view.index;
        let digest = crate::base::busy::run_on_thread(move || stored::digest(&view.state)).await?;
        *newest = Some((index, digest.clone()));
        Some(digest)
    }

    /// By index.
    pub fn known(&self) -> BTreeMap<u64, String> {
        self.lock().clone()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, BTreeMap<u64, String>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
