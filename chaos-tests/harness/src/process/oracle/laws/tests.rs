//! Each test takes the history of a leader that does all right, and plants one bug in it.

use asterism_lab::HostName;

use super::{Effect::*, *};
use crate::process::oracle::Gap;

const SICK: HostName = HostName::new(1, 1);
const WELL: HostName = HostName::new(1, 2);
const THIRD: HostName = HostName::new(1, 3);
/// The fault lasts from 0 to here.
const REPAIR_MS: u64 = 90_000;

fn answers(is_well: impl Fn(u64) -> bool) -> Vec<Verdict> {
    let answer = |asked_ms| Verdict {
        network: MAIN.into(),
        asked_ms,
        answered_ms: asked_ms + 10,
        is_well: is_well(asked_ms),
    };
    (0..120).map(|second| answer(second * 1_000)).collect()
}

fn alarm(kind: &str, host: HostName, at_ms: u64) -> AlarmEvent {
    let id = format!("{kind}:host/{host}");
    AlarmEvent { at_ms, id, kind: kind.into(), is_critical: true, host: Some(host), ..AlarmEvent::default() }
}

fn ended(alarm: &AlarmEvent, at_ms: u64) -> AlarmEvent {
    AlarmEvent { at_ms, has_ended: true, ..alarm.clone() }
}

fn fault(effect: Effect, from_ms: u64, until_ms: u64) -> Fault {
    Fault { effect, from_ms, until_ms }
}

/// A center with a VM drops large packets. The leader finds that at `found_ms`, and tells it 4 s later. The
/// two other VMs lose `lost` of ten probes a second until `moved_ms`.
fn sick_center(found_ms: u64, moved_ms: u64, lost: u64) -> Timeline {
    let sample = |pair: &str, hosts: [HostName; 2], from_ms, lost| Sample {
        span: Gap {
            pair: pair.into(),
            hosts: hosts.into(),
            is_main: true,
            from_ms,
            until_ms: from_ms + 1_000,
            ..Gap::default()
        },
        sent: 10,
        lost,
    };
    let samples = (0..REPAIR_MS).step_by(1_000).flat_map(|at_ms| {
        let of_others = if at_ms < moved_ms { lost } else { 0 };
        [sample("a - b", [SICK, WELL], at_ms, 10), sample("b - c", [WELL, THIRD], at_ms, of_others)]
    });
    let port = SickPort {
        host: SICK,
        from_ms: 0,
        until_ms: REPAIR_MS,
        handover_ms: 20_000,
        spares_small_packets: true,
        samples: samples.collect(),
    };
    let told = alarm("sick_host", SICK, found_ms + 4_000);
    let verdicts = answers(|at_ms| !(found_ms..REPAIR_MS).contains(&at_ms));
    Timeline {
        hosts_per_pool: 3,
        faults: vec![port.fault()],
        sick_ports: vec![port],
        alarms: vec![told.clone(), ended(&told, REPAIR_MS + 10_000)],
        waits: verdicts.clone(),
        verdicts,
        ..Timeline::default()
    }
}

fn right() -> Timeline {
    sick_center(8_000, 10_000, 10)
}

/// The broken promises, each with its time in seconds.
fn broken(timeline: &Timeline) -> Vec<(String, u64)> {
    let all = [
        timeline.judge_culprits(),
        timeline.judge_lasting_alarms(),
        timeline.judge_waits(),
        timeline.judge_sick_centers(),
    ];
    all.into_iter().flatten().map(|it| (it.oracle, it.at_ms / 1_000)).collect()
}

#[track_caller]
fn assert_broken(timeline: &Timeline, expected: &[(&str, u64)]) {
    let found = broken(timeline);
    assert_eq!(Vec::from_iter(found.iter().map(|(oracle, at)| (oracle.as_str(), *at))), expected);
}

