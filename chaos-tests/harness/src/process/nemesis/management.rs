//! Faults of the management network: between controllers, and between them and hosts.

use std::collections::BTreeSet;

use asterism_lab::{Loss, Result, Underlay, controller_address};

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::{process::Effect, sim::Rng};

// Partitions between controllers: full, one-way, or two halves that share one bridging controller. Hosts and
// operators still reach all controllers.

pub(super) const PARTITION: Nemesis = Nemesis {
    name: "partition",
    about: "a controller is partitioned from the others",
    weight: 7,
    lasts_ms: (300, 12_000),
    available: always,
    inject: part,
};

pub(super) const ONE_WAY: Nemesis = Nemesis {
    name: "one-way",
    about: "a controller is partitioned from the others in one direction",
    weight: 5,
    lasts_ms: (300, 12_000),
    available: always,
    inject: partition_one_way,
};

pub(super) const BRIDGE: Nemesis = Nemesis {
    name: "bridge",
    about: "the controllers are split in two, and one controller reaches both halves",
    weight: 4,
    lasts_ms: (300, 12_000),
    available: always,
    inject: partition_with_bridge,
};

fn part(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("{} is partitioned from the others", world.title(node));
    let losses = from(world, node).into_iter().chain(to(world, node)).collect();
    lose(world, [node].into(), what, losses)
}

fn partition_one_way(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let title = world.title(node);
    if rng.chance(50) {
        let losses = from(world, node);
        return lose(world, [node].into(), format!("{title} cannot send to the others"), losses);
    }
    let losses = to(world, node);
    lose(world, [node].into(), format!("{title} cannot receive from the others"), losses)
}

fn partition_with_bridge(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let bridge = target!(world.pick_controller(rng));
    let others: Vec<u8> = world.free_controllers().into_iter().filter(|node| *node != bridge).collect();
    let (near, far) = others.split_at(others.len() / 2);
    if near.is_empty() {
        return Ok(Injected::Skipped("fewer than three controllers are available".into()));
    }
    let pairs = near.iter().flat_map(|near| far.iter().map(move |far| (*near, *far)));
    let losses = pairs.flat_map(|(near, far)| [way(near, far), way(far, near)]).collect();
    let names = |nodes: &[u8]| nodes.iter().map(|node| format!("c{node}")).collect::<Vec<_>>().join(" and ");
    let what =
        format!("{} bridges a partition between {} and {}", world.title(bridge), names(near), names(far));
    // Either half may form a majority with the bridging controller.
    lose(world, far.iter().copied().collect(), what, losses)
}

fn lose(world: &mut World, controllers: BTreeSet<u8>, what: String, losses: Vec<Loss>) -> Result<Injected> {
    for loss in &losses {
        world.lab.lose(loss.clone())?;
    }
    let heal = move |world: &mut World| world.lab.end_losses(|loss| losses.contains(loss));
    Ok(Installed::of_controllers(controllers, what, heal))
}

fn from(world: &World, node: u8) -> Vec<Loss> {
    others(world, node).map(|other| way(node, other)).collect()
}

fn to(world: &World, node: u8) -> Vec<Loss> {
    others(world, node).map(|other| way(other, node)).collect()
}

fn others(world: &World, node: u8) -> impl Iterator<Item = u8> + '_ {
    world.client_pool.nodes().iter().copied().filter(move |other| *other != node)
}

fn way(from: u8, to: u8) -> Loss {
    Loss::Between { node: format!("c{from}"), underlay: Underlay::Management, to: controller_address(to) }
}

/// Drops a random share of a controller's frames.
pub(super) const LOSSY: Nemesis = Nemesis {
    name: "lossy",
    about: "up to half of what a controller sends is lost",
    weight: 4,
    lasts_ms: (500, 10_000),
    available: always,
    inject: lose_some,
};

fn lose_some(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let percent = u8::try_from(rng.between(2, 50)).unwrap_or(50);
    let what = format!("{percent} % of what {} sends is lost", world.title(node));
    let loss = Loss::Some { node: format!("c{node}"), underlay: Underlay::Management, percent };
    lose(world, [node].into(), what, vec![loss])
}

/// Limits a controller's incoming bandwidth, with a long queue.
pub(super) const SLOW: Nemesis = Nemesis {
    name: "slow",
    about: "a controller's link is slow, and delays up to half a second",
    weight: 4,
    lasts_ms: (500, 10_000),
    available: always,
    inject: throttle,
};

fn throttle(world: &mut World, rng: &mut Rng) -> Result<Injected> {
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

// Cuts controllers off from hosts, which keep forwarding.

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
