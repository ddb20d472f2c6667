//! Starves a controller of CPU like a small container quota: it is paused for most of every 100 ms.

use asterism_lab::Result;

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const STARVE: Nemesis = Nemesis {
    name: "starve",
    about: "a controller runs for 10 to 50 ms of each 100",
    weight: 4,
    lasts_ms: (1_000, 12_000),
    available: always,
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let share = u32::try_from(rng.between(10, 50)).unwrap_or(10);
    let what = format!("{} runs for {share} % of the time", world.title(node));
    let cpu_quota = world.lab.controller_mut(node)?.cpu_quota(share)?;
    let heal = move |_: &mut World| {
        drop(cpu_quota);
        Ok(())
    };
    Ok(Installed::of_controller(node, what, heal))
}
