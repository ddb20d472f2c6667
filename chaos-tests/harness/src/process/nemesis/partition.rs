//! Partitions between controllers: full, one-way, or two halves that share one bridging controller. Hosts and
//! operators still reach all controllers.

use std::collections::BTreeSet;

use asterism_lab::{Loss, Result, Underlay, controller_address};

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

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
    lose(world, node, what, losses)
}

fn partition_one_way(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let title = world.title(node);
    if rng.chance(50) {
        let losses = from(world, node);
        return lose(world, node, format!("{title} cannot send to the others"), losses);
    }
    let losses = to(world, node);
    lose(world, node, format!("{title} cannot receive from the others"), losses)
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
    lose_all(world, far.iter().copied().collect(), what, losses)
}

fn lose(world: &mut World, node: u8, what: String, losses: Vec<Loss>) -> Result<Injected> {
    lose_all(world, [node].into(), what, losses)
}

fn lose_all(
    world: &mut World,
    controllers: BTreeSet<u8>,
    what: String,
    losses: Vec<Loss>,
) -> Result<Injected> {
    for loss in &losses {
        world.lab.lose(loss.clone())?;
    }
    let heal = move |world: &mut World| world.lab.end_losses(|loss| losses.contains(loss));
    Ok(Injected::Installed(Installed { what, controllers, hosts: BTreeSet::new(), heal: Box::new(heal) }))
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
