//! The demo: a sequence of steps on real switches, each of which checks one guarantee.
//!
//! A step changes the laboratory under constant probing and returns its measurements and checks
//! ([`report::StepResult`]). An error, such as a timeout, stops the demo; a failed check does not.

mod centers;
mod controllers;
mod hosts;
mod pools;
mod report;
mod setup;
mod testbed;
pub(crate) mod upgrade;
mod vms;

use std::{path::PathBuf, time::Instant};

use anyhow::{Context, Result};
use asterism_lab::LabBuilder;

use report::{Report, StepResult};
use testbed::Testbed;

/// One step of the demo.
type Step<'a> = &'a dyn Fn(&mut Testbed) -> Result<StepResult>;

/// The steps and their titles.
const STEPS: &[(&str, Step)] = &[
    ("create networks, ping all VM pairs", &setup::create_networks),
    ("check broadcasts and isolation", &setup::isolation),
    ("kill the leader (kill -9)", &controllers::kill_leader),
    ("kill and restart all controllers", &controllers::kill_all),
    ("pause the leader until it is replaced", &controllers::pause_leader),
    ("add a host that never answers", &hosts::mute),
    ("freeze a host's OVSDB", &hosts::frozen),
    ("kill a star-center", &centers::kill_star_center),
    ("restart the former star-center", &centers::revive),
    ("kill the root", &centers::kill_root),
    ("restart the former root", &centers::revive),
    ("add a host", &hosts::add),
    ("reboot a host with an empty OVSDB", &hosts::reboot),
    ("move a VM to another pool", &vms::move_to_another_pool),
    ("fail over the master of a XAPI pool", &pools::change_master),
];

/// Runs the demo in a new laboratory, inside the sandbox. Returns whether all checks passed. Copies logs and
/// databases to `keep` at the end.
pub(crate) fn run(builder: LabBuilder, keep: Option<PathBuf>) -> Result<bool> {
    let start = Instant::now();
    let testbed = Testbed::build(builder)?;
    run_steps(testbed, STEPS, start, keep)
}

/// Runs the steps in order and prints the result table.
fn run_steps(
    mut testbed: Testbed,
    steps: &[(&str, Step)],
    start: Instant,
    keep: Option<PathBuf>,
) -> Result<bool> {
    testbed::announce(&format!("started hosts and controllers in {:.1} s", start.elapsed().as_secs_f64()));
    let mut report = Report::default();
    for (title, step) in steps {
        testbed::announce(&format!("\n== {title}"));
        match step(&mut testbed) {
            Ok(step) => {
                testbed::announce(&step.summary());
                report.add(title, step);
            }
            Err(error) => {
                testbed::announce(&format!("FAILED: {error:#}"));
                testbed.show_controller_logs();
                report.fail(title, &error);
                break;
            }
        }
    }
    let skipped = steps.len() - report.len();
    report.print(skipped, start.elapsed());
    if let Some(dir) = keep {
        testbed
            .keep_files(&dir)
            .with_context(|| format!("keeping the files of this run in {}", dir.display()))?;
    }
    Ok(report.all_held() && skipped == 0)
}
