//! When a leader hands over, and what it has other controllers check.

use std::collections::BTreeSet;

use asterism_model::{HostId, NodeId, PoolId};
use asterism_planner::{
    Tick,
    reach::{Handover, SAMPLE, Sample, Survey, Target},
};
use asterism_testkit::model::state;

/// Pools of these sizes. Hosts are numbered from 1.
fn sample(sizes: &[u8], more: &str) -> Sample {
    let mut lines = Vec::new();
    for (size, pool) in sizes.iter().zip(1..) {
        lines.push(format!("pool p{pool}"));
        lines.extend((1..=*size).map(|host| format!("host p{pool}/h{host} 10.0.{pool}.{host}")));
    }
    Sample::of(&state(&(lines.join("\n") + more)))
}

fn hosts(ids: impl IntoIterator<Item = u32>) -> BTreeSet<Target> {
    ids.into_iter().map(|id| Target::Host(HostId(id))).collect()
}

#[test]
fn only_a_clear_difference_moves_leadership() {
    let sample = sample(&[10, 10, 1], "\nxapi-pool x");
    let with_xapi = |hosts| &hosts | &BTreeSet::from([Target::Xapi(PoolId(4))]);
    for (case, own, other, moves) in [
        ("cut off", hosts([]), hosts([1]), true),
        ("all are dead", hosts([]), hosts([]), false),
        ("one host", hosts([1]), hosts(1..=2), false),
        ("a few of many", hosts(1..=17), hosts(1..=20), false),
        ("a quarter", hosts(1..=16), hosts(1..=20), true),
        ("equal halves", hosts(1..=10), hosts(11..=20), false),
        ("halves with a dead host", hosts(1..=9), hosts(11..=20), false),
        ("a small pool", hosts(1..=20), hosts(1..=21), true),
        ("a XAPI", hosts(1..=21), with_xapi(hosts(1..=21)), true),
        ("a XAPI for hosts", hosts(1..=21), with_xapi(hosts(3..=21)), false),
    ] {
        assert_eq!(sample.successor(&own, &[(NodeId(2), other.clone())].into()).is_some(), moves, "{case}");
        assert!(!sample.is_clearly_more(&own, &other), "{case}: leadership would return");
    }
}

#[test]
fn the_best_voter_that_is_not_drained_takes_over() {
    let voters = (2..).map(NodeId).zip([hosts(1..=4), hosts(1..=3), hosts(1..=2)]).collect();
    assert_eq!(sample(&[4], "").successor(&hosts([]), &voters), Some(NodeId(2)));
    assert_eq!(sample(&[4], "\ndrain-node c2").successor(&hosts([]), &voters), Some(NodeId(3)));
}

#[test]
fn a_sample_is_bounded_and_shows_a_small_pool_and_half_of_a_large_one() {
    let sample = sample(&[250, 1], "");
    assert_eq!(sample.targets().count(), SAMPLE);
    assert!(sample.is_clearly_more(&hosts(1..=251), &hosts(1..=250)));
    assert!(sample.is_clearly_more(&hosts(1..=250), &hosts(1..=125)));
}

#[test]
fn comparisons_and_handovers_become_rare_unless_the_leader_is_cut_off() {
    let sample = sample(&[4], "");
    let seconds = |own: fn(u64) -> u32, hands_over: bool| {
        let mut handover = Handover::default();
        let compares = |second: &u64| {
            let (own, now) = (hosts(1..=own(*second)), Tick(second * 1000));
            let is_due = handover.is_due(&sample, &own, now);
            match (is_due, hands_over) {
                (true, true) => handover.record_handover(now),
                (true, false) => handover.record_comparison(own, now),
                (false, _) => {}
            }
            is_due
        };
        (0..65).filter(compares).collect::<Vec<_>>()
    };
    assert_eq!(seconds(|_| 3, false), [0; 0], "one dead host");
    assert_eq!(seconds(|_| 2, false), [0, 2, 6, 14, 30, 60]);
    assert_eq!(seconds(|second| u32::from(second < 55), false), [0, 2, 6, 14, 30, 55, 57, 61]);
    assert_eq!(seconds(|_| 2, true), [0, 20, 60]);
    assert_eq!(seconds(|_| 0, true), [0, 10, 20, 30, 40, 50, 60]);
}

fn round(survey: &mut Survey, connected: u32, second: u64, result: Result<(), &str>) -> BTreeSet<Target> {
    let now = Tick(second * 1000);
    let targets = survey.next_round(&Vec::from_iter(hosts(1..=connected)), now);
    survey.record(Some(targets.iter().map(|it| (*it, result.map_err(str::to_owned))).collect()), now);
    targets
}

#[test]
fn a_survey_gets_to_every_host_in_small_rounds() {
    let mut survey = Survey::default();
    for number in 0..101 {
        let first = number % 50 * 8 + 1;
        assert_eq!(round(&mut survey, 400, (number * 2).into(), Ok(())), hosts(first..first + 8));
    }
}

#[test]
fn a_failure_counts_from_its_repetition_until_anything_disproves_it() {
    let ends: [fn(&mut Survey); 3] = [
        |survey| drop(round(survey, 1, 12, Ok(()))),
        |survey| drop(round(survey, 0, 6, Ok(()))),
        |survey| survey.record(None, Tick(6000)),
    ];
    for end in ends {
        let mut survey = Survey::default();
        for (second, unreached) in [(0, 0), (2, 0), (4, 1)] {
            round(&mut survey, 1, second, Err("refused"));
            assert_eq!(survey.unreached().count(), unreached);
        }
        end(&mut survey);
        assert_eq!(survey.unreached().count(), 0);
    }
}
