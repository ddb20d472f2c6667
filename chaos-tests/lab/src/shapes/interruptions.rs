//! Measures how long a host's failure and a conversion interrupt traffic.

use anyhow::{Context, Result};
use asterism_lab::{
    HostName,
    driver::Testbed,
    probe::{ProbePlan, ProbeReport},
};

use super::{HOSTS, PACE, SHAPES, create_both, samples::Samples, start_testbed, wait_until_verified};

pub(crate) fn measure(rounds: u16) -> Result<String> {
    let mut testbed = start_testbed(HOSTS)?;
    create_both(&mut testbed.lab)?;
    SHAPES.iter().try_for_each(|network| testbed.lab.pin_neighbours(network))?;
    let mut samples = Samples::default();
    for resilience in ["single", "dual"] {
        testbed.lab.ctl(&format!("network update stars --resilience {resilience} --wait verified"))?;
        for _ in 0..rounds {
            convert(&mut testbed, &mut samples, resilience)?;
        }
    }
    for _ in 0..rounds {
        kill_root(&mut testbed, &mut samples)?;
    }
    Ok(samples.ranges(&format!("longest gap of any pair, ms, {rounds} rounds"), &SHAPES))
}

fn convert(testbed: &mut Testbed, samples: &mut Samples, resilience: &str) -> Result<()> {
    let vms = testbed.lab.vms().filter(|vm| vm.spec().network == "stars");
    let plan = ProbePlan::new().all_pairs(vms, PACE.interval);
    for shape in ["mesh", "stars"] {
        let command = format!("network update stars --shape {shape} --wait verified");
        let report = testbed.probe_during(&plan, |lab| lab.ctl(&command).map(drop))?;
        samples.add(format!("conversion to this shape, {resilience}"), shape, gap_ms(&report));
    }
    Ok(())
}

/// Kills the root of the stars, which is also a host of the mesh.
fn kill_root(testbed: &mut Testbed, samples: &mut Samples) -> Result<()> {
    let lab = &testbed.lab;
    wait_until_verified(lab)?;
    lab.wait_until_steered("stars")?;
    let root: HostName = lab.network("stars")?.root.context("the stars have no root")?.parse()?;
    let plan = ProbePlan::new().all_pairs(lab.vms().filter(|vm| vm.host() != root), PACE.interval);
    let report = testbed.probe_during(&plan, |lab| lab.kill_host(root))?;
    for shape in SHAPES {
        let report = report.clone().only(|flow| flow.from.starts_with(shape));
        samples.add("a third host dies (the stars' root)", shape, gap_ms(&report));
    }
    Ok(testbed.lab.revive_host(root)?)
}

pub(super) fn gap_ms(report: &ProbeReport) -> f64 {
    report.longest_gap().as_secs_f64() * 1e3
}
