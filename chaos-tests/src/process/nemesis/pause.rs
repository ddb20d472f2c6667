//! SIGSTOP and SIGCONT: a controller that goes on as if no time had passed, and may not know that it was
//! deposed.

use asterism_lab::Result;

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const PAUSE: Nemesis = Nemesis {
    name: "pause",
    about: "a controller stands still (SIGSTOP), and goes on later",
    weight: 8,
    lasts_ms: (50, 8_000),
    available: always,
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("{} stands still", world.title(node));
    world.lab.controller_mut(node)?.pause()?;
    Ok(Installed::of_controller(node, what, move |world| world.lab.controller_mut(node)?.resume()))
}
