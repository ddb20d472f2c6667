//! The demo step in which a site is cut off and returns. Nothing may happen inside the pools.

use anyhow::Result;
use asterism_lab::{LinkQuality, Links, driver::Testbed, probe::OUTAGE};

use super::{
    report::StepResult,
    testbed::{BLUE, TIMEOUT, announce, wait_for_doctor},
};

const LINK: LinkQuality = LinkQuality::round_trip_ms(40);

/// Moves a pool and a controller to a second site, and cuts it off until `doctor` names the pool.
pub(super) fn cut_off(testbed: &mut Testbed) -> Result<StepResult> {
    let pool = if testbed.lab.root(BLUE)?.pool == 3 { "p2" } else { "p3" };
    let nodes = [pool, "c3"];
    testbed.lab.move_to_site(2, &nodes)?;
    let lab = &testbed.lab;
    lab.set_links(Links::ALL, LINK)?;
    let (reactions, before) = (lab.reactions_in_pools()?, testbed.before()?);
    lab.cut_links(Links::ALL)?;
    let line = wait_for_doctor(testbed, &format!("pool {pool} is unreachable"))?;
    announce(&format!("   asterctl doctor: {line}"));
    let returned = testbed.before()?;
    lab.restore_links(Links::ALL)?;
    let healed = testbed.wait_until_calm(&returned)?;
    lab.wait_for_all_controllers(TIMEOUT)?;
    lab.wait_until_steered(BLUE)?;
    let moved = lab.reactions_in_pools()?.centers.split_off(reactions.centers.len());
    let step = StepResult::new(&testbed.probes_of(&before, |flow| lab.pool_of(flow).is_some()))
        .no_gap_above(OUTAGE)
        .promise(moved.is_empty(), || format!("centers moved: {}", moved.join("; ")))
        .rows_needed(testbed.rows_since(&before, |_| true)?.0)
        .took("sites connected again", healed, None)
        .note(format!("{pool} and c3 were {LINK} away; the probes are those inside the pools"));
    testbed.lab.move_to_site(1, &nodes)?;
    Ok(step)
}
