//! Tests one lane: its orders, and its reaction to each answer.

use asterism_model::{ClusterId, HostDiff};
use asterism_testkit::FakeHost;

use super::*;
use crate::{base::timing::FlapDamping, layout::loop_guard::Layout};

fn access() -> HostAccess {
    HostAccess { endpoint: "tcp:10.0.0.1".parse().unwrap(), certificate: None, authority: None }
}

const US: Leadership = Leadership { cluster: ClusterId(1), epoch: 5 };
const NOW: Tick = Tick(1000);

fn fence(epoch: u64, revision: u64) -> Fence {
    Fence { cluster: US.cluster, epoch, revision }
}

/// A lane and its host, which stores a fence of the leader before.
fn connected() -> (Lane, FakeHost) {
    let mut host = FakeHost::new(HostId(1));
    host.claim(fence(4, 77));
    let mut lane = Lane::new(access(), Tick(0));
    observe(&mut lane, &host);
    (lane, host)
}

/// A lane that has claimed its host and has a picture.
fn ready() -> (Lane, FakeHost) {
    let (mut lane, mut host) = connected();
    let sent = lane.claim(US, 10, NOW);
    take_claim(&mut lane, sent, claim(&mut host, sent)).unwrap();
    observe(&mut lane, &host);
    assert_eq!(lane.phase, Phase::Ready { fence: fence(5, 10) });
    (lane, host)
}

/// [`ready`] with a transaction in progress.
fn in_flight() -> (Lane, FakeHost, Fence) {
    let (mut lane, host) = ready();
    let sent = lane.send(US, 10, Layouts::new(), Scope::All, NOW);
    (lane, host, sent)
}

fn claim(host: &mut FakeHost, fence: Fence) -> ClaimOutcome {
    host.claim(fence);
    let stored = host.rows.fence.clone();
    if stored == StoredFence::Present(fence) { ClaimOutcome::Claimed } else { ClaimOutcome::Refused(stored) }
}

fn observe(lane: &mut Lane, host: &FakeHost) -> bool {
    lane.observe(Arc::new(host.rows.clone().into()), US, NOW)
}

fn take_claim(lane: &mut Lane, sent: Fence, outcome: ClaimOutcome) -> Result<(), Superseded> {
    lane.take_claim(sent, outcome, &Settings::default(), NOW)
}

fn take_outcome(lane: &mut Lane, sent: Fence, outcome: Outcome) {
    lane.take_outcome(sent, outcome, US, &Settings::default(), NOW);
}

/// The peers that the host may have tunnels to; `None`: to anyone.
fn may_hold(lane: &Lane) -> Option<Vec<HostId>> {
    Some(lane.held_ports.layouts()?.1.flat_map(BTreeMap::values).flat_map(Layout::peers).collect())
}

#[test]
fn a_host_is_claimed_before_it_is_believed() {
    let (lane, _) = connected();
    assert_eq!(lane.phase, Phase::Unclaimed { not_before: NOW });
    assert_eq!(may_hold(&lane), None, "the leader before may still write");
    assert!(!lane.wants_confirmation(), "its fence keeps the leader before out");
    let (lane, _) = ready();
    assert_eq!(may_hold(&lane), Some(Vec::new()));
}

#[test]
fn an_answer_may_come_before_its_picture_and_after_it() {
    let (mut lane, mut host) = connected();
    let sent = lane.claim(US, 10, NOW);
    let outcome = claim(&mut host, sent);
    observe(&mut lane, &host);
    assert!(matches!(lane.phase, Phase::Claiming { .. }));
    take_claim(&mut lane, sent, outcome).unwrap();
    assert_eq!(lane.phase, Phase::Ready { fence: sent });
}

#[test]
fn no_two_writes_share_a_fence() {
    let (mut lane, _, sent) = in_flight();
    assert_eq!(sent, fence(5, 11));
    take_outcome(&mut lane, sent, Outcome::Unknown("lost".into()));
    assert_eq!(lane.claim(US, 10, NOW), fence(5, 12));
    // A later state has a higher revision anyway.
    assert_eq!(lane.claim(US, 40, NOW), fence(5, 40));
}

#[test]
fn an_unanswered_write_may_apply_until_the_host_is_claimed_again() {
    let (mut lane, mut host) = ready();
    let layout = [[HostId(2)]].into_iter().collect();
    let sent = lane.send(US, 10, [(NetworkId(1), layout)].into(), Scope::All, NOW);
    let expected = Some(vec![HostId(2)]);
    assert_eq!(may_hold(&lane), expected);
    take_outcome(&mut lane, sent, Outcome::Unknown("lost".into()));
    assert_eq!(may_hold(&lane), expected);
    lane.lose_session("reset".into(), NOW);
    observe(&mut lane, &host);
    assert_eq!(may_hold(&lane), expected, "the transaction may still arrive");
    let sent = lane.claim(US, 10, NOW);
    take_claim(&mut lane, sent, claim(&mut host, sent)).unwrap();
    observe(&mut lane, &host);
    assert_eq!(may_hold(&lane), Some(Vec::new()));
}

