//! Drops a random share of a controller's frames.

use asterism_lab::{Loss, Result, Underlay};

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const LOSSY: Nemesis = Nemesis {
    name: "lossy",
    about: "up to half of what a controller sends is lost",
    weight: 4,
    lasts_ms: (500, 10_000),
    available: always,
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let percent = u8::try_from(rng.between(2, 50)).unwrap_or(50);
    let what = format!("{percent} % of what {} sends is lost", world.title(node));
    let loss = Loss::Some { node: format!("c{node}"), underlay: Underlay::Management, percent };
    world.lab.lose(loss.clone())?;
    Ok(Installed::of_controller(node, what, move |world| world.lab.end_losses(|other| *other == loss)))
}
