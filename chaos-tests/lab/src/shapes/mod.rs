//! Benchmarks that compare a mesh with stars. The shapes alternate on the same hosts, so that a change in the
//! machine's speed affects both.

pub(crate) mod cost;
pub(crate) mod interruptions;
mod samples;
pub(crate) mod traffic;

use std::time::Duration;

use anyhow::Result;
use asterism_lab::{BridgeRef, Cidr, Host, HostName, Lab, MTU_DEFAULT, VmSpec, wait};

/// Also the names of the networks.
const SHAPES: [&str; 2] = ["stars", "mesh"];
/// In dual stars, each pool then has two leaves.
pub(crate) const HOSTS: u8 = 8;
const TIMEOUT: Duration = Duration::from_secs(90);

/// Two pools, each with half of the hosts.
fn build_lab(hosts: u8) -> Result<Lab> {
    let lab = Lab::builder().pools(2).hosts(hosts / 2).controllers(1).build()?;
    lab.bootstrap_cluster()?;
    Ok(lab)
}

/// Creates a network over both pools.
fn create(lab: &Lab, name: &str, shape: &str) -> Result<()> {
    let [one, other] = [1, 2].map(|pool| lab.attachment(pool));
    lab.ctl(&format!("network create {name} --pool {one} --pool {other} --shape {shape} --wait committed"))?;
    Ok(())
}

/// Creates a network of each shape, with a VM on each host.
fn create_both(lab: &mut Lab) -> Result<()> {
    for shape in SHAPES {
        create(lab, shape, shape)?;
        let bridge = BridgeRef::OfNetwork(lab.network(shape)?.id);
        hosts(lab).into_iter().try_for_each(|host| lab.add_vm(vm(shape, bridge.clone(), host)))?;
    }
    wait_until_verified(lab)?;
    Ok(lab.wait_until_steered("stars")?)
}

fn hosts(lab: &Lab) -> Vec<HostName> {
    lab.hosts().map(Host::name).collect()
}

fn vm(network: &str, bridge: BridgeRef, host: HostName) -> VmSpec {
    let cidr = Cidr::new([172, 16, host.pool, host.host].into(), 16);
    VmSpec { name: vm_name(network, host), host, network: network.into(), bridge, cidr, mtu: MTU_DEFAULT }
}

fn vm_name(network: &str, host: HostName) -> String {
    format!("{network}-{}", host.flat())
}

/// Waits until `asterctl verify` finds nothing.
fn wait_until_verified(lab: &Lab) -> Result<()> {
    let verify = || lab.ctl("verify").map(drop).map_err(|error| error.chain());
    Ok(wait::until_every("all networks work", TIMEOUT, Duration::from_millis(300), verify)?)
}
