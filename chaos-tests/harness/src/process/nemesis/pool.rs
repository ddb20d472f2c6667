//! A pool's XAPI hangs, stops, or moves to another master.

use asterism_lab::{HostName, Result};

use super::{super::world::World, Injected, Installed, Nemesis, target};
use crate::{process::Effect, sim::Rng};

pub(super) const HANG: Nemesis = Nemesis {
    name: "xapi-hang",
    about: "a pool's XAPI takes calls and answers none",
    weight: 3,
    lasts_ms: (500, 10_000),
    available: has_xapi,
    inject: hang,
};

pub(super) const AWAY: Nemesis = Nemesis {
    name: "xapi-away",
    about: "a pool's toolstack is stopped, and started again",
    weight: 3,
    lasts_ms: (200, 8_000),
    available: has_xapi,
    inject: leave,
};

pub(super) const MASTER: Nemesis = Nemesis {
    name: "xapi-master",
    about: "another host becomes the pool's master",
    weight: 3,
    lasts_ms: (0, 0),
    available: has_xapi,
    inject: change_master,
};

pub(super) fn has_xapi(world: &World) -> Result<(), String> {
    if world.options.xapi_pools == 0 {
        Err("there is no XAPI pool; use --xapi-pools 1".into())
    } else {
        Ok(())
    }
}

fn hang(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let master = target!(master(world, rng)?);
    world.lab.xapi(master.pool)?.simulator().freeze_host(&master.host_name());
    Ok(Installed::of_host(master, format!("the XAPI of p{} hangs", master.pool), move |world| {
        world.lab.xapi(master.pool)?.simulator().thaw_host(&master.host_name());
        Ok(())
    })
    .with_effect(world, Effect::XapiDown(master.pool)))
}

fn leave(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let master = target!(master(world, rng)?);
    world.lab.xapi(master.pool)?.simulator().stop_toolstack(&master.host_name());
    Ok(Installed::of_host(master, format!("the XAPI of p{} is down", master.pool), move |world| {
        world.lab.xapi(master.pool)?.simulator().start_toolstack(&master.host_name());
        Ok(())
    })
    .with_effect(world, Effect::XapiDown(master.pool)))
}

fn change_master(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let pool = pick(world, rng);
    let free: Vec<HostName> = world.free_hosts().into_iter().filter(|host| host.pool == pool).collect();
    let Some(next) = rng.pick(&free) else {
        return Ok(Injected::Skipped(format!("no host in p{pool} can be master")));
    };
    world.lab.xapi(pool)?.simulator().hand_over_mastership(&next.host_name());
    world.record.passed(Effect::XapiDown(pool), world.record.now_ms());
    Ok(Injected::passed(format!("{next} is master of p{pool}")))
}

/// The master of a XAPI pool, unless it has an active fault.
fn master(world: &World, rng: &mut Rng) -> Result<Result<HostName, String>> {
    let pool = pick(world, rng);
    let database = world.lab.xapi(pool)?.simulator().database();
    let name = database.text("host", &database.master(), "name_label").to_owned();
    let master: HostName = format!("p{pool}/{name}").parse()?;
    let is_free = world.free_hosts().contains(&master);
    Ok(if is_free { Ok(master) } else { Err(format!("the master of p{pool} already has a fault")) })
}

pub(super) fn pick(world: &World, rng: &mut Rng) -> u8 {
    u8::try_from(rng.between(1, world.options.xapi_pools.into())).unwrap_or(1)
}
