//! A server that only answers migrates to another pool, and nothing announces it there.

use std::time::Duration;

use anyhow::Result;
use asterism_lab::{Migration, driver::Testbed, probe::DEVICE_CHANGE_GAP};

use super::{
    hosts::leaf,
    report::StepResult,
    testbed::{BLUE, TIMEOUT},
};

/// How soon after the removal of its old port a VM must be reached.
const FOUND_WITHIN: Duration = Duration::from_secs(1);

/// The VM has a port on both hosts for a while, as with a real hypervisor. Only these ports may change.
pub(super) fn migrate_to_another_pool(testbed: &mut Testbed) -> Result<StepResult> {
    let (home, away) = (leaf(testbed, 1)?, leaf(testbed, 3)?);
    let name = format!("{BLUE}-{}", home.flat());
    // A repetition moves it back.
    let from = testbed.lab.vm(&name)?.host();
    let to = if from == home { away } else { home };
    testbed.lab.silence_vm(&name)?;
    testbed.probe_all()?;
    // The flushes for the last step must not be what finds the VM.
    testbed.lab.wait_until_unwritten(TIMEOUT)?;
    let before = testbed.before()?;
    let migrated = testbed.lab.migrate(&name, to, Migration::UNANNOUNCED)?;
    let found = testbed.wait_until_calm_since(migrated.port_gone)?;
    let of_vm = testbed.probes_of(&before, |flow| flow.to == name);
    let others = testbed.probes_of(&before, |flow| flow.to != name);
    let is_elsewhere = |name: &str| testbed.lab.vm(name).is_ok_and(|vm| ![from, to].contains(&vm.host()));
    // A leaf of the VM's network may be the center of another one.
    let is_unaffected = |name: &str| name.starts_with(BLUE) && is_elsewhere(name);
    let lost = testbed.probes_of(&before, |flow| is_unaffected(&flow.from) && is_unaffected(&flow.to)).lost();
    let (needed, needless) = testbed.rows_since(&before, |host| host == from || host == to)?;
    Ok(StepResult::new(&others)
        .no_gap_above(DEVICE_CHANGE_GAP)
        .promise(lost == 0, || format!("{lost} packets lost between other hosts, expected 0"))
        .no_row_changed(&needless)
        .rows_needed(needed)
        .took("VM reached after its old port", found, Some(FOUND_WITHIN))
        .note(format!("{name} moved from {from} to {to}: {}", of_vm.totals())))
}
