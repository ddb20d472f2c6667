//! `asterism-chaos sim`.

use std::{
    io::{self, Write},
    time::Duration,
};

use anyhow::{Context as _, bail};
use asterism_chaos::{
    batch::{Batch, Order, fresh_seed, run_all},
    sim::{Breakage, FaultKind, Options, Report, run, shrink},
};
use clap::Args;

use super::seeds::SeedArguments;

/// Arguments of `asterism-chaos sim`.
#[derive(Args)]
pub struct SimArguments {
    #[command(flatten)]
    runs: SeedArguments,
    /// Run new seeds for this many seconds, and print their numbers.
    #[arg(long, value_name = "SECONDS", conflicts_with_all = ["seed", "seeds"])]
    fresh: Option<u64>,
    /// Comma-separated faults to inject, or `none`. An invalid name lists the valid ones.
    #[arg(long, value_delimiter = ',', value_parser = parse_kinds)]
    faults: Option<Vec<Kinds>>,
    /// Number of controllers (default: 3 or 5, depending on the seed).
    #[arg(long)]
    controllers: Option<usize>,
    /// Number of pools (default: 1 to 3, depending on the seed).
    #[arg(long)]
    pools: Option<usize>,
    /// Number of hosts per pool (default: 1 to 4, depending on the seed).
    #[arg(long)]
    hosts: Option<usize>,
    /// Inject a deliberate bug into the harness to test the checks.
    #[arg(long = "break", hide = true)]
    broken: Option<Breakage>,
}

/// One item of `--faults`: a fault kind, or `none`.
#[derive(Clone)]
struct Kinds(Option<FaultKind>);

fn parse_kinds(text: &str) -> Result<Kinds, String> {
    if text == "none" { Ok(Kinds(None)) } else { text.parse().map(|kind| Kinds(Some(kind))) }
}

impl SimArguments {
    fn options(&self) -> Options {
        let kinds = self.faults.as_ref();
        Options {
            controllers: self.controllers,
            pools: self.pools,
            hosts: self.hosts,
            faults: kinds.map(|kinds| kinds.iter().filter_map(|kinds| kinds.0).collect()),
            only: self.runs.only.clone(),
            broken: self.broken,
            ..Options::default()
        }
    }

    /// The flags that reproduce these options.
    fn again(&self) -> String {
        let mut words = String::new();
        let numbers = [("controllers", self.controllers), ("pools", self.pools), ("hosts", self.hosts)];
        for (option, value) in numbers.iter().filter_map(|(option, value)| Some((option, (*value)?))) {
            words.push_str(&format!(" --{option} {value}"));
        }
        if let Some(kinds) = &self.faults {
            let names: Vec<&str> =
                kinds.iter().map(|kinds| kinds.0.map_or("none", FaultKind::name)).collect();
            words.push_str(&format!(" --faults {}", names.join(",")));
        }
        if let Some(broken) = self.broken {
            words.push_str(&format!(" --break {broken}"));
        }
        words
    }
}

/// Whether all promises were kept.
pub fn sim(arguments: &SimArguments) -> anyhow::Result<bool> {
    if arguments.controllers == Some(0) || arguments.pools == Some(0) || arguments.hosts == Some(0) {
        bail!("a simulation needs at least one replica, one pool and one host");
    }
    // A panic is reported as a violation, with its seed.
    std::panic::set_hook(Box::new(|_| {}));
    let options = arguments.options();
    let mut out = io::stdout().lock();
    if arguments.runs.trace {
        let seed = arguments.runs.seed.context("--trace needs one --seed")?;
        let report = run(seed, &Options { is_traced: true, ..options });
        for line in &report.lines {
            writeln!(out, "{line}")?;
        }
        print_run(&mut out, &report)?;
        return Ok(report.violation.is_none());
    }
    let fresh = arguments.fresh.map(|_| fresh_seed()..=u64::MAX - 1);
    let seeds =
        arguments.runs.range().or(fresh).context("expected --seed S, --seeds A..B or --fresh SECONDS")?;
    if arguments.runs.digests {
        for seed in seeds {
            writeln!(out, "{seed} {}", run(seed, &options).digest)?;
        }
        return Ok(true);
    }
    let order = Order {
        seeds: seeds.clone(),
        jobs: arguments.runs.jobs,
        time: arguments.fresh.map(Duration::from_secs),
        most_failures: 20,
    };
    if arguments.fresh.is_some() {
        writeln!(out, "fresh seeds from {} on", seeds.start())?;
    }
    let batch = run_all(&order, &options, |batch| {
        let failed: Vec<u64> = batch.failed.iter().map(|report| report.seed).collect();
        let _ = writeln!(io::stderr(), "{} seeds, failed {failed:?}", batch.runs);
    });
    print_batch(&mut out, &batch)?;
    for report in &batch.failed {
        print_failure(&mut out, arguments, &options, report)?;
    }
    Ok(batch.failed.is_empty())
}

fn print_run(out: &mut impl Write, report: &Report) -> io::Result<()> {
    writeln!(out, "seed {} trace {} events {}", report.seed, report.digest, report.events)?;
    match &report.violation {
        Some(found) => writeln!(out, "BROKEN {} at {}: {}", found.oracle, found.at, found.what),
        None => {
            let healed = report.healed_after_ms.unwrap_or(0);
            writeln!(out, "all promises kept; healed within {healed} ms of virtual time")
        }
    }
}

fn print_batch(out: &mut impl Write, batch: &Batch) -> io::Result<()> {
    let (runs, failed) = (batch.runs, batch.failed.len());
    writeln!(
        out,
        "{runs} seeds in {:.1} s ({} a minute), {failed} failed; {} events; healed within {} ms of virtual time at worst",
        batch.took.as_secs_f64(),
        batch.seeds_a_minute(),
        batch.events,
        batch.longest_healing_ms
    )?;
    let counts: Vec<String> =
        batch.tally.counts.iter().map(|(what, count)| format!("{what} {count}")).collect();
    writeln!(out, "done: {}", counts.join(", "))?;
    let faults: Vec<String> =
        batch.tally.faults.iter().map(|(kind, count)| format!("{kind} {count}")).collect();
    writeln!(out, "faults: {}", faults.join(", "))?;
    let missing = FaultKind::ALL.iter().filter(|kind| !batch.tally.faults.contains_key(kind));
    let missing: Vec<&str> = missing.map(|kind| kind.name()).collect();
    if !missing.is_empty() && batch.runs >= 200 {
        writeln!(out, "faults that never happened: {}", missing.join(", "))?;
    }
    Ok(())
}

fn print_failure(
    out: &mut impl Write,
    arguments: &SimArguments,
    options: &Options,
    report: &Report,
) -> io::Result<()> {
    print_run(out, report)?;
    let Some(violation) = &report.violation else { return Ok(()) };
    let seed = report.seed;
    let again = arguments.again();
    if arguments.runs.no_shrink {
        return writeln!(out, "  reproduce: asterism-chaos sim --seed {seed}{again} --trace");
    }
    let (kept, shrunk) = shrink(seed, options, violation);
    let places: Vec<String> = kept.iter().map(ToString::to_string).collect();
    writeln!(out, "  shrunk from {} to {} faults:", report.plan.len(), kept.len())?;
    for fault in &shrunk.plan {
        writeln!(out, "    {fault}")?;
    }
    writeln!(out, "  reproduce: asterism-chaos sim --seed {seed}{again} --only {} --trace", places.join(","))
}
