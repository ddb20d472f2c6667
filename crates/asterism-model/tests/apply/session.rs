//! Tests the limits of sessions and events.

use asterism_model::{Command, Effect, Operation, Reply, RequestId, SessionId, Timestamp};
use asterism_testkit::model::{World, script};

#[test]
fn the_session_unused_for_longest_makes_room() {
    let mut world = full_of_sessions();
    // The first one is used, so that the second is the oldest.
    let request = |session, sequence| Some(RequestId { session: SessionId(session), sequence });
    let add = |name: &str| Operation::AddPool { name: name.parse().unwrap() };
    let mut ask =
        |request, operation| world.apply(&Command { caller: None, request, at: Timestamp(2000), operation });
    let applied = |reply| matches!(reply, Reply::Applied { .. });
    assert!(applied(ask(request(1, 1), add("p1"))));
    let opened = Reply::Applied { revision: 1, effect: Effect::Session(SessionId(1025)) };
    assert_eq!(ask(None, Operation::OpenSession), opened);
    assert!(!applied(ask(request(2, 1), add("p2"))), "the second session made room");
    assert!(applied(ask(request(1, 2), add("p2"))));
    assert!(applied(ask(request(3, 1), add("p3"))));
}

#[test]
fn a_session_that_made_room_for_the_one_it_opened_is_gone() {
    let mut world = full_of_sessions();
    let request = Some(RequestId { session: SessionId(1), sequence: 1 });
    let open = Command { caller: None, request, at: Timestamp(2000), operation: Operation::OpenSession };
    let opened = Reply::Applied { revision: 0, effect: Effect::Session(SessionId(1025)) };
    // `World` checks that there is not one session too many.
    assert_eq!(world.apply(&open), opened);
    assert!(matches!(world.apply(&open), Reply::Refused(_)));
}

#[test]
fn only_the_last_thousand_events_are_kept() {
    let mut world = World::of("init lab");
    for node in 0..1200 {
        world.execute(Operation::ClaimEpoch { node: asterism_model::NodeId(node) });
    }
    let events = world.state.events();
    assert_eq!((events.len(), events[0].sequence, events[999].sequence), (1000, 202, 1201));
}

fn full_of_sessions() -> World {
    let mut world = World::of("@1 init lab");
    for at in 2..=1025 {
        world.apply(&script::parse(&format!("@{at} session"), &world.state));
    }
    world
}
