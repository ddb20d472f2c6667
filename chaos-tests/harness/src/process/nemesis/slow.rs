//! Limits a controller's incoming bandwidth, with a long queue.

use asterism_lab::{Result, Underlay};

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const SLOW: Nemesis = Nemesis {
    name: "slow",
    about: "a controller's link is slow, and delays up to half a second",
    weight: 4,
    lasts_ms: (500, 10_000),
    available: always,
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let rate = u32::try_from(rng.between(64, 1_000)).unwrap_or(64);
    let what = format!("{} is limited to {rate} kbit/s", world.title(node));
    let name = format!("c{node}");
    // Kernel support for the queue can only be detected by trying.
    if let Err(error) = world.lab.fabric().throttle(&name, Underlay::Management, Some(rate)) {
        return Ok(Injected::Skipped(error.chain()));
    }
    let heal = move |world: &mut World| world.lab.fabric().throttle(&name, Underlay::Management, None);
    Ok(Installed::of_controller(node, what, heal))
}
