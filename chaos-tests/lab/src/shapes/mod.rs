//! Benchmarks that compare a mesh with stars. The shapes alternate on the same hosts, so that a change in the
//! machine's speed affects both. [`sharing`] compares shared tunnels with own ones, with the same tools.

pub(crate) mod cost;
pub(crate) mod interruptions;
mod samples;
pub(crate) mod sharing;
pub(crate) mod traffic;

use std::time::Duration;

use anyhow::Result;
use asterism_lab::{
    HostName, Lab,
    driver::{Pace, Testbed},
    wait,
};

/// Also the names of the networks.
const SHAPES: [&str; 2] = ["stars", "mesh"];
/// In dual stars, each pool then has two leaves.
pub(crate) const HOSTS: u8 = 8;
const TIMEOUT: Duration = Duration::from_secs(90);
const PACE: Pace =
    Pace { interval: Duration::from_millis(10), calm: Duration::from_millis(500), timeout: TIMEOUT };

/// Two pools, each with half of the hosts.
fn start_testbed(hosts: u8) -> Result<Testbed> {
    Ok(Testbed::start(Lab::builder().pools(2).hosts(hosts / 2).controllers(1), PACE)?)
}

/// Creates a network over both pools.
fn create(lab: &Lab, name: &str, shape: &str) -> Result<()> {
    lab.create_network(name, &[1, 2], &["--shape", shape, "--wait", "committed"])?;
    Ok(())
}

/// Creates a network of each shape, with a VM on each host.
fn create_both(lab: &mut Lab) -> Result<()> {
    for shape in SHAPES {
        create(lab, shape, shape)?;
        lab.add_vms_of(shape, lab.host_names())?;
    }
    wait_until_verified(lab)?;
    Ok(lab.wait_until_steered("stars")?)
}

fn vm_name(network: &str, host: HostName) -> String {
    format!("{network}-{}", host.flat())
}

/// Waits until `asterctl verify` finds nothing.
fn wait_until_verified(lab: &Lab) -> Result<()> {
    let verify = || lab.ctl("verify").map(drop).map_err(|error| error.chain());
    Ok(wait::until_every("all networks work", TIMEOUT, Duration::from_millis(300), verify)?)
}
