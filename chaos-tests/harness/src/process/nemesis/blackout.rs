//! Power loss: a controller is killed, and its unsynced writes are cut off at a random point.

use std::collections::BTreeSet;

use asterism_lab::Result;

use super::{
    super::{disk::Disk, world::World},
    Injected, Installed, Nemesis, target,
};
use crate::sim::Rng;

pub(super) const POWER: Nemesis = Nemesis {
    name: "power",
    about: "a controller loses power and its unsynced writes",
    weight: 6,
    lasts_ms: (100, 5_000),
    available: has_disks,
    inject: one,
};

pub(super) const BLACKOUT: Nemesis = Nemesis {
    name: "blackout",
    about: "all controllers lose their power at once",
    weight: 3,
    lasts_ms: (100, 3_000),
    available: has_disks,
    inject: all,
};

/// Checks that controllers can use FUSE disks.
pub(super) fn has_disks(_: &World) -> Result<(), String> {
    Disk::available()
}

fn one(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("{} lost its power", world.title(node));
    cut(world, node, rng)?;
    Ok(Installed::of_controller(node, what, move |world| world.start(node)))
}

fn all(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let nodes = target!(world.pick_all());
    // No controller may notice another's failure first.
    for node in &nodes {
        world.lab.controller_mut(*node)?.pause()?;
    }
    for node in &nodes {
        cut(world, *node, rng)?;
    }
    let what = format!("{} controllers lost their power at once", nodes.len());
    let (controllers, hosts) = (nodes.clone(), BTreeSet::new());
    let heal = move |world: &mut World| nodes.into_iter().try_for_each(|node| world.start(node));
    Ok(Injected::Installed(Installed { what, controllers, hosts, heal: Box::new(heal) }))
}

fn cut(world: &mut World, node: u8, rng: &mut Rng) -> Result<()> {
    world.lab.controller_mut(node)?.kill()?;
    world.disk(node)?.lose_power(rng);
    Ok(())
}
