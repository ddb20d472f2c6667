//! `asterism-chaos protocol`.

use std::{
    collections::BTreeSet,
    io::{self, Write},
    ops::RangeInclusive,
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::Instant,
};

use asterism_chaos::protocol::{Breakage, Options, Report, plan_of, run};
use clap::Args;

use super::seeds::SeedArguments;

/// Arguments of `asterism-chaos protocol`.
#[derive(Args)]
pub struct ProtocolArguments {
    #[command(flatten)]
    runs: SeedArguments,
    /// Number of controllers (default: 3 or 5, depending on the seed).
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9))]
    controllers: Option<u64>,
    /// Inject a deliberate bug into the harness to test the checks.
    #[arg(long = "break", hide = true)]
    broken: Option<Breakage>,
}

/// Whether all promises were kept.
pub fn protocol(arguments: &ProtocolArguments) -> anyhow::Result<bool> {
    // A panic is reported as a violation, with its seed.
    std::panic::set_hook(Box::new(|_| {}));
    let options = Options {
        replicas: arguments.controllers,
        only: arguments.runs.only.clone(),
        broken: arguments.broken,
        is_traced: arguments.runs.trace,
    };
    let seeds = arguments.runs.range().unwrap_or(1..=100);
    let began = Instant::now();
    let mut reports = run_all(seeds, arguments.runs.jobs, &options);
    reports.sort_by_key(|report| report.seed);
    let mut out = io::stdout().lock();
    for report in &reports {
        for line in &report.lines {
            writeln!(out, "{line}")?;
        }
        if arguments.runs.digests {
            writeln!(out, "{} {}", report.seed, report.digest)?;
        }
    }
    for report in reports.iter().filter(|report| report.violation.is_some()) {
        print(&mut out, report, &options, !arguments.runs.no_shrink)?;
    }
    if !arguments.runs.digests {
        let sum = |of: fn(&Report) -> u64| reports.iter().map(of).sum::<u64>();
        let failed = reports.iter().filter(|report| report.violation.is_some()).count();
        let slowest = reports.iter().filter_map(|report| report.healed_after_ms).max().unwrap_or(0);
        writeln!(
            out,
            "{} seeds in {:.1} s: {failed} failed; {} writes, {} reads, {} crashes; slowest healing {slowest} ms",
            reports.len(),
            began.elapsed().as_secs_f64(),
            sum(|report| report.writes),
            sum(|report| report.reads),
            sum(|report| report.crashes),
        )?;
    }
    Ok(reports.iter().all(|report| report.violation.is_none()))
}

fn run_all(seeds: RangeInclusive<u64>, jobs: usize, options: &Options) -> Vec<Report> {
    let next = AtomicU64::new(*seeds.start());
    let take = || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|seed| seed <= seeds.end());
    let work = || Vec::from_iter(std::iter::from_fn(take).map(|seed| run(seed, options)));
    thread::scope(|scope| {
        let threads = Vec::from_iter((0..jobs.max(1)).map(|_| scope.spawn(work)));
        threads.into_iter().flat_map(|thread| thread.join().expect("a run catches its panics")).collect()
    })
}

fn print(out: &mut impl Write, report: &Report, options: &Options, shrinks: bool) -> io::Result<()> {
    let Some(violation) = &report.violation else { return Ok(()) };
    writeln!(out, "seed {}: {violation}", report.seed)?;
    let kept = shrinks.then(|| shrink(report, options));
    let plan = kept.as_ref().map_or_else(|| report.plan.clone(), |(_, plan)| plan.clone());
    for fault in plan {
        writeln!(out, "  {fault}")?;
    }
    let mut words = format!("asterism-chaos protocol --seed {} --trace", report.seed);
    if let Some(controllers) = options.replicas {
        words.push_str(&format!(" --controllers {controllers}"));
    }
    if let Some(broken) = options.broken {
        words.push_str(&format!(" --break {broken}"));
    }
    if let Some((places, _)) = kept {
        let places: Vec<String> = places.iter().map(ToString::to_string).collect();
        words.push_str(&format!(" --only {}", places.join(",")));
    }
    writeln!(out, "  again: {words}")
}

/// Removes faults one by one while the same check still fails.
fn shrink(report: &Report, options: &Options) -> (BTreeSet<usize>, Vec<asterism_chaos::protocol::Fault>) {
    let oracle = report.violation.as_ref().map(|violation| violation.oracle);
    let with = |places: &BTreeSet<usize>| Options {
        only: Some(places.iter().copied().collect()),
        is_traced: false,
        ..options.clone()
    };
    let whole = Options { only: None, ..options.clone() };
    let mut places: BTreeSet<usize> = match &options.only {
        Some(only) => only.iter().copied().collect(),
        None => (0..plan_of(report.seed, &whole).len()).collect(),
    };
    for place in places.clone() {
        let mut fewer = places.clone();
        fewer.remove(&place);
        let again = run(report.seed, &with(&fewer)).violation;
        if again.map(|violation| violation.oracle) == oracle {
            places = fewer;
        }
    }
    let plan = plan_of(report.seed, &with(&places));
    (places, plan)
}
