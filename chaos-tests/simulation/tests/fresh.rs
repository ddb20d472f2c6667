//! Runs new seeds. CI runs thousands, optimised (.ci/test.sh).

use std::thread;

use asterism_simulation::{
    batch::{Order, fresh_seed, run_all},
    sim::{Options, Report},
};

/// The default number of seeds.
const FEW: u64 = 6;

#[test]
fn fresh_seeds_keep_every_promise() {
    let count = std::env::var("SIMULATION_SEEDS").map_or(FEW, |count| count.parse().unwrap());
    let first = fresh_seed();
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
