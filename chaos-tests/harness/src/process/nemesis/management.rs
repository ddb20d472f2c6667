//! Cuts controllers off from hosts, which keep forwarding.

use asterism_lab::{Loss, Result, Underlay};

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::{process::Effect, sim::Rng};

pub(super) const CUT: Nemesis = Nemesis {
    name: "management",
    about: "controllers don't reach a host, which forwards as before",
    weight: 5,
    lasts_ms: (500, 12_000),
    available: always,
    inject: cut,
};

pub(super) const HOLD_BACK: Nemesis = Nemesis {
    name: "late-writes",
    about: "the leader's writes to hosts are delayed, possibly until it is deposed",
    weight: 4,
    lasts_ms: (300, 6_000),
    available: always,
    inject: hold_back,
};

fn cut(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(world.pick_host(rng));
    let silence = Loss::To { node: host.flat(), underlay: Underlay::Management };
    world.lab.lose(silence.clone())?;
    let heal = move |world: &mut World| world.lab.end_losses(|loss| *loss == silence);
    Ok(Installed::of_host(host, format!("controllers don't reach {host}"), heal)
        .with_effect(world, Effect::Unmanaged(host)))
}

fn hold_back(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("writes of {} to hosts are delayed", world.title(node));
    world.lab.hold_back_writes(node)?;
    Ok(Installed::of_controller(node, what, move |world| world.lab.release_writes(node)))
}
