//! `kill -9`: of one controller, or of all at once.

use std::collections::BTreeSet;

use asterism_lab::Result;

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const KILL: Nemesis = Nemesis {
    name: "kill",
    about: "kill -9 of a controller, started again later",
    weight: 8,
    lasts_ms: (100, 8_000),
    available: always,
    inject: kill,
};

pub(super) const KILL_ALL: Nemesis = Nemesis {
    name: "kill-all",
    about: "kill -9 of all controllers at once",
    weight: 2,
    lasts_ms: (100, 4_000),
    available: always,
    inject: kill_all,
};

fn kill(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("{} killed", world.title(node));
    world.lab.controller_mut(node)?.kill()?;
    Ok(Installed::of_controller(node, what, move |world| world.start(node)))
}

fn kill_all(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let nodes = target!(world.pick_all());
    for node in &nodes {
        world.lab.controller_mut(*node)?.kill()?;
    }
    let what = format!("{} controllers killed at once", nodes.len());
    let (controllers, hosts) = (nodes.clone(), BTreeSet::new());
    let heal = move |world: &mut World| nodes.into_iter().try_for_each(|node| world.start(node));
    Ok(Injected::Installed(Installed { what, controllers, hosts, heal: Box::new(heal) }))
}
