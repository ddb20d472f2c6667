//! The demo step in which a XAPI pool gets a new master. Networks must be unaffected.

use std::time::Instant;

use anyhow::Result;
use asterism_lab::{driver::Testbed, wait};

use super::{
    report::StepResult,
    testbed::{TIMEOUT, announce},
};

/// The XAPI pool, if the laboratory has one.
const POOL: u8 = 1;

/// Stops the master's toolstack and promotes a slave, which the controllers must bring up to date.
pub(super) fn change_master(testbed: &mut Testbed) -> Result<StepResult> {
    let before = testbed.before()?;
    if !testbed.lab.is_behind_xapi(POOL) {
        testbed.wait_until_calm(&before)?;
        return Ok(StepResult::new(&testbed.probes_since(&before))
            .nothing_lost()
            .note("there is no XAPI pool"));
    }
    let xapi = testbed.lab.xapi(POOL)?.simulator().clone();
    let old = {
        let database = xapi.database();
        database.text("host", &database.master(), "name_label").to_owned()
    };
    // A repetition hands the role back.
    let new = if old == "h1" { "h2" } else { "h1" };
    xapi.stop_toolstack(&old);
    wait::until("the controllers detect the lost master", TIMEOUT, || shows(testbed, "lost since"))?;
    announce(testbed.lab.asterctl_ok(&["pool", "show", "p1"])?.trim_end());
    let start = Instant::now();
    xapi.back_up();
    xapi.seize_mastership(new);
    xapi.start_toolstack(&old);
    xapi.recover_slaves();
    wait::until("the controllers find the new master", TIMEOUT, || shows(testbed, "connected since"))?;
    let took = start.elapsed();
    wait::until("the leader restores what the toolstack's start has cleared", TIMEOUT, || {
        let (_, changed) = testbed.rows_since(&before, |_| false).map_err(|error| error.to_string())?;
        if changed.is_empty() { Ok(()) } else { Err(changed.join("; ")) }
    })?;
    testbed.wait_until_calm(&before)?;
    let probes = testbed.probes_since(&before);
    let (_, needless) = testbed.rows_since(&before, |_| false)?;
    Ok(StepResult::new(&probes)
        .nothing_lost()
        .no_row_changed(&needless)
        .took("connected to the new master", took, None)
        .note(format!("p1/{new} became master of p1")))
}

/// Checks that the output of `pool show` contains `what`.
fn shows(testbed: &Testbed, what: &str) -> Result<(), String> {
    let shown = testbed.lab.asterctl_ok(&["pool", "show", "p1"]).map_err(|error| error.to_string())?;
    if shown.contains(what) { Ok(()) } else { Err(shown) }
}
