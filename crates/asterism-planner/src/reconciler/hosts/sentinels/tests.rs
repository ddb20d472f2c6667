//! All networks follow a sentinel that fails, and none follows one that Asterism changes itself.

use std::time::Duration;

use asterism_model::{HostId, NetworkId};
use asterism_testkit::{World, world::Message};

const CENTER: HostId = HostId(1);
const STANDBY: HostId = HostId(2);
const LEAF: HostId = HostId(3);

/// Six networks with the same centers. The fifth takes another route, and only sentinels notice failures.
fn world() -> World {
    let mut world = World::of(
        "pool p
         host p/center 10.0.0.1 datapath=netdev
         host p/standby 10.0.0.2 datapath=netdev
         host p/leaf 10.0.0.3 datapath=netdev",
    );
    world.elect();
    world.settle();
    for id in 1..=6 {
        let encapsulation = if id == 5 { "gre" } else { "vxlan" };
        world.operate(&format!("network n{id} p resilience=dual encap={encapsulation}"));
        world.operate(&format!("adopt n{id}:vni={id}:p1=h1+h2:center=p1"));
    }
    world.settle();
    world.noticing_ms = 100;
    assert_eq!(uplinks(&world), [CENTER; 6]);
    world
}

/// The leaf's uplink in each network.
fn uplinks(world: &World) -> Vec<HostId> {
    world.state().networks().keys().filter_map(|network| world.active_uplink(*network, LEAF)).collect()
}

/// The networks in which the leaf's tunnel to the center is fast.
fn sentinels(world: &World) -> Vec<u32> {
    let is_fast = |id: &u32| {
        let tunnel = world.hosts[&LEAF].tunnel(NetworkId(*id), CENTER);
        tunnel.is_some_and(|(_, it)| it.bfd.get("min_rx") == Some("100"))
    };
    (1..=6).filter(is_fast).collect()
}

fn run(world: &mut World, milliseconds: u32) {
    for _ in 0..milliseconds / 10 {
        world.deliver_all();
        world.follow_bonds();
        world.pass(Duration::from_millis(10));
    }
}

#[test]
fn all_bonds_leave_a_dead_center_before_any_election() {
    for is_slow in [false, true] {
        let mut world = world();
        world.hosts.get_mut(&LEAF).unwrap().is_slow = is_slow;
        let revision = world.state().revision();
        world.set_alive(CENTER, false);
        run(&mut world, 50);
        assert_eq!(uplinks(&world), [STANDBY; 6], "{}", world.describe());
        assert_eq!(world.state().revision(), revision);
        run(&mut world, 1000);
        assert!(world.state().topologies().values().all(|it| it.root() == Some(STANDBY)));
    }
}

/// Hosts notice a dead center one after the other. The first causes a flush, which the center never answers.
#[test]
fn a_sentinel_counts_although_its_other_end_has_not_answered_a_flush() {
    let mut world = world();
    // Any tunnel that returns causes a flush of all hosts.
    for is_cut in [true, false] {
        world.set_link_cut(LEAF, STANDBY, is_cut);
        run(&mut world, 10);
    }
    world.pass(crate::base::timing::RELEARNING);
    let lost = world.messages.extract_if(.., |it| matches!(it, Message::Order { host: CENTER, .. }));
    assert_eq!(lost.count(), 1);
    run(&mut world, 10);
    world.set_link_cut(LEAF, CENTER, true);
    run(&mut world, 50);
    assert_eq!(uplinks(&world), [STANDBY; 6], "{}", world.describe());
}

#[test]
fn a_new_leader_follows_a_sentinel_that_failed_before_its_election() {
    let mut world = world();
    world.leaders.clear();
    world.set_alive(CENTER, false);
    run(&mut world, 50);
    assert_eq!(uplinks(&world), [STANDBY, CENTER, CENTER, CENTER, STANDBY, CENTER]);
    world.elect();
    run(&mut world, 50);
    assert_eq!(uplinks(&world), [STANDBY; 6], "{}", world.describe());
}

#[test]
fn bonds_return_after_a_cut_that_only_the_sentinels_noticed() {
    let mut world = world();
    world.set_link_cut(LEAF, CENTER, true);
    run(&mut world, 500);
    assert_eq!(uplinks(&world), [STANDBY; 6]);
    world.set_link_cut(LEAF, CENTER, false);
    run(&mut world, 4000);
    assert_eq!(uplinks(&world), [CENTER; 6], "{}", world.describe());
    world.settle();
    world.check_healed();
}

#[test]
fn the_next_network_takes_over_from_a_deleted_sentinel_and_no_bond_changes() {
    let mut world = world();
    assert_eq!(sentinels(&world), [1, 5]);
    world.hosts.get_mut(&LEAF).unwrap().is_stalled = true;
    world.operate("delete n1");
    run(&mut world, 500);
    world.hosts.get_mut(&LEAF).unwrap().is_stalled = false;
    run(&mut world, 50);
    assert_eq!((sentinels(&world), uplinks(&world)), (vec![2, 5], vec![CENTER; 5]), "{}", world.describe());
}

#[test]
fn a_sentinel_whose_other_end_is_missing_stands_for_nothing() {
    let mut world = world();
    let (name, _) =
        world.hosts[&CENTER].tunnel(NetworkId(1), LEAF).map(|(port, it)| (port.name.clone(), it)).unwrap();
    world.hosts.get_mut(&CENTER).unwrap().edit(|rows| {
        rows.bridges.values_mut().for_each(|bridge| bridge.ports.retain(|_, port| port.name != name));
    });
    world.changed(CENTER);
    run(&mut world, 50);
    assert_eq!(uplinks(&world)[1..], [CENTER; 5], "{}", world.describe());
}

#[test]
fn a_switch_that_cannot_be_told_its_member_gets_no_change_in_vain() {
    let mut world = world();
    world.hosts.get_mut(&LEAF).unwrap().edit(|rows| rows.ovs_version = Some("2.13.8".into()));
    let writes = world.hosts[&LEAF].writes;
    world.set_link_cut(LEAF, CENTER, true);
    run(&mut world, 100);
    assert_eq!((world.hosts[&LEAF].writes, uplinks(&world)[1]), (writes, CENTER));
}
