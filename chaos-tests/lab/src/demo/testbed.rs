//! The demo's networks and pace, and the checks that several steps share.

use std::time::Duration;

use anyhow::{Context, Result};
use asterism_lab::{
    LabBuilder,
    driver::{Baseline, Pace, Testbed},
    probe::ProbePlan,
    wait,
};

use super::report::StepResult;

/// The cross-pool network, VXLAN.
pub(super) const BLUE: &str = "blue";
/// The pool-wide network, GRE, with the same addresses in its VMs.
pub(super) const GREEN: &str = "green";
/// The pool of the pool-wide network.
pub(super) const GREEN_POOL: u8 = 2;
/// Time between two probes of a pair. With 10 ms, the switches alone would fill two slow cores.
pub(super) const TICK: Duration = Duration::from_millis(25);
pub(super) const CALM: Duration = Duration::from_secs(1);
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

/// Prints progress to standard error. Standard output is for the final table.
pub(super) fn announce(text: &str) {
    eprintln!("{text}");
}

/// Starts the cluster and the control pair.
pub(super) fn start_testbed(builder: LabBuilder) -> Result<Testbed> {
    let pace = Pace { interval: TICK, calm: CALM, timeout: TIMEOUT };
    let mut testbed = Testbed::start(builder, pace).context("starting the laboratory")?;
    testbed.start_probing(&ProbePlan::new().with_control())?;
    Ok(testbed)
}

/// Waits until `doctor` prints this text, and returns its line.
pub(super) fn wait_for_doctor(testbed: &Testbed, wanted: &str) -> Result<String> {
    Ok(wait::until(format!("`doctor` says that {wanted}"), TIMEOUT, || {
        let text = testbed.lab.asterctl(&["doctor"])?.stdout;
        text.lines().find(|line| line.contains(wanted)).map(str::to_owned).ok_or(text)
    })?)
}

/// Checks that no packet was lost or duplicated, and that hosts got only fences and a new leader's flush.
pub(super) fn check_untouched(testbed: &Testbed, before: &Baseline) -> Result<StepResult> {
    let writes = testbed.lab.needless_writes_since(&before.journals, TIMEOUT)?;
    testbed.wait_until_calm(before)?;
    let probes = testbed.probes_since(before);
    Ok(StepResult::new(&probes)
        .nothing_lost()
        .invariant(probes.duplicates() == 0, || "packets arrived twice".into())
        .no_row_changed(&testbed.rows_since(before, |_| false)?.1)
        .promise(writes.is_empty(), || format!("unexpected writes: {writes:?}")))
}
