//! A VM moves to another pool and keeps its address.

use std::time::Duration;

use anyhow::Result;
use asterism_lab::probe::DEVICE_CHANGE_GAP;

use super::{
    hosts::leaf,
    report::StepResult,
    testbed::{BLUE, Testbed},
};

/// The VM is unreachable only between unplugging and plugging. Only the rows of its ports may change.
pub(super) fn move_to_another_pool(testbed: &mut Testbed) -> Result<StepResult> {
    let (home, away) = (leaf(testbed, 1)?, leaf(testbed, 3)?);
    let name = format!("{BLUE}-{}", home.flat());
    // A repetition moves it back.
    let from = testbed.lab.vm(&name)?.host();
    let to = if from == home { away } else { home };
    let before = testbed.before()?;
    testbed.lab.move_vm(&name, to)?;
    testbed.wait_until_calm(&before)?;
    let of_vm = testbed.probes_of(&before, |flow| flow.from == name || flow.to == name);
    let others = testbed.probes_of(&before, |flow| flow.from != name && flow.to != name);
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
        .took("gap of the moved VM", of_vm.longest_gap(), None::<Duration>)
        .note(format!("{name} moved from {from} to {to}: {}", of_vm.totals())))
}
