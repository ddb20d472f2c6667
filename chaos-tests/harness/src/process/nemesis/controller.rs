//! A controller's process is killed, paused, restarted or starved of CPU time.

use std::os::unix::process::ExitStatusExt as _;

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
    Ok(Installed::of_controllers(nodes.clone(), what, |world| {
        nodes.into_iter().try_for_each(|node| world.start(node))
    }))
}

/// Pauses a controller with SIGSTOP. It may resume without knowing that it was deposed.
pub(super) const PAUSE: Nemesis = Nemesis {
    name: "pause",
    about: "a controller is paused (SIGSTOP) and resumed",
    weight: 8,
    lasts_ms: (50, 8_000),
    available: always,
    inject: pause,
};

fn pause(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("{} is paused", world.title(node));
    world.lab.controller_mut(node)?.pause()?;
    Ok(Installed::of_controller(node, what, move |world| world.lab.controller_mut(node)?.resume()))
}

/// A graceful restart, as in an upgrade. The controller transfers leadership before it exits.
pub(super) const RESTART: Nemesis = Nemesis {
    name: "restart",
    about: "a controller is stopped gracefully, and started again",
    weight: 4,
    lasts_ms: (0, 2_000),
    available: always,
    inject: restart,
};

/// A process that has just started has no handler yet and dies from this signal before it does any work.
const SIGTERM: i32 = 15;

fn restart(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let title = world.title(node);
    let status = world.lab.controller_mut(node)?.stop()?;
    let what = format!("{title} stopped gracefully");
    if !status.success() && status.signal() != Some(SIGTERM) {
        world.record.judge("graceful shutdown", Err(format!("c{node} was stopped, and ended with {status}")));
    }
    Ok(Installed::of_controller(node, what, move |world| world.start(node)))
}

/// Starves a controller of CPU like a small container quota: it is paused for most of every 100 ms.
pub(super) const STARVE: Nemesis = Nemesis {
    name: "starve",
    about: "a controller runs for 10 to 50 ms of each 100",
    weight: 4,
    lasts_ms: (1_000, 12_000),
    available: always,
    inject: starve,
};

fn starve(world: &mut World, rng: &mut Rng) -> Result<Injected> {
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
