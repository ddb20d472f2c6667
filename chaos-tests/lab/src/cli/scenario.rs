//! `asterism-lab scenario`. Each run has its own process and sandbox, so runs cannot affect each other.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode, Stdio},
    time::Instant,
};

use anyhow::{Context, Result, anyhow, bail, ensure};
use asterism_file::{Existing, Readers};
use asterism_lab::{
    probe::ATTEMPTS,
    sandbox,
    scenario::{self, Measured, Results, RunOptions, Scenario},
};
use clap::Args;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  asterism-lab scenario chaos-tests/lab/scenarios/center-dies.txt
  asterism-lab scenario chaos-tests/lab/scenarios --runs 10 --long --out target/bench

Exits with 1 if a promise is violated, and with 75 if this machine is too busy to tell.
The format of the files is described in chaos-tests/lab/scenarios/README.md.")]
pub(crate) struct ScenarioCommand {
    /// Scenario files, or directories of them
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Number of runs per scenario
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// Use the longer duration where a scenario gives two (`10s|60s`)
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
    file: PathBuf,
    #[arg(long)]
    long: bool,
    #[arg(long)]
    keep: Option<PathBuf>,
}

impl ScenarioCommand {
    #[expect(clippy::print_stdout, reason = "this is the command's output")]
    pub(super) fn run(self) -> Result<ExitCode> {
        let files = self.files.iter().map(|path| scenario_files(path)).collect::<Result<Vec<_>>>()?.concat();
        // Parse all files first, or a typo in the last one would show only after an hour.
        let scenarios = files.iter().map(|file| Ok((file, read(file)?))).collect::<Result<Vec<_>>>()?;
        let start = Instant::now();
        let mut results = Results::default();
        for run in 1..=self.runs {
            for (file, scenario) in &scenarios {
                let name = &scenario.name;
                eprintln!("== {name}, run {run} of {} (after {} s)", self.runs, start.elapsed().as_secs());
                let keep = self.keep.as_ref().map(|dir| dir.join(format!("{name}-{run}")));
                match self.run_repeatedly(file, keep.as_deref()) {
                    Ok(seen) => {
                        if !is_measured(&seen) {
                            results.not_measured.push(format!("{name}, run {run}"));
                        }
                        results.add(scenario, seen);
                    }
                    Err(error) => results.failures.push(format!("{name}, run {run}: {error:#}")),
                }
                // Save partial results, so that a late failure does not lose them.
                self.write(&results)?;
            }
        }
        println!("{}", scenario::table(&results));
        Ok(super::verdict(!results.broken().is_empty(), !results.not_measured.is_empty()))
    }

    /// Repeats a run for which the machine was too busy, unless it also violated a promise.
    fn run_repeatedly(&self, file: &Path, keep: Option<&Path>) -> Result<Vec<Measured>> {
        for _ in 1..ATTEMPTS {
            let seen = self.run_once(file, keep)?;
            if is_measured(&seen) || seen.iter().any(|event| !event.broken.is_empty()) {
                return Ok(seen);
            }
        }
        self.run_once(file, keep)
    }

    fn run_once(&self, file: &Path, keep: Option<&Path>) -> Result<Vec<Measured>> {
        let mut command = Command::new(std::env::current_exe().context("finding the current executable")?);
        command.args(["internal", "scenario"]).arg(file).args(self.long.then_some("--long"));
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
        let scenario = read(&self.file)?;
        let options = RunOptions { is_long: self.long, keep: self.keep, ..RunOptions::default() };
        let seen = scenario::run(&scenario, &options, &mut |text| eprintln!("   {text}"))?;
        println!("{}", serde_json::to_string(&seen)?);
        Ok(ExitCode::SUCCESS)
    }
}

fn is_measured(run: &[Measured]) -> bool {
    run.iter().all(|event| event.not_measured.is_empty())
}

fn read(file: &Path) -> Result<Scenario> {
    let name =
        file.file_stem().with_context(|| format!("{} is not a file", file.display()))?.to_string_lossy();
    let text = fs::read_to_string(file).with_context(|| format!("reading {}", file.display()))?;
    scenario::parse(&name, &text).map_err(|problem| anyhow!(problem))
}

/// The file itself, or all `*.txt` of a directory, by name.
fn scenario_files(path: &Path) -> Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let entries = fs::read_dir(path).with_context(|| format!("reading {}", path.display()))?;
    let paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    let mut files: Vec<PathBuf> =
        paths.into_iter().filter(|path| path.extension().is_some_and(|ending| ending == "txt")).collect();
    files.sort();
    if files.is_empty() {
        bail!("{} contains no scenario (*.txt)", path.display());
    }
    Ok(files)
}
