//! Runs many seeds on several threads. A run depends only on its seed, not on the number of threads.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use crate::sim::{Options, Report, Tally, run};

/// The combined results of many runs.
#[derive(Default)]
pub struct Batch {
    pub runs: u64,
    pub events: u64,
    pub tally: Tally,
    /// The longest recovery, in virtual time.
    pub longest_healing_ms: u64,
    pub failed: Vec<Report>,
    pub took: Duration,
}

/// The seeds and limits of a batch.
pub struct Order {
    pub seeds: std::ops::RangeInclusive<u64>,
    pub jobs: usize,
    /// No run starts after this time.
    pub time: Option<Duration>,
    /// No run starts after this many failures.
    pub most_failures: usize,
}

/// A new seed: the current time in microseconds.
#[expect(clippy::disallowed_methods, reason = "only to choose seeds that nobody has tried; no run reads it")]
pub fn fresh_seed() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(now.as_micros()).unwrap_or_default()
}

/// Runs the batch and periodically passes the results so far to `notify`.
pub fn run_all(order: &Order, options: &Options, mut notify: impl FnMut(&Batch)) -> Batch {
    let began = Instant::now();
    let next = AtomicU64::new(*order.seeds.start());
    let is_enough = AtomicBool::new(false);
    let (sender, reports) = mpsc::channel();
    let sender = Mutex::new(sender);
    let mut batch = Batch::default();
    thread::scope(|scope| {
        for _ in 0..order.jobs.max(1) {
            let sender = sender.lock().expect("no thread panics with it").clone();
            let (next, is_enough) = (&next, &is_enough);
            scope.spawn(move || {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    let is_late = order.time.is_some_and(|time| began.elapsed() >= time);
                    if seed > *order.seeds.end() || is_late || is_enough.load(Ordering::Relaxed) {
                        return;
                    }
                    if sender.send(run(seed, options)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender.into_inner());
        let mut last_notified = Instant::now();
        for report in reports {
            batch.add(report);
            is_enough.fetch_or(batch.failed.len() >= order.most_failures, Ordering::Relaxed);
            if last_notified.elapsed() >= Duration::from_secs(30) {
                last_notified = Instant::now();
                batch.took = began.elapsed();
                notify(&batch);
            }
        }
    });
    batch.took = began.elapsed();
    batch.failed.sort_by_key(|report| report.seed);
    batch
}

impl Batch {
    fn add(&mut self, report: Report) {
        self.runs += 1;
        self.events += report.events;
        self.tally.merge(&report.tally);
        self.longest_healing_ms = self.longest_healing_ms.max(report.healed_after_ms.unwrap_or(0));
        if report.violation.is_some() {
            self.failed.push(report);
        }
    }

    pub fn seeds_a_minute(&self) -> u64 {
        let millis = u64::try_from(self.took.as_millis()).unwrap_or(u64::MAX).max(1);
        self.runs.saturating_mul(60_000) / millis
    }
}
