//! Renews a running controller's certificate, or truncates it. The controller must not load a truncated one.

use std::fs;

use asterism_lab::{Lab, LabError, Result};

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const CERTIFICATE: Nemesis = Nemesis {
    name: "certificate",
    about: "a controller's certificate is renewed, or truncated for a while",
    weight: 2,
    lasts_ms: (1_000, 12_000),
    available: always,
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let title = world.title(node);
    if rng.chance(50) {
        renew(&world.lab, node)?;
        return Ok(Injected::passed(format!("{title} is given another certificate")));
    }
    let file = world.lab.controller_mut(node)?.certificate().to_owned();
    let failed = |source| LabError::io(format!("cutting {}", file.display()), source);
    let whole = fs::read(&file).map_err(failed)?;
    fs::write(&file, &whole[..whole.len() / 2]).map_err(failed)?;
    let heal = move |world: &mut World| renew(&world.lab, node);
    Ok(Installed::of_controller(node, format!("{title}'s certificate is truncated"), heal))
}

fn renew(lab: &Lab, node: u8) -> Result<()> {
    let mut one = lab.controllers().filter(|controller| controller.node() == node);
    one.try_for_each(|controller| controller.renew_certificate(lab.authority()))
}
