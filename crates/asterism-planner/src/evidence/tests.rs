//! Tests the table of tunnels.

use std::time::Duration;

use asterism_model::{HostId, NetworkId};
use asterism_testkit::World;

use super::*;
use crate::base::timing;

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
    let mut rows = evidence.pictures[&LEAF].ports_of(NETWORK).flat_map(|(_, port)| port.interfaces.values());
    assert!(rows.all(|row| row.bfd_state == BfdState::Unreported), "the picture is as the host sent it");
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

/// The table after reports on the tunnels to hosts 1, 2 and so on.
fn next(table: &TunnelTable, states: &[BfdState]) -> TunnelTable {
    let report =
        |(peer, state): (u32, &BfdState)| TunnelEvidence::reported(NETWORK, HostId(peer), *state, Tick(0));
    let arrival = Arrival { is_new_session: false, suspects: Assumptions::new(), now: Tick(9) };
    table.next((1..).zip(states).map(report).collect(), [].into_iter(), &arrival)
}

#[test]
fn nothing_is_assumed_once_the_switch_reports_any_state() {
    let before = next(&TunnelTable::default(), &[BfdState::Up; 2]);
    let second = |first| next(&before, &[first, BfdState::Unreported]).all()[1].state;
    assert_eq!(second(BfdState::Unreported), BfdState::Up);
    assert_eq!(second(BfdState::Down), BfdState::Unreported);
}

/// The state of a path after a picture with that BFD state.
fn way(state: BfdState, before: Option<Option<Path>>) -> Path {
    let before = before.map(|path| path.into_iter().map(|path| (CENTER, path)).collect());
    next(&TunnelTable::default(), &[state]).paths(before.as_ref(), Tick(9))[&CENTER]
}

#[test]
fn a_path_keeps_the_time_of_its_last_state_change() {
    let since = Tick(3);
    let known = |path| Some(Some(path));
    assert_eq!(way(BfdState::Up, known(Path::Up { since })), Path::Up { since });
    assert_eq!(way(BfdState::Up, known(Path::Down { since })), Path::Up { since: Tick(9) });
    assert_eq!(way(BfdState::Down, known(Path::Up { since })), Path::Down { since: Tick(9) });
    assert_eq!(way(BfdState::Down, known(Path::Down { since })), Path::Down { since });
    // Never up since it was made.
    assert_eq!(way(BfdState::Down, Some(None)), Path::Pending { since: Tick(9) });
    assert_eq!(way(BfdState::Down, known(Path::Pending { since })), Path::Pending { since });
    // The database server restarted, and the switch did not reconnect in time.
    assert_eq!(way(BfdState::Unreported, known(Path::Up { since })), Path::Pending { since: Tick(9) });
    assert_eq!(way(BfdState::Unreported, known(Path::Pending { since })), Path::Pending { since });
    // The switch was restarted.
    assert_eq!(way(BfdState::Unknown, known(Path::Up { since })), Path::Down { since: Tick(9) });
}

#[test]
fn a_path_that_is_down_in_a_new_leaders_first_picture_was_up_before() {
    assert_eq!(way(BfdState::Down, None), Path::Down { since: Tick(9) });
    assert_eq!(way(BfdState::Unknown, None), Path::Pending { since: Tick(9) });
}
