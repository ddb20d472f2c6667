//! Scenarios with large pools, and with many networks.

use std::time::Duration;

use super::{FAILS_OVER, NO_OUTAGE};
use crate::{
    error::Result,
    scenario::{
        outcome::Promise::{NoRows, NothingLost},
        run::Run,
    },
    wait,
};

/// The only pool grows to each of these sizes. At each size, its star-center dies and returns.
pub(super) fn pool_grows(run: &mut Run, sizes: &[usize]) -> Result<()> {
    for &size in sizes {
        run.measure_until_settled(&format!("hosts are added ({size})"), NO_OUTAGE, |lab| {
            while lab.hosts().count() < size {
                let host = lab.add_host(1)?;
                lab.register_host(host)?;
            }
            Ok(())
        })?;
        run.add_vms()?;
        let center = run.roles()?.root()?;
        run.steer()?;
        let title = format!("the star-center dies ({size})");
        run.measure_until_settled(&title, FAILS_OVER, |lab| lab.kill_hosts(&[center]))?;
        run.revive(center)?;
    }
    Ok(())
}

/// The networks are idle, and then a star-center dies. Only the first network has VMs.
pub(super) fn many_networks(run: &mut Run) -> Result<()> {
    let networks = run.setup.networks;
    run.steer()?;
    run.measure(&format!("nothing happens ({networks})"), &[NothingLost, NoRows], |_| {
        wait::pause(Duration::from_secs(10));
        Ok(())
    })?;
    let center = run.roles()?.center()?;
    let title = format!("a star-center dies ({networks})");
    run.measure_until_settled(&title, FAILS_OVER, |lab| lab.kill_hosts(&[center]))
}
