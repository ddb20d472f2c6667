//! `asterism-lab scenario`. Each run has its own process and sandbox, so runs cannot affect each other.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use asterism_file::{Existing, Readers};
use asterism_lab::{
    driver::Verdict,
    probe::ATTEMPTS,
    sandbox,
    scenario::{self, Measured, Results, RunOptions, SCENARIOS, Scenario},
};
use clap::Args;

const CONTROLLERS: u8 = 3;
const PROBE_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  asterism-lab scenario center-dies
  asterism-lab scenario $(asterism-lab scenario --list) --runs 10 --long --out target/bench

Exits with 1 if a promise is violated, and with 75 if this machine is too busy to tell.")]
pub(crate) struct ScenarioCommand {
    /// Scenarios to run
    #[arg(required_unless_present = "list", value_name = "NAME", value_parser = Scenario::named)]
    scenarios: Vec<&'static Scenario>,
    /// Print the names of all scenarios
    #[arg(long, conflicts_with = "scenarios")]
    list: bool,
    /// Number of runs per scenario
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// Let lasting faults last longer, and spread the probes over their interval
    #[arg(long)]
    long: bool,
    /// Write the table and the measurements (JSON) to this directory
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Copy each run's logs, configurations and databases to NAME-RUN in this directory
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

/// One run, in the sandbox.
#[derive(Debug, Args)]
pub(crate) struct Once {
    #[arg(value_parser = Scenario::named)]
    scenario: &'static Scenario,
    #[arg(long)]
    long: bool,
    #[arg(long)]
    keep: Option<PathBuf>,
}

impl ScenarioCommand {
    #[expect(clippy::print_stdout, reason = "this is the command's output")]
    pub(super) fn run(self) -> Result<ExitCode> {
        if self.list {
            SCENARIOS.iter().for_each(|scenario| println!("{}", scenario.name));
            return Ok(ExitCode::SUCCESS);
        }
        let start = Instant::now();
        let mut results = Results::default();
        for run in 1..=self.runs {
            for Scenario { name, .. } in &self.scenarios {
                eprintln!("== {name}, run {run} of {} (after {} s)", self.runs, start.elapsed().as_secs());
                let keep = self.keep.as_ref().map(|dir| dir.join(format!("{name}-{run}")));
                match self.run_repeatedly(name, keep.as_deref()) {
                    Ok(seen) => {
                        if seen.iter().any(|event| !event.findings.not_measured.is_empty()) {
                            results.not_measured.push(format!("{name}, run {run}"));
                        }
                        results.add(name, seen);
                    }
                    Err(error) => results.failures.push(format!("{name}, run {run}: {error:#}")),
                }
                // Save partial results, so that a late failure does not lose them.
                self.write(&results)?;
            }
        }
        println!("{}", scenario::table(&results));
        Ok(results.findings().verdict().into())
    }

    /// Repeats a run for which the machine was too busy, unless it also violated a promise.
    fn run_repeatedly(&self, name: &str, keep: Option<&Path>) -> Result<Vec<Measured>> {
        for _ in 1..ATTEMPTS {
            let seen = self.run_once(name, keep)?;
            if seen.iter().map(|event| event.findings.verdict()).max() != Some(Verdict::NotMeasured) {
                return Ok(seen);
            }
        }
        self.run_once(name, keep)
    }

    fn run_once(&self, name: &str, keep: Option<&Path>) -> Result<Vec<Measured>> {
        let mut command = Command::new(std::env::current_exe().context("finding the current executable")?);
        command.args(["internal", "scenario", name]).args(self.long.then_some("--long"));
        command.args(keep.into_iter().flat_map(|dir| [Path::new("--keep"), dir]));
        let output = command.stderr(Stdio::inherit()).output().context("starting a run")?;
        ensure!(output.status.success(), "the run ended with {}; see above", output.status);
        serde_json::from_slice(&output.stdout).context("reading the results of the run")
    }

    fn write(&self, results: &Results) -> Result<()> {
        let Some(dir) = &self.out else { return Ok(()) };
        fs::create_dir_all(dir).with_context(|| format!("creating {}", dir.display()))?;
        let json = serde_json::to_string_pretty(results)? + "\n";
        let files = [("scenarios.json", json), ("scenarios.txt", scenario::table(results))];
        for (name, text) in files {
            let file = dir.join(name);
            asterism_file::write(&file, text.as_bytes(), Readers::All, Existing::Replace)
                .with_context(|| format!("writing {}", file.display()))?;
        }
        Ok(())
    }
}

impl Once {
    #[expect(clippy::print_stdout, reason = "this is the command's output")]
    pub(super) fn run(self) -> Result<ExitCode> {
        sandbox::enter()?;
        let options = RunOptions {
            controllers: CONTROLLERS,
            probe_interval: PROBE_INTERVAL,
            is_long: self.long,
            keep: self.keep,
        };
        let seen = scenario::run(&[self.scenario], &options)?;
        println!("{}", serde_json::to_string(&seen)?);
        Ok(ExitCode::SUCCESS)
    }
}
