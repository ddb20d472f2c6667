//! A machine on a VLAN reaches VMs through a gateway, also when its host fails.

use anyhow::Result;
use asterism_lab::{
    Cidr, OFFICE,
    driver::Testbed,
    probe::{FAILOVER, ProbePlan},
};

use super::{
    report::StepResult,
    testbed::{BLUE, TICK, announce},
};

/// Joins the network to a VLAN of the root's pool, and kills the root. The VMs only answer the machine.
pub(super) fn kill_gateway(testbed: &mut Testbed) -> Result<StepResult> {
    if testbed.lab.office().is_none() {
        let pool = testbed.lab.root(BLUE)?.pool;
        let gateway = testbed.lab.add_vlan(pool, BLUE, Cidr::new([172, 16, 254, 1].into(), 16))?;
        announce(&format!("   asterctl network update {BLUE} --gateway {gateway} --yes --wait verified"));
        testbed.lab.add_gateway(BLUE, &gateway)?;
    }
    let host = testbed.lab.root(BLUE)?;
    let lab = &testbed.lab;
    announce(lab.asterctl_ok(&["topology", BLUE])?.trim_end());
    let vms = lab.vms().filter(|vm| vm.spec().network == BLUE && vm.host() != host);
    testbed.probe_only(vms.fold(ProbePlan::new(), |plan, vm| plan.pair(OFFICE, vm.name(), TICK)))?;
    let before = testbed.before()?;
    testbed.lab.kill_host(host)?;
    testbed.wait_until_calm(&before)?;
    let probes = testbed.probes_since(&before);
    let lab = &mut testbed.lab;
    lab.revive_host(host)?;
    lab.replug_vms(host)?;
    let strays = lab.stray_frames()?;
    Ok(StepResult::new(&probes)
        .invariant(strays == 0, || format!("the site got {strays} BPDUs or frames of other VLANs"))
        .took("gap from the VLAN", probes.longest_gap(), Some(FAILOVER))
        .note(format!("{host} was killed")))
}