#[test]
fn a_center_that_stays_fails_even_if_it_loses_little() {
    assert_broken(&right(), &[]);
    assert_eq!(right().probes_around_sick_ports(), 700);
    assert_broken(&sick_center(8_000, REPAIR_MS, 10), &[("sick centers", 20)]);
    assert_broken(&sick_center(8_000, REPAIR_MS, 1), &[("sick centers", 20)]);
    assert_broken(&sick_center(8_000, 23_000, 10), &[("sick centers", 20)]);
}

#[test]
fn another_fault_excuses_only_the_large_probes_of_its_own_time() {
    let with_death = |moved_ms| {
        let mut timeline = sick_center(8_000, moved_ms, 10);
        timeline.faults.push(fault(HostDown(THIRD), 20_500, 22_000));
        timeline
    };
    assert_broken(&with_death(28_000), &[]);
    assert_broken(&with_death(40_000), &[("sick centers", 20)]);
}

#[test]
fn a_moment_without_a_leader_only_starts_the_deadlines_again() {
    let interrupted = |found_ms| {
        let mut timeline = sick_center(found_ms, found_ms + 2_000, 10);
        timeline.faults.push(fault(NoLeader, 7_000, 8_000));
        timeline
    };
    assert_broken(&interrupted(25_000), &[]);
    assert_broken(&interrupted(60_000), &[("culprits", 38), ("waits", 38), ("sick centers", 28)]);
}

#[test]
fn the_alarm_must_be_critical_and_name_the_sick_host() {
    let with = |alarm| Timeline { alarms: vec![alarm], ..right() };
    assert_broken(&with(alarm("sick_host", WELL, 12_000)), &[("culprits", 30)]);
    assert_broken(
        &with(AlarmEvent { is_critical: false, ..alarm("sick_host", SICK, 12_000) }),
        &[("culprits", 30)],
    );
    let of_path = with(alarm("sick_path", WELL, 12_000));
    assert_broken(&of_path, &[("culprits", 30)]);
    assert_broken(&Timeline { hosts_per_pool: 2, ..of_path }, &[]);
}

#[test]
fn a_new_leader_may_neither_end_nor_lower_the_alarm_nor_pass_verify() {
    let mut timeline = right();
    timeline.faults.push(fault(NoLeader, 15_000, 85_000));
    assert_broken(&timeline, &[]);
    let told = timeline.alarms[0].clone();
    let then = |event| Timeline { alarms: vec![told.clone(), event], ..timeline.clone() };
    assert_broken(&then(ended(&told, 87_000)), &[("lasting alarms", 87)]);
    assert_broken(
        &then(AlarmEvent { at_ms: 87_000, is_critical: false, ..told.clone() }),
        &[("lasting alarms", 87)],
    );
    timeline.verdicts[86].is_well = true;
    assert_broken(&timeline, &[("lasting alarms", 86)]);
}

#[test]
fn a_wait_must_agree_with_verify_in_both_directions() {
    assert_broken(&Timeline { waits: answers(|_| true), ..right() }, &[("waits", 30)]);
    assert_broken(&Timeline { waits: answers(|_| false), ..right() }, &[("waits", 110)]);
}

#[test]
fn stopped_switches_must_be_told_within_a_minute() {
    let gap = Gap { pair: "a - b".into(), is_main: true, until_ms: REPAIR_MS, ..Gap::default() };
    let stopped = |found_ms| Timeline {
        hosts_per_pool: 3,
        faults: vec![fault(SwitchesStopped, 0, REPAIR_MS)],
        gaps: vec![gap.clone()],
        alarms: vec![alarm("interface_error", WELL, found_ms + 4_000)],
        verdicts: answers(|at_ms| !(found_ms..REPAIR_MS).contains(&at_ms)),
        ..Timeline::default()
    };
    assert_broken(&stopped(30_000), &[]);
    assert_eq!(stopped(30_000).judge_verdicts(), []);
    assert_broken(&stopped(REPAIR_MS), &[("culprits", 60)]);
}
