//! Scenarios in which hosts and paths fail while no controller runs. Standbys take over in the data plane.

use std::time::Duration;

use super::{FAILS_OVER, UNNOTICED};
use crate::{driver::Roles, error::Result, scenario::run::Run, wait};

pub(super) fn center_dies(run: &mut Run) -> Result<()> {
    let center = lose_controllers(run)?.center()?;
    run.measure("a star-center dies, no controller", FAILS_OVER, |lab| lab.kill_hosts(&[center]))
}

pub(super) fn root_dies(run: &mut Run) -> Result<()> {
    let root = lose_controllers(run)?.root()?;
    run.measure("the root dies, no controller", FAILS_OVER, |lab| lab.kill_hosts(&[root]))
}

pub(super) fn root_and_center_die(run: &mut Run) -> Result<()> {
    let roles = lose_controllers(run)?;
    let both = [roles.root()?, roles.center()?];
    run.measure("root and a star-center die, no controller", FAILS_OVER, |lab| lab.kill_hosts(&both))
}

/// The `encapsulation` is for the titles.
pub(super) fn centers_die_in_turn(run: &mut Run, encapsulation: &str) -> Result<()> {
    let roles = lose_controllers(run)?;
    for (event, host) in [("a star-center dies", roles.center()?), ("then the root dies", roles.root()?)] {
        let title = format!("{event}, {encapsulation}, no controller");
        run.measure(&title, FAILS_OVER, |lab| lab.kill_hosts(&[host]))?;
    }
    Ok(())
}

/// No traffic went through the standbys.
pub(super) fn standby_dies(run: &mut Run) -> Result<()> {
    let roles = lose_controllers(run)?;
    let (standby, root_standby) = (roles.standby()?, roles.root_standby()?);
    run.measure("a standby dies, no controller", UNNOTICED, |lab| lab.kill_hosts(&[standby]))?;
    run.measure("the root's standby dies, no controller", UNNOTICED, |lab| lab.kill_hosts(&[root_standby]))
}

/// The path between a leaf and its star-center is cut and restored. The leaf uses the standby.
pub(super) fn leaf_path(run: &mut Run) -> Result<()> {
    let roles = lose_controllers(run)?;
    let (leaf, center) = (roles.leaf()?, roles.center()?);
    run.measure("a leaf's path is cut, no controller", FAILS_OVER, |lab| lab.cut_path(leaf, center))?;
    run.measure("a leaf's path is mended, no controller", UNNOTICED, |lab| {
        lab.restore_path(leaf, center)?;
        wait::pause(Duration::from_secs(3));
        Ok(())
    })
}

/// Stops the controllers once all traffic follows the stars. Returns the roles that they left.
fn lose_controllers(run: &mut Run) -> Result<Roles> {
    run.steer()?;
    run.stop_controllers()?;
    run.roles()
}
