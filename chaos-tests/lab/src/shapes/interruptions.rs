//! Measures how long a host's failure and a conversion interrupt traffic.

use std::time::Duration;

use anyhow::{Context, Result};
use asterism_lab::{
    HostName, Lab,
    probe::{ProbePlan, ProbeReport},
};

use super::{HOSTS, SHAPES, TIMEOUT, build_lab, create_both, samples::Samples, wait_until_verified};

pub(super) const PROBE_INTERVAL: Duration = Duration::from_millis(10);
/// Loss-free time after which a network counts as recovered.
const CALM: Duration = Duration::from_millis(500);

pub(crate) fn measure(rounds: u16) -> Result<String> {
    let mut lab = build_lab(HOSTS)?;
    create_both(&mut lab)?;
    SHAPES.iter().try_for_each(|network| lab.pin_neighbours(network))?;
    let mut samples = Samples::default();
    for resilience in ["single", "dual"] {
        lab.ctl(&format!("network update stars --resilience {resilience} --wait verified"))?;
        for _ in 0..rounds {
            convert(&mut lab, &mut samples, resilience)?;
        }
    }
    for _ in 0..rounds {
        kill_root(&mut lab, &mut samples)?;
    }
    Ok(samples.ranges(&format!("longest gap of any pair, ms, {rounds} rounds"), &SHAPES))
}

fn convert(lab: &mut Lab, samples: &mut Samples, resilience: &str) -> Result<()> {
    let vms = lab.vms().filter(|vm| vm.spec().network == "stars");
    let plan = ProbePlan::new().all_pairs(vms, PROBE_INTERVAL);
    for shape in ["mesh", "stars"] {
        let command = format!("network update stars --shape {shape} --wait verified");
        let report = probe_during(lab, &plan, |lab| lab.ctl(&command).map(drop))?;
        samples.add(format!("conversion to this shape, {resilience}"), shape, gap_ms(&report));
    }
    Ok(())
}

/// Kills the root of the stars, which is also a host of the mesh.
fn kill_root(lab: &mut Lab, samples: &mut Samples) -> Result<()> {
    wait_until_verified(lab)?;
    lab.wait_until_steered("stars")?;
    let root: HostName = lab.network("stars")?.root.context("the stars have no root")?.parse()?;
    let plan = ProbePlan::new().all_pairs(lab.vms().filter(|vm| vm.host() != root), PROBE_INTERVAL);
    let report = probe_during(lab, &plan, |lab| lab.kill_host(root))?;
    for shape in SHAPES {
        let report = report.clone().only(|flow| flow.from.starts_with(shape));
        samples.add("a third host dies (the stars' root)", shape, gap_ms(&report));
    }
    Ok(lab.revive_host(root)?)
}

pub(super) fn probe_during(
    lab: &mut Lab,
    plan: &ProbePlan,
    event: impl FnOnce(&mut Lab) -> asterism_lab::Result<()>,
) -> Result<ProbeReport> {
    let probe = lab.probe(plan)?;
    probe.wait_until_calm(probe.mark(), CALM, TIMEOUT, |_| true)?;
    let start = probe.mark();
    event(lab)?;
    probe.wait_until_calm(probe.mark(), CALM, TIMEOUT, |_| true)?;
    Ok(probe.report(start))
}

pub(super) fn gap_ms(report: &ProbeReport) -> f64 {
    report.longest_gap().as_secs_f64() * 1e3
}
