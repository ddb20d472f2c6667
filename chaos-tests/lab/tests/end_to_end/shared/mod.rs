//! Networks that share their tunnels.

mod conversion;
mod isolation;
mod operation;

use asterism_lab::{HostName, Lab, Result};

use crate::end_to_end::stage;

/// Created in this order, they have the ids and tags 1 and 2.
const NETWORKS: [&str; 2] = ["blue", "red"];

/// Creates a verified network with shared tunnels over all pools, and returns its id.
fn create(lab: &Lab, network: &str, options: &str) -> Result<u32> {
    stage::create(lab, network, &format!("--tunnels shared {options}"))
}

/// Creates [`NETWORKS`], with a VM on each host.
fn create_both(lab: &mut Lab) -> Result<()> {
    for network in NETWORKS {
        create(lab, network, "")?;
        stage::add_vms(lab, network, &lab.host_names())?;
    }
    assert!(trunk_of(lab, "blue")?.is_some());
    assert_eq!(trunk_of(lab, "blue")?, trunk_of(lab, "red")?);
    Ok(())
}

/// The shared tunnels of a network. Asserts that all hosts agree, and have either these or own tunnels.
fn trunk_of(lab: &Lab, network: &str) -> Result<Option<u32>> {
    let id = lab.network(network)?.id;
    let trunk = lab.running_hosts().next().expect("a host runs").vsctl().trunk_of(id)?;
    for host in lab.running_hosts() {
        assert_eq!(host.vsctl().trunk_of(id)?, trunk, "{network} on {}", host.name());
        assert_eq!(host.rows()?.tunnels(id).is_empty(), trunk.is_some(), "{network} on {}", host.name());
    }
    Ok(trunk)
}

fn vm_on(network: &str, host: HostName) -> String {
    format!("{network}-{}", host.flat())
}
