//! One network of each run has a subnet. Its VMs keep the laboratory's fixed addresses for the probes, and
//! also ask for a lease before the first fault and after the last.

use std::collections::BTreeMap;

use asterism_lab::{Lab, Result, dhcp::Lease};

use super::{Options, TIMEOUT, setup::OTHER};

/// The lease of each VM, by its name.
pub(super) type Leases = BTreeMap<String, Lease>;

/// Gives the network a range that no fixed address is in. Deliberate bugs add flows to it, which the leader
/// would remove.
pub(super) fn prepare(lab: &Lab, options: &Options) -> Result<()> {
    if options.broken.is_none() {
        let subnet = "--subnet 172.16.0.0/16 --range 172.16.200.1-172.16.200.254";
        lab.ctl(&format!("network update {OTHER} {subnet} --yes --wait verified"))?;
    }
    Ok(())
}

pub(super) fn leases(lab: &Lab, options: &Options) -> Result<Leases> {
    let vms = lab.vms().filter(|vm| vm.spec().network == OTHER && options.broken.is_none());
    vms.map(|vm| Ok((vm.name().to_owned(), vm.ask_for_lease(TIMEOUT)?))).collect()
}

/// Checks that each VM that is left gets the address that it had.
pub(super) fn judge(lab: &Lab, before: &Leases) -> Result<(), String> {
    for (vm, had) in lab.vms().filter_map(|vm| Some((vm, before.get(vm.name())?.cidr))) {
        let has = vm.ask_for_lease(TIMEOUT).map_err(|error| error.to_string())?.cidr;
        if has != had {
            return Err(format!("{} had {had}, and now gets {has}", vm.name()));
        }
    }
    Ok(())
}