#[test]
fn an_older_picture_does_not_end_the_looking() {
    let (mut lane, mut host, sent) = in_flight();
    let before = host.rows.clone();
    assert_eq!(host.transact(sent, &HostDiff::empty(HostId(1), 10)), Outcome::Applied);
    take_outcome(&mut lane, sent, Outcome::Applied);
    lane.observe(Arc::new(before.into()), US, NOW);
    assert!(matches!(lane.phase, Phase::Looking { .. }));
    observe(&mut lane, &host);
    assert_eq!(lane.phase, Phase::Ready { fence: sent });
}

#[test]
fn a_refused_transaction_is_tried_again_after_a_pause_that_grows() {
    let (mut lane, _, sent) = in_flight();
    take_outcome(&mut lane, sent, Outcome::Rejected("constraint violation".into()));
    let first = Settings::default().shortest_pause;
    assert_eq!(lane.phase, Phase::BackingOff { fence: fence(5, 10), until: NOW + first });
    lane.resume(fence(5, 10));
    let sent = lane.send(US, 10, Layouts::new(), Scope::All, NOW);
    take_outcome(&mut lane, sent, Outcome::Rejected("constraint violation".into()));
    assert_eq!(lane.phase, Phase::BackingOff { fence: fence(5, 10), until: NOW + first * 2 });
}

#[test]
fn a_later_leaders_fence_is_never_written_upon() {
    // The host rejected our transaction, and a later leader claims the host before the answer arrives.
    let (mut lane, mut host, sent) = in_flight();
    host.claim(fence(6, 1));
    observe(&mut lane, &host);
    take_outcome(&mut lane, sent, Outcome::Rejected("constraint violation".into()));
    assert!(matches!(lane.phase, Phase::Unclaimed { .. }), "{:?}", lane.phase);
    let sent = lane.claim(US, 10, NOW);
    assert_eq!(take_claim(&mut lane, sent, claim(&mut host, sent)), Err(Superseded { epoch: 6 }));
}

#[test]
fn a_late_write_of_our_own_is_outbid() {
    let (mut lane, mut host) = ready();
    lane.unclaim(NOW);
    let sent = lane.claim(US, 10, NOW);
    host.claim(fence(5, 30));
    take_claim(&mut lane, sent, claim(&mut host, sent)).unwrap();
    assert!(matches!(lane.phase, Phase::Unclaimed { .. }));
    assert_eq!(lane.claim(US, 10, NOW), fence(5, 31));
}

#[test]
fn another_clusters_host_is_left_alone_until_its_fence_changes() {
    let mut host = FakeHost::new(HostId(1));
    host.claim(Fence { cluster: ClusterId(2), epoch: 1, revision: 1 });
    let mut lane = Lane::new(access(), Tick(0));
    observe(&mut lane, &host);
    let sent = lane.claim(US, 10, NOW);
    let outcome = ClaimOutcome::Refused(host.rows.fence.clone());
    take_claim(&mut lane, sent, outcome).unwrap();
    assert!(matches!(lane.phase, Phase::Blocked { .. }));
    host.edit(|rows| {
        rows.foreign_names.insert("vif1.0".into());
    });
    observe(&mut lane, &host);
    assert!(matches!(lane.phase, Phase::Blocked { .. }));
    host.edit(|rows| rows.fence = StoredFence::Absent);
    observe(&mut lane, &host);
    assert!(matches!(lane.phase, Phase::Unclaimed { .. }));
    assert!(lane.evidence.blocked.is_some(), "until it is claimed");
}

#[test]
fn an_emptied_host_may_hold_anything_and_waits_for_the_log() {
    let (mut lane, mut host) = ready();
    host.empty();
    lane.lose_session("reset".into(), NOW);
    observe(&mut lane, &host);
    assert_eq!(may_hold(&lane), None);
    assert!(lane.wants_confirmation());
    lane.confirm(NOW);
    assert!(!lane.wants_confirmation());
    // The host is emptied again, so the log's confirmation is outdated.
    lane.lose_session("reset".into(), NOW);
    lane.confirm(NOW);
    observe(&mut lane, &host);
    assert!(lane.wants_confirmation());
}

#[test]
fn a_loss_counts_once_however_many_roles_it_costs_and_a_death_not_at_all() {
    let (mut lane, _) = ready();
    let path = |lane: &mut Lane, path| lane.evidence.paths.insert(HostId(2), path);
    let dead = "all its tunnels are down".to_owned();
    path(&mut lane, Path::Down { since: Tick(2000) });
    lane.judged(Some(&dead), Tick(3000));
    lane.judged(Some(&dead), Tick(3100));
    lane.judged(None, Tick(3200));
    assert_eq!(lane.evidence.flaps, FlapDamping::default(), "it has not come back");
    path(&mut lane, Path::Up { since: Tick(3300) });
    lane.judged(None, Tick(3300));
    let mut once = FlapDamping::default();
    once.add(Tick(3000), Tick(3300));
    assert_eq!(lane.evidence.flaps, once);

    path(&mut lane, Path::Down { since: Tick(4000) });
    lane.cut_off(Tick(6000));
    lane.cut_off(Tick(6100));
    let mut twice = once;
    twice.add(Tick(4000), Tick(6000));
    assert_eq!(lane.evidence.flaps, twice);

    lane.judged(Some(&dead), Tick(7000));
    lane.lose_session("it was dead".into(), Tick(7100));
    path(&mut lane, Path::Up { since: Tick(9000) });
    lane.judged(None, Tick(9000));
    assert_eq!(lane.evidence.flaps, twice);
}
