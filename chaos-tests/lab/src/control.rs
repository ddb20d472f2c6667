//! The control pair: two VMs on hosts of their own, joined by a plain tunnel that no controller knows.
//!
//! No fault and no change reaches these hosts. If the pair loses probes, the machine is too busy, and losses
//! of other pairs at that time say nothing about Asterism.

use std::path::Path;

use crate::{
    address::{HostName, POOLS_MAX},
    error::Result,
    fabric::Fabric,
    host::{BridgeRef, Host, OvsdbListen},
    parallel,
    probe::Endpoint,
    vm::{Vm, VmSpec},
};

/// Above the numbers of pools, controllers and the operator in the address plan.
const POOL: u8 = POOLS_MAX + 3;
const BRIDGE: &str = "control";

#[derive(Debug)]
pub(crate) struct ControlPair {
    /// Their daemons end with them.
    _hosts: Vec<Host>,
    vms: Vec<Vm>,
}

impl ControlPair {
    pub(crate) fn build(fabric: &Fabric, dir: &Path) -> Result<Self> {
        let names = [HostName::new(POOL, 1), HostName::new(POOL, 2)];
        let build = |&name: &HostName| {
            let mut host =
                Host::build(name, fabric, &dir.join(format!("control{}", name.host)), OvsdbListen::Tcp)?;
            host.introduce(names).map(|()| host)
        };
        let hosts = parallel::map(&names, build).into_iter().collect::<Result<Vec<_>>>()?;
        let vms = parallel::map(&[(0, 1), (1, 0)], |&(own, peer)| connect(&hosts[own], &hosts[peer]));
        Ok(Self { _hosts: hosts, vms: vms.into_iter().collect::<Result<_>>()? })
    }

    pub(crate) fn endpoints(&self) -> [Endpoint; 2] {
        [&self.vms[0], &self.vms[1]].map(Endpoint::from)
    }
}

/// Adds the host's end of the tunnel, and its VM.
fn connect(host: &Host, peer: &Host) -> Result<Vm> {
    host.vsctl().add_bridge(BRIDGE)?;
    host.vsctl().add_tunnel(BRIDGE, "tunnel", "vxlan", peer, 1)?;
    let number = host.name().host;
    let spec = VmSpec::new(BRIDGE, BridgeRef::Named(BRIDGE.into()), host.name());
    let spec = VmSpec { name: format!("control-vm{number}"), ..spec };
    let vm = Vm::build(spec, u16::MAX - u16::from(number))?;
    vm.plug(host).map(|()| vm)
}
