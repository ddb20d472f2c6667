//! Pauses a controller with SIGSTOP. It may resume without knowing that it was deposed.

use asterism_lab::Result;

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const PAUSE: Nemesis = Nemesis {
    name: "pause",
    about: "a controller is paused (SIGSTOP) and resumed",
    weight: 8,
    lasts_ms: (50, 8_000),
    available: always,
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("{} is paused", world.title(node));
    world.lab.controller_mut(node)?.pause()?;
    Ok(Installed::of_controller(node, what, move |world| world.lab.controller_mut(node)?.resume()))
}
