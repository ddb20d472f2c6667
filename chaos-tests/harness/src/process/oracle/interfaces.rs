//! No VM of a XAPI pool has lost an interface, and each host has the networks that all VMs are in.

use asterism_lab::{Lab, Result};

use super::super::{setup, world::World};

pub(super) fn judge(world: &World) -> Result<Result<(), String>> {
    let found = guests_keep_interfaces(world)?.and_then(|()| vms_keep_interfaces(&world.lab));
    Ok(found.and_then(|()| networks_are_complete(&world.lab)))
}

/// VMs that were restored, also those whose network was deleted.
fn guests_keep_interfaces(world: &World) -> Result<Result<(), String>> {
    for (pool, vm) in &world.guests {
        let database = world.lab.xapi(*pool)?.simulator().database();
        let name = database.text("VM", vm, "name_label");
        let vifs = database.texts("VM", vm, "VIFs");
        let is_there = |vif: &String| database.has("network", database.text("VIF", vif, "network"));
        if vifs.len() != 1 || !vifs.iter().all(is_there) {
            return Ok(Err(format!("{name} of p{pool} has lost its interface: {vifs:?}")));
        }
    }
    Ok(Ok(()))
}

/// The laboratory's VMs.
fn vms_keep_interfaces(lab: &Lab) -> Result<(), String> {
    for vm in lab.vms() {
        let Ok(xapi) = lab.xapi(vm.host().pool) else { continue };
        let database = xapi.simulator().database();
        let record = database.find_by_name("VM", vm.name()).unwrap_or_default();
        let network = |vif: String| {
            let network = database.text("VIF", &vif, "network");
            database.text("network", network, "name_label").to_owned()
        };
        let has: Vec<String> = database.texts("VM", &record, "VIFs").into_iter().map(network).collect();
        if has != [vm.spec().network.clone()] {
            return Err(format!("{} should have an interface on {}: {has:?}", vm.name(), vm.spec().network));
        }
    }
    Ok(())
}

fn networks_are_complete(lab: &Lab) -> Result<(), String> {
    let pools: std::collections::BTreeSet<u8> = lab.hosts().map(|host| host.name().pool).collect();
    for pool in pools {
        let Ok(xapi) = lab.xapi(pool) else { continue };
        let database = xapi.simulator().database();
        for label in setup::NETWORKS {
            let network = database.find_by_name("network", label);
            let network = network.ok_or_else(|| format!("p{pool} has no network {label}"))?;
            let pifs = database.texts("network", &network, "PIFs");
            let is_plugged = |pif: &&String| database.is_true("PIF", pif, "currently_attached");
            let (plugged, hosts) = (pifs.iter().filter(is_plugged).count(), database.refs("host").len());
            if plugged != hosts {
                return Err(format!("{plugged} of {hosts} hosts of p{pool} have network {label}"));
            }
        }
    }
    Ok(())
}
