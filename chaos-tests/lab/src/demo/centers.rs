//! Demo steps in which a star-center and the root fail and recover.

use anyhow::{Context, Result};
use asterism_lab::{HostName, driver::Testbed, probe::FAILOVER};

use super::{
    report::StepResult,
    testbed::{BLUE, GREEN_POOL, TIMEOUT, announce},
};

/// Kills the star-center of a pool other than the root's.
pub(super) fn kill_star_center(testbed: &mut Testbed) -> Result<StepResult> {
    let root = testbed.lab.root(BLUE)?;
    let centers = testbed.lab.star_centers(BLUE)?;
    // Prefer the pool that has both networks, unless it contains the root.
    let other = |host: &&HostName| host.pool != root.pool;
    let center = centers.values().filter(other).max_by_key(|host| host.pool == GREEN_POOL);
    kill(testbed, *center.context("every star-center is in the root's pool")?, root)
}

/// Kills the root: the star-center of the pool-center.
pub(super) fn kill_root(testbed: &mut Testbed) -> Result<StepResult> {
    let root = testbed.lab.root(BLUE)?;
    kill(testbed, root, root)
}

/// Restarts the dead host with its old database. Its tunnels are stale, and another host has its role.
pub(super) fn revive(testbed: &mut Testbed) -> Result<StepResult> {
    let host = testbed.lab.stopped_hosts().pop().context("no host is dead")?;
    let before = testbed.before()?;
    testbed.lab.revive_host(host)?;
    // A host of a XAPI pool boots with an empty switch.
    testbed.lab.replug_vms(host)?;
    // This includes the host's own VMs, which lose packets while it boots.
    let healed = testbed.wait_until_calm(&before)?;
    let probes = testbed.probes_without(&before, host);
    // A new center also changes its tunnels to the restarted host. No role moves back.
    let (needed, _) = testbed.rows_since(&before, |_| true)?;
    let moved_back = testbed.lab.star_centers(BLUE)?.values().any(|center| *center == host);
    Ok(StepResult::new(&probes)
        .nothing_lost()
        .rows_needed(needed)
        .promise(!moved_back, || format!("{host} unexpectedly became a center again"))
        .took("all VMs reachable", healed, None))
}

fn kill(testbed: &mut Testbed, host: HostName, root: HostName) -> Result<StepResult> {
    let is_root = host == root;
    let holders_before = testbed.lab.role_holders(BLUE)?;
    let before = testbed.before()?;
    testbed.lab.kill_host(host)?;
    let healed = testbed.wait_until_calm(&before)?;
    let probes = testbed.probes_since(&before);
    announce(testbed.lab.asterctl_ok(&["topology", BLUE])?.trim_end());
    wait_for_another(testbed, host)?;
    // A star-center's failure affects its pool, the root and the root's standby. The root's failure affects
    // all hosts with uplinks to these two.
    let role_holders = &holders_before | &testbed.lab.role_holders(BLUE)?;
    let concerned = |name: HostName| {
        let is_head = role_holders.contains(&name);
        name.pool == host.pool || is_head && (is_root || name.pool == root.pool)
    };
    let (needed, needless) = testbed.rows_since(&before, concerned)?;
    Ok(StepResult::new(&probes)
        .no_row_changed(&needless)
        .rows_needed(needed)
        .took("surviving VMs reachable", healed, Some(FAILOVER))
        .note(format!("{host} was killed")))
}

/// Waits until the dead host is no longer a center.
fn wait_for_another(testbed: &Testbed, dead: HostName) -> Result<()> {
    let replaced = || {
        let centers = testbed.lab.star_centers(BLUE)?;
        if centers.values().any(|center| *center == dead) { Err(format!("{centers:?}")) } else { Ok(()) }
    };
    Ok(asterism_lab::wait::until("another center is elected", TIMEOUT, replaced)?)
}
