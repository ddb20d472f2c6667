//! `asterism-chaos self-test`: checks that each deliberate bug is caught, and prints the seed, oracle and
//! time.

use std::{
    io::{self, Write as _},
    time::{Duration, Instant},
};

use asterism_chaos::{laws, process, protocol, sim};
use clap::{Args, ValueEnum as _};

use super::process::run_apart;

#[derive(Args)]
pub struct SelfTestArguments {
    /// Number of seeds to try for each bug.
    #[arg(long, default_value_t = 400)]
    seeds: u64,
    /// Test the checks of `run` with real processes; takes about two minutes.
    #[arg(long)]
    processes: bool,
}

/// Attempts per bug with real processes, whose runs are not deterministic.
const TRIES: u64 = 3;

/// Whether every breakage was caught.
pub fn self_test(arguments: &SelfTestArguments) -> anyhow::Result<bool> {
    if arguments.processes {
        return break_processes();
    }
    std::panic::set_hook(Box::new(|_| {}));
    let mut out = io::stdout().lock();
    let mut are_all_caught = true;
    writeln!(out, "| broken | caught by | seed | after |\n|---|---|---|---|")?;
    let mut judge = |broken: String, run: &dyn Fn(u64) -> Option<String>| -> io::Result<()> {
        let began = Instant::now();
        let caught = (1..=arguments.seeds).find_map(|seed| Some((seed, run(seed)?)));
        let took = began.elapsed().as_secs_f64();
        are_all_caught &= caught.is_some();
        match caught {
            Some((seed, oracle)) => writeln!(out, "| `{broken}` | {oracle} | {seed} | {took:.2} s |"),
            None => writeln!(out, "| `{broken}` | NOTHING in {} seeds | | {took:.2} s |", arguments.seeds),
        }
    };
    for broken in sim::Breakage::ALL {
        let options = sim::Options { broken: Some(*broken), ..sim::Options::default() };
        judge(broken.to_string(), &|seed| {
            let violation = match broken.needs_trials() {
                // The seed of a trial is its number.
                true => laws::trials().into_iter().find(|trial| trial.seed == seed)?.run(&options).violation,
                false => sim::run(seed, &options).violation,
            };
            Some(violation?.oracle.to_string())
        })?;
    }
    for broken in protocol::Breakage::value_variants() {
        let options = protocol::Options { broken: Some(*broken), ..protocol::Options::default() };
        judge(format!("protocol: {broken}"), &|seed| {
            Some(protocol::run(seed, &options).violation?.oracle.to_owned())
        })?;
    }
    Ok(are_all_caught)
}

/// The self-test with real processes. Reports the time from injection to detection.
fn break_processes() -> anyhow::Result<bool> {
    let out = std::path::Path::new("target/chaos/self-test");
    let mut are_all_caught = true;
    writeln!(io::stdout(), "| broken | caught by | seed | after |\n|---|---|---|---|")?;
    for broken in process::Breakage::value_variants() {
        let names: Vec<String> = broken.faults().iter().map(|name| (*name).to_owned()).collect();
        let options = process::Options {
            duration_s: broken.duration_s(),
            faults: Some(names),
            nodes: broken.nodes(),
            hosts: 2,
            broken: Some(*broken),
            ..process::Options::default()
        };
        let mut caught = None;
        for seed in 1..=TRIES {
            let run_report = run_apart(&process::Options { seed, ..options.clone() }, out)?;
            let found = run_report.promises.iter().flat_map(|promise| &promise.broken);
            if let Some(first) = found.min_by_key(|violation| violation.at_ms) {
                let after = first.at_ms.saturating_sub(run_report.faults_from_ms);
                caught = Some(format!(
                    "{} | {seed} | {:.1} s",
                    first.oracle,
                    Duration::from_millis(after).as_secs_f64()
                ));
                break;
            }
        }
        are_all_caught &= caught.is_some();
        let caught = caught.unwrap_or_else(|| format!("NOTHING in {TRIES} runs | |"));
        writeln!(io::stdout(), "| `{broken}` | {caught} |")?;
    }
    Ok(are_all_caught)
}
