//! A controller's disk is full, slow or failing, loses power, or damages data. A controller that cannot
//! persist its data must exit and log why.

use std::time::Duration;

use asterism_lab::Result;

use super::{
    super::{
        disk::{Behavior, Disk},
        world::World,
    },
    Injected, Installed, Nemesis,
    revert::others_are_faulted,
    target,
};
use crate::sim::Rng;

pub(super) const FULL: Nemesis = Nemesis {
    name: "disk-full",
    about: "a controller's disk is full, and freed later",
    weight: 4,
    lasts_ms: (500, 8_000),
    available: has_disks,
    inject: fill,
};

pub(super) const SLOW: Nemesis = Nemesis {
    name: "disk-slow",
    about: "each sync of a controller's disk takes up to two seconds",
    weight: 4,
    lasts_ms: (500, 8_000),
    available: has_disks,
    inject: slow,
};

pub(super) const BROKEN: Nemesis = Nemesis {
    name: "disk-error",
    about: "a controller's disk fails to sync",
    weight: 3,
    lasts_ms: (500, 5_000),
    available: has_disks,
    inject: fail,
};

fn fill(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    trouble(world, rng, "has a full disk", Behavior { is_full: true, ..Behavior::default() })
}

fn slow(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let sync_takes = rng.millis(50, 2_000);
    let what = format!("takes {} ms for each sync", sync_takes.as_millis());
    trouble(world, rng, &what, Behavior { sync_takes, ..Behavior::default() })
}

fn fail(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    trouble(world, rng, "fails to sync its disk", Behavior { fails_to_sync: true, ..Behavior::default() })
}

fn trouble(world: &mut World, rng: &mut Rng, what: &str, behavior: Behavior) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("{} {what}", world.title(node));
    world.disk(node)?.set(behavior);
    let may_end = behavior.sync_takes == Duration::ZERO;
    if may_end {
        world.damaged.insert(node);
    }
    let heal = move |world: &mut World| {
        world.disk(node)?.set(Behavior::default());
        world.start(node)
    };
    Ok(Installed::of_controller(node, what, heal))
}

/// Power loss: a controller is killed, and its unsynced writes are cut off at a random point.
pub(super) const POWER: Nemesis = Nemesis {
    name: "power",
    about: "a controller loses power and its unsynced writes",
    weight: 6,
    lasts_ms: (100, 5_000),
    available: has_disks,
    inject: cut_one,
};

pub(super) const BLACKOUT: Nemesis = Nemesis {
    name: "blackout",
    about: "all controllers lose their power at once",
    weight: 3,
    lasts_ms: (100, 3_000),
    available: has_disks,
    inject: cut_all,
};

/// Checks that controllers can use FUSE disks.
fn has_disks(_: &World) -> Result<(), String> {
    Disk::available()
}

fn cut_one(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("{} lost its power", world.title(node));
    cut(world, node, rng)?;
    Ok(Installed::of_controller(node, what, move |world| world.start(node)))
}

fn cut_all(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let nodes = target!(world.pick_all());
    // No controller may notice another's failure first.
    for node in &nodes {
        world.lab.controller_mut(*node)?.pause()?;
    }
    for node in &nodes {
        cut(world, *node, rng)?;
    }
    let what = format!("{} controllers lost their power at once", nodes.len());
    Ok(Installed::of_controllers(nodes.clone(), what, |world| {
        nodes.into_iter().try_for_each(|node| world.start(node))
    }))
}

fn cut(world: &mut World, node: u8, rng: &mut Rng) -> Result<()> {
    world.lab.controller_mut(node)?.kill()?;
    world.disk(node)?.lose_power(rng);
    Ok(())
}

/// Flips a bit in a controller's data. If the controller reads that data, it must refuse to start, and is
/// replaced after all other faults are healed.
pub(super) const DAMAGE: Nemesis = Nemesis {
    name: "damage",
    about: "a bit flips in the log or a snapshot of a follower that is down",
    weight: 2,
    lasts_ms: (100, 1_000),
    available: can_replace,
    inject: damage,
};

/// Each lost controller needs a spare.
fn can_replace(world: &World) -> Result<(), String> {
    if world.options.nodes < 3 {
        return Err("with fewer than three controllers none can be replaced".into());
    }
    has_disks(world)
}

fn damage(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    if world.spares.len() <= world.lost.len() || !world.lost.is_empty() {
        return Ok(Injected::Skipped("no spare controller is left".into()));
    }
    if others_are_faulted(world) {
        return Ok(Injected::Skipped("another controller has a fault".into()));
    }
    let node = target!(world.pick_follower(rng));
    world.lab.controller_mut(node)?.kill()?;
    let is_data =
        |path: &str| path.ends_with(".log") || path.ends_with(".sst") || path.starts_with("/snapshots/");
    let disk = world.disk(node)?;
    let what = match disk.damage(rng, is_data) {
        Some(path) => format!("a bit of c{node}'s {path} flipped"),
        None => format!("c{node} killed, with nothing to damage"),
    };
    world.damaged.insert(node);
    world.lost.insert(node);
    Ok(Installed::of_controller(node, what, move |world| world.start(node)))
}
