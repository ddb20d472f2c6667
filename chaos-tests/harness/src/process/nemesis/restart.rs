//! A graceful restart, as in an upgrade. The controller transfers leadership before it exits.

use std::os::unix::process::ExitStatusExt as _;

use asterism_lab::Result;

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const RESTART: Nemesis = Nemesis {
    name: "restart",
    about: "a controller is stopped gracefully, and started again",
    weight: 4,
    lasts_ms: (0, 2_000),
    available: always,
    inject,
};

/// A process that has just started has no handler yet and dies from this signal before it does any work.
const SIGTERM: i32 = 15;

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let title = world.title(node);
    let status = world.lab.controller_mut(node)?.stop()?;
    let what = format!("{title} stopped gracefully");
    if !status.success() && status.signal() != Some(SIGTERM) {
        world.record.judge("graceful shutdown", Err(format!("c{node} was stopped, and ended with {status}")));
    }
    Ok(Installed::of_controller(node, what, move |world| world.start(node)))
}
