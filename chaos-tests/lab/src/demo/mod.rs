//! The demo: a sequence of steps on real switches, each of which checks one guarantee.
//!
//! A step changes the laboratory under constant probing and returns its measurements and checks
//! ([`report::StepResult`]). An error, such as a timeout, stops the demo; a failed check does not. A step
//! is repeated if the control pair was late during the gap that made it fail.

mod addresses;
mod centers;
mod controllers;
mod firewall;
mod gateway;
mod hosts;
mod pools;
mod report;
mod setup;
mod sickness;
mod sites;
mod testbed;
pub(crate) mod upgrade;
mod vms;

use std::{path::PathBuf, process::ExitCode, time::Instant};

use anyhow::{Context, Result};
use asterism_lab::{LabBuilder, driver::Testbed, probe::ATTEMPTS};

use report::{Report, StepResult};
use testbed::{BLUE, GREEN, announce, start_testbed};

/// One step of the demo.
type Step<'a> = &'a dyn Fn(&mut Testbed) -> Result<StepResult>;

/// Steps with their titles. They are repeated together, since the last restores what the first needs.
type Group<'a> = &'a [(&'a str, Step<'a>)];

const STEPS: &[Group] = &[
    &[("create networks, ping all VM pairs", &setup::create_networks)],
    &[("check broadcasts and isolation", &setup::isolation)],
    &[("kill the leader (kill -9)", &controllers::kill_leader)],
    &[("kill and restart all controllers", &controllers::kill_all)],
    &[("pause the leader until it is replaced", &controllers::pause_leader)],
    &[("add a host that never answers", &hosts::mute)],
    &[("freeze a host's OVSDB", &hosts::frozen)],
    &[
        ("kill a star-center", &centers::kill_star_center),
        ("restart the former star-center", &centers::revive),
    ],
    &[("kill the root", &centers::kill_root), ("restart the former root", &centers::revive)],
    &[("add a host", &hosts::add)],
    &[("reboot a host with an empty OVSDB", &hosts::reboot)],
    &[("migrate a silent VM to another pool", &vms::migrate_to_another_pool)],
    &[("fail over the master of a XAPI pool", &pools::change_master)],
    &[("cut off a site, and reconnect it", &sites::cut_off)],
    &[("refuse a connection with a firewall", &firewall::refuse_connection)],
    &[("add a gateway to a VLAN, kill its host", &gateway::kill_gateway)],
    &[("give new VMs their address and MTU", &addresses::hand_out_addresses)],
    // Any later step would have to wait half a minute, until the host counts as well again.
    &[("make a star-center drop large packets", &sickness::sicken_star_center)],
];

/// Runs the demo in a new laboratory, inside the sandbox. Copies logs and databases to `keep` at the end.
pub(crate) fn run(builder: LabBuilder, keep: Option<PathBuf>) -> Result<ExitCode> {
    let start = Instant::now();
    let testbed = start_testbed(builder)?;
    run_steps(testbed, STEPS, &[BLUE, GREEN], ATTEMPTS, start, keep)
}

/// Runs the steps in order and prints the result table. After each step, the traffic of the `steered`
/// networks must follow the elected stars.
fn run_steps(
    mut testbed: Testbed,
    groups: &[Group],
    steered: &[&str],
    attempts: u32,
    start: Instant,
    keep: Option<PathBuf>,
) -> Result<ExitCode> {
    announce(&format!("started hosts and controllers in {:.1} s", start.elapsed().as_secs_f64()));
    let mut report = Report::default();
    'groups: for group in groups {
        for attempt in 1..=attempts {
            for (title, step) in *group {
                let again =
                    if attempt > 1 { format!(" (attempt {attempt} of {attempts})") } else { String::new() };
                announce(&format!("\n== {title}{again}"));
                let result = take(&mut testbed, step, steered);
                announce(&result.summary());
                let has_stopped = result.has_stopped;
                report.add(title, result);
                if has_stopped {
                    break 'groups;
                }
            }
            if group.iter().all(|(title, _)| report.is_measured(title)) {
                break;
            }
        }
    }
    report.print(groups.iter().map(|group| group.len()).sum(), start.elapsed());
    if let Some(dir) = keep {
        testbed.lab.keep_files(&dir).context("keeping the files of this run")?;
        announce(&format!("logs, configurations and databases are in {}", dir.display()));
    }
    Ok(report.verdict().into())
}

/// Runs a step, and turns its error into a result.
fn take(testbed: &mut Testbed, step: Step, steered: &[&str]) -> StepResult {
    let start = testbed.probe.mark();
    let result = step(testbed).and_then(|result| {
        steered.iter().try_for_each(|network| testbed.lab.wait_until_steered(network))?;
        Ok(result)
    });
    result.unwrap_or_else(|error| {
        let probes = testbed.probe.report_between(start, testbed.probe.mark()).only(|_| false);
        testbed.lab.show_logs();
        StepResult::new(&probes).stopped_by(&error)
    })
}
