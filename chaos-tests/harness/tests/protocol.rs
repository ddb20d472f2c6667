//! Tests the simulation itself and runs some fixed seeds.

use asterism_chaos::protocol::{Breakage, FaultKind, Options, plan_of, run};
use clap::ValueEnum as _;

#[test]
fn these_seeds_of_the_protocol_keep_every_promise() {
    assert_kept(1..=4);
}

/// The large seeds are regression cases: a replaced leader sends its successor's snapshot; a leader that lost
/// data gives leadership away; a leader loses an entry that only a learner has; a node loses its disk while
/// it joins again; a node does not know that its disk was reverted, since the peer that it asks does not; a
/// power cut loses the record that a node is refused; a copy reaches a peer before its original does.
#[test]
fn slow_more_seeds_of_the_protocol_keep_every_promise() {
    assert_kept((5..=16).chain([200_834, 200_511, 300_656, 301_069, 400_244, 502_229, 2_527]));
}

#[test]
fn distance_alone_causes_no_election_and_a_silent_leader_is_replaced() {
    let is_farthest = |kind: &FaultKind| matches!(kind, FaultKind::DistanceAlone(it) if it.round_trip_ms == 300 && it.sites > 2);
    let place = |seed| plan_of(seed, &Options::default()).iter().position(|fault| is_farthest(&fault.kind));
    let (seed, place) = (1..).find_map(|seed| Some((seed, place(seed)?))).expect("the search has no end");
    let report = run(seed, &Options { only: Some(vec![place]), ..Options::default() });
    assert_eq!((report.violation, report.crashes), (None, 1), "seed {seed}");
}

fn assert_kept(seeds: impl Iterator<Item = u64>) {
    let mut crashes = 0;
    for seed in seeds {
        let report = run(seed, &Options::default());
        assert_eq!(
            report.violation, None,
            "`asterism-chaos protocol --seed {seed}` shows it again, and shrinks it"
        );
        assert!(report.writes > 30 && report.reads > 30, "seed {seed} did nearly nothing: {report:?}");
        crashes += report.crashes;
    }
    assert!(crashes > 0);
}

#[test]
fn a_seed_of_the_protocol_gives_one_trace() {
    let digest = || run(5, &Options::default()).digest;
    assert_eq!(digest(), digest());
}

/// A hidden loss does harm in about one run of fifty, since a leader sends missing entries again. Seed 61 is
/// such a run, and saves the search.
#[test]
fn slow_every_deliberate_protocol_bug_is_detected() {
    for broken in Breakage::value_variants() {
        let options = Options { broken: Some(*broken), ..Options::default() };
        let caught = [61].into_iter().chain(1..=300).find_map(|seed| run(seed, &options).violation);
        assert!(caught.is_some(), "{broken} goes unnoticed in 300 seeds");
    }
}
