//! The timeouts and the election timer, with a clock that the tests advance.

use std::{cmp::Reverse, sync::Arc};

use super::{election::Due, *};
use crate::types::Vote;

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Node 2, which follows node 1.
struct Node {
    now: Arc<Mutex<Duration>>,
    timeouts: Timeouts,
    timer: ElectionTimer<u64>,
    seen: Seen<u64>,
}

impl Node {
    fn new(timing: Timing, round_trips_ms: &[u64]) -> Self {
        let now = Arc::<Mutex<Duration>>::default();
        let clock = now.clone();
        let timeouts = Timeouts::new(timing, Arc::new(move || *clock.lock().unwrap()));
        timeouts.set_members(&[(NodeId(1), true), (NodeId(4), false)].into());
        timeouts.record_round_trip(NodeId(4), ms(900));
        round_trips_ms.iter().for_each(|took| timeouts.record_round_trip(NodeId(1), ms(*took)));
        let contact = Contact { term: 1, vote: Vote::new_committed(1, 1), last: Some(0) };
        let rank = Some((None, Reverse(NodeId(2))));
        let seen = Seen { contact, age: ms(0), leads: false, rank, timeout: ms(300) };
        Self { now, timeouts, timer: ElectionTimer::new(), seen }
    }

    fn pass(&self, time: Duration) {
        *self.now.lock().unwrap() += time;
    }

    /// The time of the first step that fulfils the condition.
    fn until(&mut self, is_reached: fn(&Due) -> bool) -> Duration {
        loop {
            let (now, due) = (self.timeouts.now(), self.timer.step(&self.seen, &self.timeouts));
            self.pass(due.pause);
            if is_reached(&due) {
                return now;
            }
            assert!(now < ms(60_000), "never reached");
        }
    }

    fn admits(&self, node: u64) -> bool {
        self.timer.admits(self.seen.contact, (None, Reverse(NodeId(node))))
    }
}

#[test]
fn the_lease_follows_the_usual_round_trip_of_voters_unless_it_is_configured() {
    let far = [900, 300, 820, 300, 300];
    assert_eq!(Node::new(Timing::default(), &[]).until(|due| due.stands), ms(750));
    assert_eq!(Node::new(Timing::default(), &far).until(|due| due.stands), ms(1650));
    assert_eq!(Node::new(Timing::default(), &[2900]).timeouts.lease(), MAX_LEASE);
    assert_eq!(Node::new(Timing { is_adaptive: false, ..Timing::default() }, &far).timeouts.lease(), ms(450));
}

#[test]
fn a_nodes_own_stall_is_no_silence_of_the_leader() {
    let mut node = Node::new(Timing::default(), &[]);
    node.until(|_| true);
    node.pass(ms(5000));
    assert_eq!(node.until(|due| due.stands), ms(5750));
}

#[test]
fn late_heartbeats_renew_the_lease_and_lengthen_it_for_a_while() {
    let mut node = Node::new(Timing::default(), &[]);
    for (heartbeat, lease) in [(1, 450), (2, 1350)] {
        node.until(|due| due.ends_lease);
        assert!(node.admits(3));
        node.seen.contact.last = Some(heartbeat);
        assert!(!node.admits(3));
        node.until(|_| true);
        assert_eq!(node.timeouts.lease(), ms(lease));
    }
    node.pass(DELAY_MEMORY);
    assert_eq!(node.timeouts.lease(), ms(450));
}

#[test]
fn only_the_first_round_is_reserved_for_the_better_candidate() {
    let mut node = Node::new(Timing::default(), &[300]);
    node.until(|due| due.stands);
    assert!(node.admits(1) && !node.admits(3));
    node.until(|due| due.stands);
    assert!(node.admits(3));
}

#[test]
fn a_leader_without_a_majority_pauses_for_longer_than_an_election() {
    let mut node = Node::new(Timing::default(), &[]);
    node.seen.leads = true;
    let quiet = node.until(|due| due.is_quiet);
    assert!(quiet > node.timeouts.failover() && node.timer.is_lease_over(node.seen.contact));
    assert!(node.until(|due| !due.is_quiet) - quiet > node.timeouts.failover());
}
