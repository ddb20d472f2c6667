//! Waiting reads share one quorum check. A heartbeat round per read would dominate the traffic between
//! replicas.

use std::sync::{Arc, Mutex, MutexGuard};

use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared},
};
use openraft::errors::Fatal;

use super::{Links, ReadIndex, service::read_index};
use crate::{Participant, types::TokioTypes};

type Answer = Result<ReadIndex, Fatal<TokioTypes>>;
type Round = Shared<BoxFuture<'static, Answer>>;

/// A handle; clones share their rounds.
#[derive(Clone)]
pub struct ReadRounds {
    participant: Arc<Participant<Links>>,
    /// The round that has not begun.
    next: Arc<Mutex<Option<Round>>>,
    /// Held by the running round.
    round_lock: Arc<tokio::sync::Mutex<()>>,
}

impl ReadRounds {
    pub fn new(participant: Arc<Participant<Links>>) -> Self {
        Self { participant, next: Arc::default(), round_lock: Arc::default() }
    }

    /// The index that a linearizable read has to have applied, if this node leads and a majority confirms it.
    /// The majority is asked after this call: in the round after the one that is in progress.
    ///
    /// # Errors
    /// openraft has stopped.
    pub async fn read_index(&self) -> Answer {
        let round = lock(&self.next).get_or_insert_with(|| self.round()).clone();
        round.await
    }

    fn round(&self) -> Round {
        let (participant, round_lock) = (self.participant.clone(), self.round_lock.clone());
        // The round is stored in `next` until it starts; a strong reference would form a cycle.
        let next = Arc::downgrade(&self.next);
        let round = async move {
            let _round_lock = round_lock.lock().await;
            // Later calls may follow writes that this round does not include.
            if let Some(next) = next.upgrade() {
                lock(&next).take();
            }
            read_index(&participant).await
        };
        round.boxed().shared()
    }
}

fn lock(next: &Mutex<Option<Round>>) -> MutexGuard<'_, Option<Round>> {
    next.lock().expect("no code panics while it holds the lock")
}
