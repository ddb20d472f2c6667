//! The demo step in which a star-center drops large packets, while BFD and small packets still pass.

use std::time::Duration;

use anyhow::{Context, Result};
use asterism_lab::{Defect, Underlay, driver::Testbed, probe::ProbePlan, wait};

use super::{
    report::StepResult,
    testbed::{BLUE, CALM, TICK, TIMEOUT, announce, wait_for_doctor},
};

const DEFECT: Defect = Defect::Mtu(1400);
const PROMISE: Duration = Duration::from_secs(20);

pub(super) fn sicken_star_center(testbed: &mut Testbed) -> Result<StepResult> {
    // An earlier attempt leaves a sick host.
    wait::until("all hosts are well", TIMEOUT, || Ok(testbed.lab.ctl(&format!("verify {BLUE}"))?))?;
    let vms = testbed.lab.vms().filter(|vm| vm.spec().network == BLUE);
    testbed.probe_only(ProbePlan::new().all_pairs(vms, TICK))?;
    let center = testbed.lab.star_centers(BLUE)?.into_values().last().context("there is no star")?;
    let neighbours = testbed
        .lab
        .vms()
        .filter(|vm| vm.spec().network == BLUE && vm.host().pool == center.pool && vm.host() != center);
    let plan = ProbePlan::new().sized(testbed.lab.network(BLUE)?.mtu).all_pairs(neighbours, TICK);
    anyhow::ensure!(!plan.flows().is_empty(), "no two VMs send through {center}");
    let (large, before) = (testbed.lab.probe(&plan)?, testbed.before()?);
    testbed.lab.sicken(center, DEFECT)?;
    let healed = large.wait_until_calm(large.mark(), CALM, TIMEOUT, |_| true)?;
    announce(&format!("   asterctl doctor: {}", wait_for_doctor(testbed, &format!("{center}: it drops"))?));
    testbed.lab.restore(center, Underlay::Transport)?;
    Ok(StepResult::new(&testbed.probes_since(&before))
        .rows_needed(testbed.rows_since(&before, |_| true)?.0)
        .took("large packets pass again", healed, Some(PROMISE))
        .note(format!("the switch port of {center} {DEFECT}; the probes are small")))
}
