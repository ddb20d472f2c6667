//! Scenarios in which hosts fail and return while the controllers run.

use std::time::Duration;

use super::{FAILS_OVER, UNNOTICED};
use crate::{
    address::HostName,
    driver::Roles,
    error::Result,
    fabric::{Loss, Underlay},
    scenario::{
        outcome::Promise::{self, BroadcastsOnce, GapBelow, NoRows, NothingLost, RowsOnlyOn, SettledWithin},
        run::Run,
    },
    wait,
};

/// The time in which the leader fills the roles of dead hosts.
const REPLACED: Promise = SettledWithin(Duration::from_secs(10));

/// The gap is the same as without controllers. The pool gets another standby, and no row changes needlessly.
pub(super) fn center_replaced(run: &mut Run) -> Result<()> {
    fn is_concerned(roles: &Roles, host: HostName) -> bool {
        let is_head = roles.is_holder(host) && roles.is_in_pool_center(host);
        is_head || roles.outer_pool().is_ok_and(|pool| pool == host.pool)
    }
    run.steer()?;
    let center = run.roles()?.center()?;
    let promises = [FAILS_OVER, &[REPLACED, RowsOnlyOn(is_concerned)]].concat();
    run.measure_until_settled("a star-center dies", &promises, |lab| lab.kill_hosts(&[center]))?;
    run.measure_until_settled("a dead star-center returns", UNNOTICED, |lab| lab.revive_host(center))
}

/// As [`center_replaced`]. The centers and standbys of all pools have uplinks to the root.
pub(super) fn root_replaced(run: &mut Run) -> Result<()> {
    fn is_concerned(roles: &Roles, host: HostName) -> bool {
        roles.is_holder(host) || roles.is_in_pool_center(host)
    }
    run.steer()?;
    let root = run.roles()?.root()?;
    let promises = [FAILS_OVER, &[REPLACED, RowsOnlyOn(is_concerned)]].concat();
    run.measure_until_settled("the root dies", &promises, |lab| lab.kill_hosts(&[root]))?;
    run.measure_until_settled("a dead root returns", UNNOTICED, |lab| lab.revive_host(root))
}

/// The root and a star-center die at once, and return one after the other.
pub(super) fn both_replaced(run: &mut Run) -> Result<()> {
    run.steer()?;
    let roles = run.roles()?;
    let both = [roles.root()?, roles.center()?];
    let promises = [FAILS_OVER, &[REPLACED]].concat();
    run.measure_until_settled("root and a star-center die", &promises, |lab| lab.kill_hosts(&both))?;
    run.measure_until_settled("root and star-center return", UNNOTICED, |lab| {
        both.into_iter().try_for_each(|host| lab.revive_host(host))
    })
}

/// With single resilience there is no standby, so traffic waits for the leader to elect another center.
pub(super) fn single_dies(run: &mut Run) -> Result<()> {
    let promises = [GapBelow(Duration::from_secs(2)), BroadcastsOnce];
    let center = run.roles()?.center()?;
    run.measure_until_settled("a star-center dies, single", &promises, |lab| lab.kill_hosts(&[center]))?;
    let root = run.roles()?.root()?;
    run.measure_until_settled("the root dies, single", &promises, |lab| lab.kill_hosts(&[root]))
}

/// The management network of a star-center is cut while its tunnels work.
pub(super) fn management_cut(run: &mut Run) -> Result<()> {
    run.steer()?;
    let (center, underlay) = (run.roles()?.center()?, Underlay::Management);
    let outage = Duration::from_secs(if run.is_long { 60 } else { 10 });
    run.measure(
        "a star-center's management network is cut",
        &[NothingLost, NoRows, BroadcastsOnce],
        |lab| {
            // The link stays up. A change of its state would make the userspace switch drop tunnel packets.
            lab.lose(Loss::From { node: center.flat(), underlay })?;
            lab.lose(Loss::To { node: center.flat(), underlay })?;
            wait::pause(outage);
            Ok(())
        },
    )?;
    let only_flushes = RowsOnlyOn(|_, _| false);
    let promises = [NothingLost, only_flushes, BroadcastsOnce];
    run.measure_until_settled("its management network is back", &promises, |lab| {
        lab.restore(center, underlay)
    })
}
