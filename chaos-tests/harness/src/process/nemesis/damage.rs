//! Flips a bit in a controller's data. If the controller reads that data, it must refuse to start, and is
//! replaced after all other faults are healed.

use asterism_lab::Result;

use super::{
    super::world::World, Injected, Installed, Nemesis, blackout::has_disks, revert::others_are_faulted,
    target,
};
use crate::sim::Rng;

pub(super) const DAMAGE: Nemesis = Nemesis {
    name: "damage",
    about: "a bit flips in the log or a snapshot of a follower that is down",
    weight: 2,
    lasts_ms: (100, 1_000),
    available: can_replace,
    inject,
};

/// Each lost controller needs a spare.
pub(super) fn can_replace(world: &World) -> Result<(), String> {
    if world.options.nodes < 3 {
        return Err("with fewer than three controllers none can be replaced".into());
    }
    has_disks(world)
}

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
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
