//! Converts the second network between stars and a mesh, while other faults are active.

use asterism_lab::Result;

use super::{
    super::{setup::OTHER, world::World},
    Injected, Installed, Nemesis, always,
};
use crate::{process::Effect, sim::Rng};

pub(super) const CONVERT: Nemesis = Nemesis {
    name: "convert",
    about: "a network in use becomes a mesh, or stars again",
    weight: 5,
    lasts_ms: (0, 0),
    available: always,
    inject,
};

fn inject(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let shape = ["mesh", "stars"][world.conversions % 2];
    world.conversions += 1;
    let what = format!("{OTHER} is converted to {shape}");
    let from_ms = world.record.now_ms();
    let answer =
        world.lab.ctl(&format!("network update {OTHER} --shape {shape} --wait committed --timeout 3s"));
    world.record.passed(Effect::Conversion, from_ms);
    Ok(match answer {
        Ok(_) => Injected::Installed(Installed::passed(what)),
        Err(error) => Injected::Indeterminate(Installed::passed(format!("{what}: {error}"))),
    })
}
