//! Demo steps in which controllers fail. No packet may be lost and no row written.

use std::time::{Duration, Instant};

use anyhow::Result;
use asterism_lab::{Controller, driver::Testbed};

use super::{
    report::StepResult,
    testbed::{TIMEOUT, check_untouched},
};

/// How soon a new leader must accept writes.
const WRITES_WITHIN: Duration = Duration::from_secs(1);

/// Kills the leader and immediately requests a write.
pub(super) fn kill_leader(testbed: &mut Testbed) -> Result<StepResult> {
    let leader = testbed.lab.wait_for_leader(TIMEOUT)?;
    let fences = testbed.lab.fences()?;
    let before = testbed.before()?;
    testbed.lab.controller_mut(leader)?.kill()?;
    let writable = time_to_write(testbed, "spare-a")?;
    testbed.lab.wait_for_new_epoch(&fences, TIMEOUT)?;
    let step = check_untouched(testbed, &before)?;
    testbed.lab.controller_mut(leader)?.start()?;
    testbed.lab.wait_for_all_controllers(TIMEOUT)?;
    Ok(step.took("writes accepted", writable, Some(WRITES_WITHIN)).note(format!("the leader was c{leader}")))
}

/// Kills all controllers, lets the networks run without them, and restarts them.
pub(super) fn kill_all(testbed: &mut Testbed) -> Result<StepResult> {
    let fences = testbed.lab.fences()?;
    let before = testbed.before()?;
    testbed.lab.controllers_mut().try_for_each(Controller::kill)?;
    testbed.wait_until_calm(&before)?; // networks forward without a leader
    let start = Instant::now();
    testbed.lab.controllers_mut().try_for_each(Controller::start)?;
    testbed.lab.wait_for_leader(TIMEOUT)?;
    let led = start.elapsed();
    testbed.lab.wait_for_new_epoch(&fences, TIMEOUT)?;
    testbed.lab.wait_for_all_controllers(TIMEOUT)?;
    Ok(check_untouched(testbed, &before)?.took("leader elected", led, None))
}

/// Pauses the leader until another is elected. The old leader resumes unaware that it was deposed.
pub(super) fn pause_leader(testbed: &mut Testbed) -> Result<StepResult> {
    let old = testbed.lab.wait_for_leader(TIMEOUT)?;
    let fences = testbed.lab.fences()?;
    let before = testbed.before()?;
    testbed.lab.controller_mut(old)?.pause()?;
    let writable = time_to_write(testbed, "spare-b")?;
    testbed.lab.wait_for_new_epoch(&fences, TIMEOUT)?;
    let claimed = testbed.lab.fences()?;
    testbed.lab.controller_mut(old)?.resume()?;
    testbed.lab.wait_for_all_controllers(TIMEOUT)?;
    let step = check_untouched(testbed, &before)?;
    let after = testbed.lab.fences()?;
    let backward =
        claimed.iter().filter(|(host, fence)| after.get(host).is_none_or(|now| now.epoch < fence.epoch));
    let backward: Vec<String> = backward.map(|(host, _)| host.to_string()).collect();
    Ok(step
        .invariant(backward.is_empty(), || format!("the fence decreased on {}", backward.join(", ")))
        .took("writes accepted", writable, None)
        .note(format!("c{old} was paused; now c{} leads", testbed.lab.wait_for_leader(TIMEOUT)?)))
}

/// Measures the time to commit a write that affects no host.
fn time_to_write(testbed: &Testbed, pool: &str) -> Result<Duration> {
    let start = Instant::now();
    testbed.lab.asterctl_ok(&["pool", "add", pool, "--wait", "committed"])?;
    let took = start.elapsed();
    testbed.lab.asterctl_ok(&["pool", "remove", pool, "--wait", "committed"])?;
    Ok(took)
}
