//! A leader's own delay is no evidence about hosts, and repairs come before new networks.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::{HostId, NetworkId};
use asterism_planner::{Event, timing, verify::Severity};
use asterism_testkit::{Delivery, World, world::Message};

use super::{found, world};

const SECOND: Duration = Duration::from_secs(1);

fn root(world: &World) -> HostId {
    world.state().topologies()[&NetworkId(1)].root().unwrap()
}

fn set_alive(world: &mut World, host: HostId, is_alive: bool) {
    world.hosts.get_mut(&host).unwrap().is_alive = is_alive;
    world.changed(host);
}

fn pass(world: &mut World, seconds: u32) {
    for _ in 0..seconds * 10 {
        world.deliver_all();
        world.pass(SECOND / 10);
    }
}

#[test]
fn a_host_is_given_up_only_when_the_leader_has_read_all_that_came_in_its_time() {
    let mut world = world();
    let old = root(&world);
    for event in [Event::Batch { lag: SECOND * 3 }, Event::Wake] {
        world.handle(0, event);
    }
    set_alive(&mut world, old, false);
    pass(&mut world, 3);
    assert_eq!(root(&world), old);
    pass(&mut world, 1);
    assert_ne!(root(&world), old, "a leader that always lags must still replace it");
}

#[test]
fn a_host_that_waits_to_be_read_keeps_its_role_until_the_attempt_fails() {
    let mut world = world();
    let host = root(&world);
    set_alive(&mut world, host, false);
    world.deliver_all();
    world.handle(0, Event::Queued { host });
    pass(&mut world, 60);
    assert_eq!(root(&world), host);
    world.lose_session(0, host);
    pass(&mut world, 1);
    assert_ne!(root(&world), host);
}

#[test]
fn the_first_host_that_returns_does_not_get_the_roles_of_the_others() {
    let mut world = world();
    let (before, hosts) = (world.state().topologies().clone(), Vec::from_iter(world.hosts.keys().copied()));
    hosts.iter().for_each(|host| set_alive(&mut world, *host, false));
    pass(&mut world, 60);
    // Without their tunnels, so that none reports on another.
    for host in hosts.into_iter().rev() {
        world.hosts.get_mut(&host).unwrap().empty();
        set_alive(&mut world, host, true);
        pass(&mut world, 1);
    }
    world.settle();
    assert_eq!(*world.state().topologies(), before);
}

/// Delivers everything but the orders for hosts, and returns whom those are for.
fn hold_orders(world: &mut World) -> BTreeSet<HostId> {
    let ordered =
        |message: &Message| if let Message::Order { host, .. } = message { Some(*host) } else { None };
    let is_order =
        |world: &World, it| matches!(it, Delivery::Message(at) if ordered(&world.messages[at]).is_some());
    while let Some(next) = world.deliverable().into_iter().find(|it| !is_order(world, *it)) {
        world.deliver(next);
    }
    world.messages.iter().filter_map(ordered).collect()
}

#[test]
fn few_hosts_get_a_new_network_at_a_time_and_a_repair_does_not_wait_for_them() {
    let pool = |host| if host <= 40 { "large" } else { "small" };
    let hosts =
        String::from_iter((1..=43).map(|host| format!("host {}/h{host} 10.0.0.{host}\n", pool(host))));
    let mut world = World::of(&format!("pool large\npool small\n{hosts}network old small"));
    world.elect();
    world.settle();
    world.operate("network new large");
    world.operate("network newer small");
    assert_eq!(hold_orders(&mut world), (1..=32).map(HostId).collect());

    let dead = root(&world);
    set_alive(&mut world, dead, false);
    hold_orders(&mut world);
    world.pass(SECOND * 6 / 10);
    let repaired = (41..=43).map(HostId).filter(|host| *host != dead);
    assert_eq!(hold_orders(&mut world), (1..=32).map(HostId).chain(repaired).collect());

    world.pass(SECOND / 2);
    assert_eq!(hold_orders(&mut world).len(), 34 + 4, "hosts that do not answer give way to a few more");
    set_alive(&mut world, dead, true);
    world.settle();
    assert!(found(&world, None).problems.iter().all(|it| it.severity == Severity::Note));
}

/// A new dual network whose second pool, with h49 to h51, is the last in the queue.
fn long_rollout() -> World {
    let pool = |host| if host <= 48 { "large" } else { "small" };
    let hosts =
        String::from_iter((1..=51).map(|host| format!("host {}/h{host} 10.0.0.{host}\n", pool(host))));
    let mut world = World::of(&format!("pool large\npool small\n{hosts}"));
    world.elect();
    world.settle();
    world.operate("network new large small resilience=dual");
    world
}

#[test]
fn a_bond_starts_on_its_first_uplink_however_long_its_host_has_waited_for_the_network() {
    let (mut world, center, leaf) = (long_rollout(), HostId(49), HostId(51));
    world.set_link_cut(leaf, center, true);
    for _ in 0..4 {
        assert!(hold_orders(&mut world).last() < Some(&center), "a standby waits for its turn too");
        world.pass(SECOND);
    }
    pass(&mut world, 1);
    assert_eq!(world.active_uplink(NetworkId(1), leaf), None);
    world.set_link_cut(leaf, center, false);
    world.follow_bonds();
    assert_eq!(world.active_uplink(NetworkId(1), leaf), Some(center));
    world.settle();
    world.check_healed();
}

#[test]
fn a_network_that_hosts_get_in_turns_is_flushed_only_after_the_last_turn() {
    let (mut world, leaf, mut writes) = (long_rollout(), HostId(3), Vec::new());
    for _ in 0..400 {
        hold_orders(&mut world);
        // One slow write after the other.
        if let Some(next @ Delivery::Message(at)) = world.deliverable().first().copied() {
            let is_for_leaf = matches!(world.messages[at], Message::Order { host, .. } if host == leaf);
            writes.extend(is_for_leaf.then_some(world.now));
            world.deliver(next);
        }
        world.pass(SECOND / 40);
    }
    let [_bridge, _tunnels, first_flush, _after_last_change, _repetition] = writes[..] else {
        panic!("expected one series of flushes: {writes:?}")
    };
    let last_turn = world.leader().reconciler.lanes().last().unwrap().admitted_at.unwrap();
    assert!(first_flush + timing::RELEARNING >= last_turn + timing::BFD_START, "{writes:?}, {last_turn:?}");
    world.settle();
    world.check_healed();
}
