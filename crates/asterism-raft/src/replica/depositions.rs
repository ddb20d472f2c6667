//! Counts how often this replica lost leadership without giving it away: the others missed its heartbeats.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

/// Far more than a warning needs.
const KEPT: usize = 1000;

#[derive(Default)]
pub struct Depositions(Mutex<Known>);

#[derive(Default)]
struct Known {
    /// The last term that this replica began to hand over.
    handed_over: Option<u64>,
    times: VecDeque<Instant>,
}

impl Depositions {
    pub fn hand_over(&self, term: u64) {
        self.lock().handed_over = Some(term);
    }

    /// This replica's leadership of that term has ended.
    pub fn end(&self, term: u64) {
        let mut known = self.lock();
        if known.handed_over != Some(term) {
            known.times.truncate(KEPT - 1);
            known.times.push_front(Instant::now());
        }
    }

    pub fn within(&self, period: Duration) -> usize {
        self.lock().times.iter().take_while(|at| at.elapsed() < period).count()
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
