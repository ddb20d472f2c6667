//! The limits of one long gap that begins at 20 s.

use super::{Effect::*, *};

pub(super) const OWN: HostName = HostName::new(1, 1);
pub(super) const NEAR: HostName = HostName::new(1, 2);
pub(super) const PEER: HostName = HostName::new(2, 1);
pub(super) const ROOT: HostName = HostName::new(2, 2);
const STANDBY: HostName = HostName::new(2, 3);
pub(super) const ROOT_DIES: (Effect, u64, u64) = (HostDown(ROOT), 19_990, 30_000);

pub(super) type Faults<'a> = &'a [(Effect, u64, u64)];

pub(super) fn with_gap(
    faults: Faults,
    hosts: &[HostName],
    is_main: bool,
    gateway_pool: Option<u8>,
) -> Timeline {
    let faults =
        faults.iter().map(|&(effect, from_ms, until_ms)| Fault { effect, from_ms, until_ms }).collect();
    let gap = Gap {
        pair: "a - b".into(),
        hosts: hosts.into(),
        is_main,
        from_ms: 20_000,
        until_ms: 80_000,
        ..Gap::default()
    };
    Timeline { hosts_per_pool: 3, gateway_pool, faults, gaps: vec![gap], ..Timeline::default() }
}

pub(super) fn limit(faults: Faults) -> u64 {
    with_gap(faults, &[OWN, PEER], true, None).judge().0[0].limit_ms
}

#[test]
fn faults_of_the_control_plane_excuse_no_gap() {
    for effect in [
        NoLeader,
        SiteManagement,
        Unmanaged(OWN),
        XapiDown(1),
        Disabled(OWN),
        Move(ROOT),
        Conversion,
        TunnelChange,
    ] {
        assert_eq!(limit(&[(effect, 19_000, 30_000)]), 250, "{effect:?}");
    }
}

#[test]
fn trouble_between_sites_excuses_only_gaps_between_pools() {
    let apart = (SiteTransport, 19_990, 30_000);
    let inside = |faults: Faults| with_gap(faults, &[PEER, STANDBY], true, None).judge().0[0].limit_ms;
    let from_vlan = |host| with_gap(&[apart], &[host], true, Some(2)).judge().0[0].limit_ms;
    assert_eq!([inside(&[apart]), from_vlan(PEER), inside(&[apart, ROOT_DIES])], [250, 250, 500]);
    assert_eq!([limit(&[apart]), from_vlan(OWN)], [18_500; 2]);
}

#[test]
fn one_failure_in_each_pool_needs_no_leader() {
    assert_eq!(limit(&[(NoLeader, 0, 30_000), (HostDown(NEAR), 19_000, 30_000), ROOT_DIES]), 500);
    assert_eq!(limit(&[(PathCut(OWN, ROOT), 19_990, 30_000)]), 500);
    assert_eq!(limit(&[(HostDown(STANDBY), 1_000, 2_000), ROOT_DIES]), 500);
}

#[test]
fn a_failure_without_a_standby_waits_for_the_leader() {
    let returned = (HostDown(STANDBY), 15_000, 16_000);
    assert_eq!(limit(&[returned, ROOT_DIES]), 6_000);
    assert_eq!(limit(&[(Move(STANDBY), 19_000, 19_010), ROOT_DIES]), 6_000);
    assert_eq!(limit(&[returned, ROOT_DIES, (NoLeader, 21_000, 23_000)]), 9_000);
    assert_eq!(limit(&[(Disabled(STANDBY), 0, 1_000), (XapiDown(2), 5_000, 6_000), ROOT_DIES]), 6_000);
}

#[test]
fn a_later_fault_extends_only_a_gap_that_is_within_its_limit() {
    assert_eq!(limit(&[ROOT_DIES, (HostDown(NEAR), 20_400, 30_000)]), 900);
    assert_eq!(limit(&[ROOT_DIES, (HostDown(OWN), 20_501, 30_000)]), 500);
    assert_eq!(limit(&[(HostDown(OWN), 20_000, 21_000), (NoLeader, 28_001, 40_000)]), 8_000);
}

#[test]
fn a_stall_excuses_only_its_own_time_and_a_restart_of_bfd() {
    let stalls = [(16_000, 17_700), (19_700, 20_100), (20_100, 20_150), (20_300, 21_000)];
    assert_eq!(stalls.map(|(from, until)| limit(&[(Stall, from, until)])), [250, 2_600, 300, 250]);
}

#[test]
fn a_stall_excuses_only_the_pairs_that_it_touches_and_the_excess_is_counted() {
    let judged = |stalled| {
        let mut timeline = with_gap(&[], &[OWN, NEAR], true, None);
        timeline.gaps[0].until_ms = 21_000;
        timeline.stalls.push((stalled, Fault { effect: Stall, from_ms: 19_700, until_ms: 20_100 }));
        (timeline.judge().1.len(), timeline.excused_ms())
    };
    assert_eq!([Stalled::Pair("a - b".into()), Stalled::Switch(NEAR)].map(judged), [(0, 750); 2]);
    assert_eq!([Stalled::Pair("a - c".into()), Stalled::Switch(ROOT)].map(judged), [(1, 0); 2]);
}

