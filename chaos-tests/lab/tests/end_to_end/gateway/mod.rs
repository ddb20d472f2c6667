//! A gateway joins a network to the laboratory's VLAN. The machine there asks, and the VMs only answer. With
//! pinned neighbours, one that a switch expects at the wrong port stays unreachable.

mod alarms;
mod binding;
mod closing;
mod failures;
mod firewall;
mod migrations;
mod operation;
mod probes;
mod shared;

use asterism_lab::{
    Cidr, HostName, Lab, OFFICE, Result,
    probe::{Probe, ProbePlan},
};

use super::stage::{self, CALM, PATIENCE};

const BLUE: &str = "blue";
/// The host of the other pool.
const FAR: HostName = HostName::new(2, 1);

/// Three hosts with the VLAN and one in another pool, each with a VM of an isolated network.
fn isolated(xapi_pools: u8, options: &str) -> Result<Lab> {
    let mut lab = Lab::builder().xapi_pools(xapi_pools).hosts(3).controllers(1).build()?;
    lab.add_host(FAR.pool)?;
    lab.add_vlan(1, BLUE, Cidr::new([192, 168, 7, 254].into(), 24))?;
    lab.bootstrap_cluster()?;
    lab.ctl(&format!(
        "network create blue --pool {} --pool p2 {options} --wait verified",
        lab.attachment(1)
    ))?;
    let hosts = lab.host_names();
    stage::add_vms(&mut lab, BLUE, &hosts)?;
    Ok(lab)
}

fn joined(xapi_pools: u8) -> Result<Lab> {
    let lab = isolated(xapi_pools, "")?;
    lab.ctl(&format!("network update blue --gateway {} --yes --wait verified", lab.gateway(1)))?;
    Ok(lab)
}

fn vm_on(host: HostName) -> String {
    format!("{BLUE}-{}", host.flat())
}

/// Probes from the VLAN to each VM.
fn plan(lab: &Lab) -> ProbePlan {
    let plan = ProbePlan::new().batched().with_control();
    lab.host_names().into_iter().fold(plan, |plan, host| plan.pair(OFFICE, &vm_on(host), stage::interval()))
}

/// Waits until the standby could take over, and all VMs answer. Returns the root, the standby and the leaf.
fn settle(lab: &Lab, probe: &Probe) -> Result<[HostName; 3]> {
    stage::wait_for_output(lab, "verify", 0, "")?;
    stage::wait_for_output(lab, "network show blue", 0, " standby")?;
    stage::Before::look(lab)?;
    probe.wait_until_calm(probe.mark(), CALM / 2, PATIENCE, |_| true)?;
    let (root, leaf) = (lab.star_centers(BLUE)?["p1"], lab.leaves(BLUE)?[0]);
    let standby = lab.host_names().into_iter().find(|host| ![root, leaf].contains(host));
    Ok([root, standby.expect("the pool has three hosts"), leaf])
}
