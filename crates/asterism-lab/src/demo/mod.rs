//! The demonstration: one story on real switches, each chapter a promise, told with figures.
//!
//! A chapter does something to the laboratory under constant probing and says what it saw
//! ([`report::StepResult`]); whether a promise broke is decided there, from figures alone. The story stops at an
//! error (something did not come at all), not at a broken promise.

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

/// What a chapter does.
type Step<'a> = &'a dyn Fn(&mut Testbed) -> Result<StepResult>;

/// By their titles.
const STEPS: &[(&str, Step)] = &[
    ("networks created, all pairs pinged", &setup::create_networks),
    ("broadcast, isolation, a stranger", &setup::isolation),
    ("leader killed (kill -9)", &controllers::kill_leader),
    ("all controllers killed, started again", &controllers::kill_all),
    ("leader paused, deposed, resumed", &controllers::pause_leader),
    ("a host that accepts and never answers", &hosts::mute),
    ("a frozen host", &hosts::frozen),
    ("a star-center dies", &centers::kill_star_center),
    ("the dead star-center returns", &centers::revive),
    ("the root dies", &centers::kill_root),
    ("the dead root returns", &centers::revive),
    ("a host is added", &hosts::add),
    ("a host reboots with an empty OVSDB", &hosts::reboot),
    ("a VM moves to another pool", &vms::move_to_another_pool),
    ("a pool's XAPI goes, another master comes", &pools::change_master),
];

/// Tells the story on a fresh laboratory (inside the sandbox). Gives whether every promise held. `keep` is
/// where logs and databases are copied to in the end.
pub(crate) fn run(builder: LabBuilder, keep: Option<PathBuf>) -> Result<bool> {
    let start = Instant::now();
    let testbed = Testbed::build(builder)?;
    run_steps(testbed, STEPS, start, keep)
}

/// One chapter after the other, and the table in the end.
fn run_steps(
    mut testbed: Testbed,
    story: &[(&str, Step)],
    start: Instant,
    keep: Option<PathBuf>,
) -> Result<bool> {
    testbed::announce(&format!("hosts and controllers run after {:.1} s", start.elapsed().as_secs_f64()));
    let mut report = Report::default();
    for (title, step) in story {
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
    let untold = story.len() - report.len();
    report.print(untold, start.elapsed());
    if let Some(dir) = keep {
        testbed
            .keep_files(&dir)
            .with_context(|| format!("keeping the files of this run in {}", dir.display()))?;
    }
    Ok(report.all_held() && untold == 0)
}
