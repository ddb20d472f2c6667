//! Routine XCP-ng administration: backups, bonds, maintenance, high availability and toolstack restarts. Also
//! a pool database that loses its last minutes.

use asterism_lab::{HostName, HostState, Result};

use super::{super::world::World, Injected, Installed, Nemesis, pool, target};
use crate::{process::Effect, sim::Rng};

pub(super) const RESTORE: Nemesis = Nemesis {
    name: "vm-restore",
    about: "a VM on a private network is exported, deleted, and restored",
    weight: 4,
    lasts_ms: (500, 10_000),
    available: pool::has_xapi,
    inject: back_up,
};

pub(super) const BOND: Nemesis = Nemesis {
    name: "nic-bond",
    about: "a host's tunnel NIC is bonded, and the bond undone",
    weight: 3,
    lasts_ms: (500, 8_000),
    available: |world| match super::gateway_pool(&world.options) {
        Some(pool) if world.lab.is_behind_xapi(pool) => Err("the gateway has the second NIC".into()),
        Some(_) | None => pool::has_xapi(world),
    },
    inject: bond,
};

pub(super) const DISABLE: Nemesis = Nemesis {
    name: "host-disable",
    about: "a host of a pool is disabled, and enabled again",
    weight: 4,
    lasts_ms: (500, 8_000),
    available: pool::has_xapi,
    inject: disable,
};

pub(super) const HA: Nemesis = Nemesis {
    name: "pool-ha",
    about: "a pool has high availability, so that XAPI removes no network from a host",
    weight: 3,
    lasts_ms: (1_000, 10_000),
    available: pool::has_xapi,
    inject: protect,
};

pub(super) const RESTART: Nemesis = Nemesis {
    name: "xapi-restart",
    about: "a host's toolstack restarts",
    weight: 4,
    lasts_ms: (0, 0),
    available: pool::has_xapi,
    inject: restart,
};

pub(super) const FORGETS: Nemesis = Nemesis {
    name: "xapi-forgets",
    about: "a pool's database has lost its last minutes",
    weight: 3,
    lasts_ms: (0, 0),
    available: pool::has_xapi,
    inject: forget,
};

/// The network of bonds.
const BONDS: &str = "bond 0+2";

/// Its network may be deleted meanwhile.
fn back_up(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let pool = pool::pick(world, rng);
    let xapi = world.lab.xapi(pool)?.simulator().clone();
    let database = xapi.database();
    let is_ours =
        |network: &String| database.get("network", network, "other_config").get("asterism-network").is_some();
    let networks: Vec<String> = database.refs("network").into_iter().filter(is_ours).collect();
    if networks.is_empty() {
        return Ok(Injected::Skipped(format!("p{pool} has no private network")));
    }
    let network = &networks[rng.index(networks.len())];
    let label = database.text("network", network, "name_label").to_owned();
    let name = format!("guest-{}", rng.below(u64::MAX));
    let vm = xapi.create_vm(&name, &[]);
    xapi.create_vif(&vm, network, None);
    let exported = xapi.export_vm(&name);
    xapi.destroy_vm(&name);
    if !xapi.database().has("network", network) {
        return Ok(Injected::Skipped(format!("{label} of p{pool} has just been deleted")));
    }
    let heal = move |world: &mut World| {
        // The import fails where XAPI has just destroyed the network that it found, and the operator tries
        // again.
        let import = || xapi.import_vm(&exported, Default::default());
        match import().or_else(|_| import()) {
            Ok(vm) => world.guests.push((pool, vm)),
            Err(failure) => {
                world.record.judge("interfaces", Err(format!("{name} can't be restored: {failure}")));
            }
        }
        Ok(())
    };
    Ok(Installed::without_target(format!("a VM on {label} of p{pool} will be restored"), heal))
}

fn bond(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(pick_host(world, rng));
    let xapi = world.lab.xapi(host.pool)?.simulator().clone();
    let name = host.host_name();
    if let Err(failure) = xapi.bond(&name, ["eth0", "eth2"], BONDS) {
        return Ok(Injected::Skipped(format!("the NICs of {host} can't be bonded: {failure}")));
    }
    Ok(Installed::of_host(host, format!("the NICs of {host} are bonded"), move |world| {
        // XAPI refuses while the pool has high availability.
        xapi.set_high_availability(false);
        if let Err(failure) = xapi.unbond(&name) {
            world.record.judge("interfaces", Err(format!("the bond of {host} stays: {failure}")));
        }
        Ok(())
    }))
}

fn disable(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(pick_host(world, rng));
    let xapi = world.lab.xapi(host.pool)?.simulator().clone();
    let name = host.host_name();
    xapi.set_enabled(&name, false);
    Ok(Installed::of_host(host, format!("{host} is disabled"), move |_| {
        xapi.set_enabled(&name, true);
        Ok(())
    })
    .with_effect(world, Effect::Disabled(host)))
}

fn protect(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let pool = pool::pick(world, rng);
    let xapi = world.lab.xapi(pool)?.simulator().clone();
    xapi.set_high_availability(true);
    Ok(Installed::without_target(format!("p{pool} has high availability"), move |_| {
        xapi.set_high_availability(false);
        Ok(())
    }))
}

fn restart(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let hosts = running(world, pool::pick(world, rng));
    let host = target!(rng.pick(&hosts).ok_or_else(|| "no host of the pool runs".to_owned()));
    world.lab.xapi(host.pool)?.simulator().restart_toolstack(&host.host_name());
    world.record.passed(Effect::XapiDown(host.pool), world.record.now_ms());
    Ok(Injected::passed(format!("the toolstack of {host} restarted")))
}

/// VMs restored since then are lost with the records. That is not the controllers' fault.
fn forget(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let pool = pool::pick(world, rng);
    let all = world.lab.hosts().filter(|host| host.name().pool == pool).count();
    if running(world, pool).len() < all {
        return Ok(Injected::Skipped(format!("a host of p{pool} is dead or hangs")));
    }
    let xapi = world.lab.xapi(pool)?.simulator().clone();
    xapi.restart_master_with_backup();
    world.record.passed(Effect::XapiDown(pool), world.record.now_ms());
    let database = xapi.database();
    world.guests.retain(|(of, vm)| *of != pool || database.has("VM", vm));
    Ok(Injected::passed(format!("the database of p{pool} has lost its last minutes")))
}

/// A host of a XAPI pool without an active fault.
fn pick_host(world: &World, rng: &mut Rng) -> Result<HostName, String> {
    let mut free = world.free_hosts();
    free.retain(|host| world.lab.is_behind_xapi(host.pool));
    rng.pick(&free).ok_or_else(|| "all hosts of XAPI pools already have a fault".to_owned())
}

/// The powered-on hosts of a pool, including those with other faults.
fn running(world: &World, pool: u8) -> Vec<HostName> {
    let of_pool = world.lab.hosts().filter(|host| host.name().pool == pool);
    of_pool.filter(|host| host.state() == HostState::Running).map(|host| host.name()).collect()
}
