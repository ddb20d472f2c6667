//! Scenarios of planned changes: drains, moves of centers, conversions and the return from a detour.

use std::time::Duration;

use super::{FAILS_OVER, NO_OUTAGE};
use crate::{
    address::HostName,
    driver::Roles,
    error::Result,
    probe::FAILOVER,
    scenario::{
        outcome::Promise::{self, GapBelow, NoLoop, NoRows, NothingLost},
        run::{NETWORK, Run, request},
    },
    wait,
};

/// Finds the host that has a role.
type Role = fn(&Roles) -> Result<HostName>;

/// A star-center is drained for maintenance and undrained. Then the root is drained.
pub(super) fn drain(run: &mut Run) -> Result<()> {
    run.steer()?;
    let center = drain_holder(run, "a star-center is drained", Roles::center)?;
    run.drained.remove(&center);
    change(run, "a drained host is let back in", NO_OUTAGE, &format!("host undrain {center}"))?;
    drain_holder(run, "the root is drained", Roles::root).map(drop)
}

pub(super) fn few_hosts(run: &mut Run) -> Result<()> {
    run.steer()?;
    drain_holder(run, "a star-center is drained", Roles::center)?;
    move_pool_center_out(run, "the pool-center is moved")
}

pub(super) fn move_center(run: &mut Run) -> Result<()> {
    run.steer()?;
    move_center_to(run, "a star-center is moved to a leaf", Roles::leaf)?;
    move_center_to(run, "a star-center is moved to its standby", Roles::standby)?;
    move_center_to(run, "the root is moved to its standby", Roles::root_standby)
}

pub(super) fn move_pool_center(run: &mut Run) -> Result<()> {
    run.steer()?;
    move_pool_center_out(run, "the pool-center is moved")
}

/// Paths between live hosts fail and heal. The leader steers the lower host back, as it does in a drain.
pub(super) fn detour(run: &mut Run) -> Result<()> {
    const PATHS: [(&str, Role, Role); 3] = [
        ("a leaf returns to its star-center", Roles::leaf, Roles::center),
        ("a standby returns to its star-center", Roles::standby, Roles::center),
        ("a star-center returns to the root", Roles::center, Roles::root),
    ];
    run.steer()?;
    for (title, lower, upper) in PATHS {
        let roles = run.roles()?;
        let (lower, upper) = (lower(&roles)?, upper(&roles)?);
        run.testbed.lab.cut_path(lower, upper)?;
        wait::pause(Duration::from_secs(2));
        run.measure(title, NO_OUTAGE, |lab| {
            lab.restore_path(lower, upper)?;
            lab.wait_until_steered(NETWORK)
        })?;
    }
    Ok(())
}

pub(super) fn resilience(run: &mut Run) -> Result<()> {
    change(run, "single to dual", NO_OUTAGE, &format!("network update {NETWORK} --resilience dual"))?;
    change(run, "dual to single", NO_OUTAGE, &format!("network update {NETWORK} --resilience single"))
}

/// Stars become a mesh, in which a host's failure affects no other pair, and then stars again.
pub(super) fn mesh(run: &mut Run) -> Result<()> {
    let former_root = run.roles()?.root()?;
    change(run, "stars become a mesh", FAILS_OVER, &format!("network update {NETWORK} --shape mesh"))?;
    run.measure_until_settled("a host of a mesh dies", &[NothingLost, NoRows], |lab| {
        lab.kill_hosts(&[former_root])
    })?;
    run.revive(former_root)?;
    change(run, "a mesh becomes stars", FAILS_OVER, &format!("network update {NETWORK} --shape stars"))
}

/// Moves and deaths of centers on hosts of XCP-ng pools, which get their `max-revalidator` from the leader.
pub(super) fn xcp_ng(run: &mut Run) -> Result<()> {
    run.steer()?;
    move_center_to(run, "a star-center is moved, XCP-ng", Roles::leaf)?;
    move_pool_center_out(run, "the pool-center is moved, XCP-ng")?;

    let promises = [GapBelow(FAILOVER), NoLoop];
    run.steer()?;
    let center = run.roles()?.center()?;
    run.measure_until_settled("a star-center dies, XCP-ng", &promises, |lab| lab.kill_hosts(&[center]))?;
    run.steer()?;
    run.stop_controllers()?;
    let root = run.roles()?.root()?;
    run.measure("the root dies, XCP-ng, no controller", &promises, |lab| lab.kill_hosts(&[root]))
}

/// Returns the drained host.
fn drain_holder(run: &mut Run, title: &str, role: Role) -> Result<HostName> {
    let host = role(&run.roles()?)?;
    run.drained.insert(host);
    change(run, title, NO_OUTAGE, &format!("host drain {host}"))?;
    Ok(host)
}

fn move_center_to(run: &mut Run, title: &str, role: Role) -> Result<()> {
    let host = role(&run.roles()?)?;
    change(run, title, NO_OUTAGE, &format!("network move-center {NETWORK} --to {host}"))
}

fn move_pool_center_out(run: &mut Run, title: &str) -> Result<()> {
    let pool = run.roles()?.outer_pool()?;
    change(run, title, NO_OUTAGE, &format!("network move-pool-center {NETWORK} --to p{pool}"))
}

/// Measures a command of `asterctl`.
fn change(run: &mut Run, title: &str, promises: &[Promise], command: &str) -> Result<()> {
    run.measure_until_settled(title, promises, |lab| request(lab, command))
}