#[test]
fn a_bad_link_excuses_a_later_failover_only_if_bfd_was_slowed() {
    let timeline = with_gap(&[(SiteTransport, 1_000, 2_000), ROOT_DIES], &[OWN, PEER], true, None);
    let limit = |slowed_from_ms| Timeline { slowed_from_ms, ..timeline.clone() }.judge().0[0].limit_ms;
    assert_eq!([2_000, 60_000].map(limit), [3_200, 500]);
}

#[test]
fn the_vlan_needs_a_leader_only_when_roles_are_exchanged() {
    let limit = |faults: Faults| with_gap(faults, &[PEER], true, Some(2)).judge().0[0].limit_ms;
    let (no_leader, link) = ((NoLeader, 19_000, 22_000), (LinkDown(ROOT), 19_990, 30_000));
    assert_eq!([limit(&[no_leader]), limit(&[no_leader, ROOT_DIES])], [250, 700]);
    assert_eq!(limit(&[(PathCut(PEER, ROOT), 19_990, 30_000)]), 700);
    assert_eq!([limit(&[link]), limit(&[no_leader, link])], [2_500, 8_000]);
}

#[test]
fn a_broken_vlan_is_back_within_three_seconds_if_another_host_has_it() {
    let limit = |faults: Faults, hosts: &[HostName], hosts_per_pool| {
        Timeline { hosts_per_pool, ..with_gap(faults, hosts, true, Some(2)) }.judge().0[0].limit_ms
    };
    let (broken, gone) = ((VlanBroken(ROOT), 19_990, 30_000), (VlanGone, 19_990, 30_000));
    assert_eq!([limit(&[broken], &[OWN], 3), limit(&[broken], &[OWN], 2)], [3_000, 16_000]);
    assert_eq!(limit(&[(VlanBroken(STANDBY), 15_000, 22_000), broken], &[OWN], 3), 16_000);
    let flapped = |host| [4_000, 8_000, 12_000].map(|at| (VlanBroken(host), at, at + 1_000));
    let after = |earlier: Faults| limit(&[earlier, &[broken]].concat(), &[OWN], 3);
    assert_eq!([after(&flapped(STANDBY)[1..]), after(&flapped(ROOT))], [3_000; 2]);
    assert_eq!(after(&flapped(STANDBY)), 16_000);
    assert_eq!([limit(&[gone], &[OWN], 3), limit(&[gone], &[OWN, PEER], 3)], [16_000, 3_000]);
    assert_eq!(with_gap(&[broken, gone], &[OWN, PEER], false, Some(2)).judge().0[0].limit_ms, 250);
}

#[test]
fn a_converted_network_is_judged_during_and_after_its_conversion() {
    let limit = |faults: Faults| with_gap(faults, &[OWN, PEER], false, None).judge().0[0].limit_ms;
    let done = (Conversion, 1_000, 1_100);
    assert_eq!([limit(&[(Conversion, 19_000, 19_100)]), limit(&[done])], [2_500, 250]);
    assert_eq!(limit(&[done, (PathCut(OWN, PEER), 19_990, 24_000)]), 6_500);
}

#[test]
fn networks_in_shared_tunnels_have_their_moves_in_common_but_not_their_conversions() {
    let limits = |faults: Faults, is_main_shared| {
        [false, true].map(|is_bystander| {
            let mut timeline = Timeline { is_main_shared, ..with_gap(faults, &[OWN, PEER], false, None) };
            timeline.gaps[0].is_bystander = is_bystander;
            timeline.judge().0[0].limit_ms
        })
    };
    let (joined, moved) = ((TunnelChange, 1_000, 1_100), (Move(STANDBY), 19_000, 19_010));
    assert_eq!(limits(&[(TunnelChange, 19_000, 19_100)], true), [3_000, 250]);
    assert_eq!(limits(&[moved, ROOT_DIES], true), [500, 6_000]);
    assert_eq!(limits(&[joined, moved, ROOT_DIES], true), [6_000, 6_000]);
    assert_eq!(limits(&[joined, moved, ROOT_DIES], false), [500, 500]);
}

#[test]
fn a_violation_names_the_gap_the_promise_and_the_faults() {
    let mut timeline = with_gap(&[(NoLeader, 0, 1_000), ROOT_DIES], &[OWN, PEER], true, None);
    timeline.gaps[0].until_ms = 20_540;
    assert_eq!(timeline.judge().1, []);
    timeline.gaps[0].until_ms = 20_560;
    assert_eq!(
        timeline.judge().1[0].what,
        "a - b silent for 560 ms from 20000 ms; promised: 500 ms (a host or path fails); faults: \
         19990-30000 ms p2/h2 is down"
    );
}
