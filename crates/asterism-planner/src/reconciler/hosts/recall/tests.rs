//! Tests with a host whose database server has restarted.

use std::time::Duration;

use asterism_model::{HostId, NetworkId};
use asterism_testkit::World;

use super::*;

/// A star around the first of three hosts, each of which has two uplinks at most.
fn world() -> World {
    let mut world = World::of(
        "pool p
        host p/a 10.0.0.1
        host p/b 10.0.0.2
        host p/c 10.0.0.3
        network n p resilience=dual",
    );
    world.elect();
    world.settle();
    world
}

const NETWORK: NetworkId = NetworkId(1);
const CENTER: HostId = HostId(1);
const STANDBY: HostId = HostId(2);
const LEAF: HostId = HostId(3);

fn is_up(world: &World, host: HostId, peer: HostId) -> bool {
    world.leader().reconciler.evidence().link(NETWORK, host, peer) == Some(BfdState::Up)
}

#[test]
fn tunnels_are_as_they_were_until_the_switch_had_time_to_report() {
    let mut world = world();
    world.restart_database(LEAF);
    world.deliver_all();
    let evidence = world.leader().reconciler.evidence();
    assert_eq!(evidence.link(NETWORK, LEAF, CENTER), Some(BfdState::Up));
    assert!(evidence.sends_by(NETWORK, LEAF, CENTER), "which uplink is in use is missing too");
    world.pass(timing::LAST_STATE - Duration::from_millis(1));
    world.deliver_all();
    assert!(is_up(&world, LEAF, CENTER) && is_up(&world, LEAF, STANDBY));
    world.pass(Duration::from_millis(1));
    world.deliver_all();
    assert!(!is_up(&world, LEAF, CENTER) && !is_up(&world, LEAF, STANDBY));
    world.reconnect_switch(LEAF);
    world.deliver_all();
    assert!(is_up(&world, LEAF, CENTER) && is_up(&world, LEAF, STANDBY));
}

/// Each restart has its own deadline, which ends with the session.
#[test]
fn a_second_restart_is_waited_for_as_long() {
    let mut world = world();
    for _ in 0..3 {
        world.restart_database(LEAF);
        world.deliver_all();
        world.pass(timing::LAST_STATE / 2);
        world.deliver_all();
    }
    assert!(is_up(&world, LEAF, CENTER));
}

/// Once a switch reports any state, tunnels without a state have no BFD session.
#[test]
fn what_the_switch_has_reported_is_not_put_right() {
    let world = world();
    let before = Arc::clone(world.leader().reconciler.evidence().pictures[&LEAF].shown());
    let with = |change: &dyn Fn(usize, &mut ObservedInterface)| {
        let mut picture = ObservedHost::clone(&before);
        let ports = picture.bridges.values_mut().flat_map(|bridge| bridge.ports.values_mut());
        let interfaces = ports.flat_map(|port| port.interfaces.values_mut());
        interfaces.enumerate().for_each(|(place, interface)| change(place, interface));
        picture
    };
    let complete = |picture: &ObservedHost| {
        Recall::default().complete(Arc::new(picture.clone()), Some(&before), Tick(0))
    };
    let one = with(&|place, interface| {
        interface.bfd_state = if place == 0 { BfdState::Down } else { BfdState::Unreported };
    });
    assert_eq!(*complete(&one), one);
    let silent = with(&|_, interface| interface.bfd_state = BfdState::Unreported);
    assert_eq!(*complete(&silent), *before);
}
