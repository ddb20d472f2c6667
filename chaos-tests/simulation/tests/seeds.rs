//! Runs many seeds, always the same. `make soak` searches with new ones.

use std::thread;

use asterism_simulation::{
    batch::{Order, run_all},
    sim::{Options, Report},
};

/// Seeds up to 1,000 have no firewalls.
const FIRST: u64 = 1_000_000;

#[test]
fn a_few_seeds_keep_every_promise() {
    assert_kept(FIRST, 6);
}

/// They find a fault that shows once in 1,000 seeds with a probability of 95 %.
#[test]
fn slow_3000_seeds_keep_every_promise() {
    assert_kept(FIRST + 6, 3000);
}

fn assert_kept(first: u64, count: u64) {
    let order = Order {
        seeds: first..=first + count - 1,
        jobs: thread::available_parallelism().map_or(1, usize::from),
        time: None,
        most_failures: 10,
    };
    let batch = run_all(&order, &Options::default(), |batch| eprintln!("{} of {count} seeds", batch.runs));
    eprintln!("{} seeds from {first} on in {:.0} s", batch.runs, batch.took.as_secs_f64());
    let failed: Vec<String> = batch.failed.iter().map(describe).collect();
    assert!(failed.is_empty(), "{} of {} seeds failed:\n{}", failed.len(), batch.runs, failed.join("\n"));
}

fn describe(report: &Report) -> String {
    let seed = report.seed;
    let found =
        report.violation.as_ref().map(|found| format!("{} at {}: {}", found.oracle, found.at, found.what));
    format!(
        "{}\n  `asterism-chaos sim --seed {seed}` shows it again, and shrinks it",
        found.unwrap_or_default()
    )
}
