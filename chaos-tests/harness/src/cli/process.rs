//! `asterism-chaos run`, `replay` and `report`: chaos with real processes. Each run has a process and a
//! sandbox of its own, and leaves a directory.

use std::{
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, anyhow, ensure};
use asterism_chaos::{
    batch::fresh_seed,
    process::{self, Breakage, Options, Planned, RunReport, nemesis},
};
use asterism_lab::{probe::NOT_MEASURED, sandbox};
use clap::Args;

/// Logs, configurations and databases in a run's directory.
const LABORATORY: &str = "laboratory";

#[derive(Args)]
#[command(after_help = faults(), after_long_help = faults())]
pub struct RunArguments {
    /// Seed of the fault plan (default: a new one). The outcome also depends on the machine.
    #[arg(long)]
    seed: Option<u64>,
    /// Seconds of fault injection. Setup, recovery and checks take about 30 more.
    #[arg(long, default_value_t = 60, value_name = "SECONDS")]
    duration: u64,
    /// Repeat with consecutive seeds for this many seconds.
    #[arg(long = "for", value_name = "SECONDS")]
    time: Option<u64>,
    /// Comma-separated faults to inject, or `none` (default: all that this machine supports).
    #[arg(long, value_delimiter = ',')]
    faults: Option<Vec<String>>,
    /// Inject only the faults at these positions in the plan.
    #[arg(long, value_delimiter = ',')]
    only: Option<Vec<usize>>,
    /// Number of controllers.
    #[arg(long, default_value_t = 3)]
    nodes: u8,
    /// Number of pools.
    #[arg(long, default_value_t = 2)]
    pools: u8,
    /// Number of pools with a simulated XAPI.
    #[arg(long, default_value_t = 1)]
    xapi_pools: u8,
    /// Number of hosts per pool.
    #[arg(long, default_value_t = 3)]
    hosts: u8,
    /// Output directory; each run gets a subdirectory.
    #[arg(long, default_value = "target/chaos", value_name = "DIR")]
    out: PathBuf,
    /// Inject a deliberate bug into the harness to test the checks.
    #[arg(long = "break", hide = true)]
    broken: Option<Breakage>,
}

#[derive(Args)]
pub struct ReplayArguments {
    /// The directory of a run.
    run: PathBuf,
    /// Inject only the faults at these positions in the plan.
    #[arg(long, value_delimiter = ',')]
    only: Option<Vec<usize>>,
}

#[derive(Args)]
pub struct ReportArguments {
    /// The directory of a run.
    run: PathBuf,
}

/// The list of faults for the help text.
fn faults() -> String {
    let lines = nemesis::ALL.iter().map(|nemesis| format!("  {:<12} {}\n", nemesis.name, nemesis.about));
    format!("Faults:\n{}", lines.collect::<String>())
}

impl RunArguments {
    fn options(&self, seed: u64) -> Options {
        Options {
            seed,
            duration_s: self.duration,
            faults: self
                .faults
                .as_ref()
                .map(|names| names.iter().filter(|name| *name != "none").cloned().collect()),
            only: self.only.clone(),
            nodes: self.nodes,
            pools: self.pools,
            xapi_pools: self.xapi_pools,
            hosts: self.hosts,
            broken: self.broken,
        }
    }
}

/// Whether all promises were kept.
pub fn run(arguments: &RunArguments) -> anyhow::Result<bool> {
    arguments.options(0).check().map_err(|problem| anyhow!(problem))?;
    if let Some(time) = arguments.time {
        return run_many(arguments, Duration::from_secs(time));
    }
    sandbox::enter()?;
    let options = arguments.options(arguments.seed.unwrap_or_else(fresh_seed));
    let dir = arguments.out.join(format!("seed-{}", options.seed));
    run_here(&options, None, &dir)
}

/// Whether all promises were kept this time.
pub fn replay(arguments: &ReplayArguments) -> anyhow::Result<bool> {
    sandbox::enter()?;
    let RunReport { mut options, mut plan, .. } = RunReport::read(&arguments.run)?;
    if let Some(only) = &arguments.only {
        plan.retain(|planned| only.contains(&planned.place));
        options.only = Some(only.clone());
    }
    let name = arguments.run.file_name().context("a run has a directory with a name")?;
    let dir = arguments.run.with_file_name(format!("{}-again", name.to_string_lossy()));
    run_here(&options, Some(plan), &dir)
}

/// Prints a run's results.
pub fn report(arguments: &ReportArguments) -> anyhow::Result<bool> {
    let run_report = RunReport::read(&arguments.run)?;
    print_verdict(&run_report, &arguments.run)
}

/// Runs in a child process and reads the report.
pub(super) fn run_apart(options: &Options, out: &Path) -> anyhow::Result<RunReport> {
    let words = options.to_string();
    let mut command = Command::new(std::env::current_exe().context("finding the current executable")?);
    command.args(words.split(' ').skip(1)).arg("--out").arg(out).stdout(io::stderr());
    let dir = out.join(format!("seed-{}", options.seed));
    // Remove old results, which would be mistaken for this run's.
    drop(fs::remove_dir_all(&dir));
    let status = command.status().context("starting a run")?;
    RunReport::read(&dir).with_context(|| format!("the run ended with {status}; see above"))
}

fn run_here(options: &Options, plan: Option<Vec<Planned>>, dir: &Path) -> anyhow::Result<bool> {
    fs::create_dir_all(dir).with_context(|| format!("creating {}", dir.display()))?;
    let mut say = |text: &str| drop(writeln!(io::stderr(), "{text}"));
    say(&options.to_string());
    let run_report = process::run(options, plan, &dir.join(LABORATORY), &mut say)
        .map_err(|error| anyhow!("{}; see {}", error.chain(), dir.display()))?;
    run_report.write(dir)?;
    print_verdict(&run_report, dir)
}

/// Whether all promises were kept. A run without a verdict is an error.
fn print_verdict(run_report: &RunReport, dir: &Path) -> anyhow::Result<bool> {
    writeln!(io::stdout(), "{run_report}\nfiles: {}", dir.display())?;
    ensure!(!run_report.was_too_busy(), NOT_MEASURED);
    Ok(run_report.has_kept_all())
}

fn run_many(arguments: &RunArguments, time: Duration) -> anyhow::Result<bool> {
    let began = Instant::now();
    let first = arguments.seed.unwrap_or_else(fresh_seed);
    let (mut runs, mut failed) = (0_u64, Vec::new());
    for seed in first.. {
        if began.elapsed() >= time {
            break;
        }
        runs += 1;
        match run_apart(&arguments.options(seed), &arguments.out) {
            Ok(run_report) if run_report.was_too_busy() => failed.push(format!("{seed} ({NOT_MEASURED})")),
            Ok(run_report) if run_report.has_kept_all() => {
                // Keep the report. Databases are needed only to debug a failure.
                let files = arguments.out.join(format!("seed-{seed}")).join(LABORATORY);
                fs::remove_dir_all(&files).with_context(|| format!("removing {}", files.display()))?;
            }
            Ok(_) => failed.push(seed.to_string()),
            Err(error) => failed.push(format!("{seed} ({error:#})")),
        }
    }
    let seconds = began.elapsed().as_secs();
    let verdict =
        if failed.is_empty() { "all promises kept".into() } else { format!("failed: {}", failed.join(", ")) };
    writeln!(io::stdout(), "{runs} runs from seed {first} on in {seconds} s: {verdict}")?;
    Ok(failed.is_empty())
}
