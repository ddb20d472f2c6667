//! A controller's disk is full, slow or failing. A controller that cannot persist its data must exit and log
//! why.

use std::time::Duration;

use asterism_lab::Result;

use super::{
    super::{disk::Behavior, world::World},
    Injected, Installed, Nemesis,
    blackout::has_disks,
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
