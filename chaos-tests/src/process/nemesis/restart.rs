//! An orderly restart, as of an upgrade: it hands leadership over before it ends.

use std::os::unix::process::ExitStatusExt as _;

use asterism_lab::Result;

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const RESTART: Nemesis = Nemesis {
    name: "restart",
    about: "a controller is stopped in good order, and started again",
    weight: 4,
    lasts_ms: (0, 2_000),
    available: always,
    inject,
};

/// By which a process ends that was started a moment ago and does not listen for it yet; it has done nothing
/// then.
const SIGTERM: i32 = 15;

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let title = world.title(node);
    let status = world.lab.controller_mut(node)?.stop()?;
    let what = format!("{title} stopped in good order");
    if !status.success() && status.signal() != Some(SIGTERM) {
        world
            .record
            .judge("ends in good order", Err(format!("c{node} was stopped, and ended with {status}")));
    }
    Ok(Installed::of_controller(node, what, move |world| world.start(node)))
}
