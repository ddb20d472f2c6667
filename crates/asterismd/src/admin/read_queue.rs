//! Keeps clients that poll from taking the leader's CPU time (ADR 60).
//!
//! Each kind of request is answered for one client at a time. So an expensive kind delays no cheap one.

use std::{
    any::type_name,
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use tokio::time::{Instant, sleep_until};

use super::progress::pause_after;
use crate::{base::busy::run_blocking, leader::LeaderWatch};

/// An operator must still get answers from an overloaded leader.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// It holds the time before which no further answer begins.
type Queue = tokio::sync::Mutex<Instant>;

#[derive(Clone)]
pub struct ReadQueues {
    view: LeaderWatch,
    by_kind: Arc<Mutex<BTreeMap<&'static str, Arc<Queue>>>>,
}

impl ReadQueues {
    pub fn new(view: LeaderWatch) -> Self {
        Self { view, by_kind: Arc::default() }
    }

    /// While other work waits for the leader, a pause follows each answer.
    pub async fn answer<Request, Answer>(
        &self,
        request: &Request,
        work: impl FnOnce(&Request) -> Answer,
    ) -> Answer {
        let queue = self.queue(type_name::<Request>());
        let mut not_before = queue.lock().await;
        if self.view.borrow().leading.as_ref().is_some_and(|it| it.backlog_since.is_some()) {
            sleep_until(*not_before).await;
        }
        let start = Instant::now();
        let answer = run_blocking(|| work(request));
        *not_before = Instant::now() + pause_after(start.elapsed()).min(LONGEST_PAUSE);
        answer
    }

    fn queue(&self, kind: &'static str) -> Arc<Queue> {
        let mut queues = self.by_kind.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(queues.entry(kind).or_insert_with(|| Queue::new(Instant::now()).into()))
    }
}
