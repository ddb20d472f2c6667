//! Test packets suffer as the guests' packets do: by their size, from duplicates, and from load.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{ObservedGuest, path_bridge::TrafficLevel, problem::Harm};
use asterism_planner::harm::assess;
use asterism_testkit::paths::Defect::{Limit, Loses};

use super::{sickness::Trial, *};

/// Gives a host a VM in the first network.
fn start_vm(trial: &mut Trial, host: u32) {
    let name = format!("vm{host}");
    trial.world.hosts.get_mut(&HostId(host)).unwrap().edit(|rows| {
        let bridge = rows.bridges.values_mut().find(|it| it.network == Some(NetworkId(1))).unwrap();
        bridge.guests.insert(name.clone(), ObservedGuest { mac: name.clone(), ..Default::default() });
    });
    trial.world.changed(HostId(host));
}

/// The alarms for problems that cost VMs traffic.
fn critical(trial: &Trial) -> Vec<String> {
    with_view(&trial.world, |view| {
        let all = assess(trial.world.state(), view, found(&trial.world, None).problems);
        let roots = all.into_iter().filter(|it| it.cause.is_none() && it.problem.harm == Harm::Loss);
        BTreeSet::from_iter(roots.map(|it| it.id)).into_iter().collect()
    })
}

/// Whether something with a chance of one in `all` happens.
fn chance(mut state: u64) -> impl FnMut(u64) -> bool {
    move |all| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33).is_multiple_of(all)
    }
}

#[test]
fn a_limit_of_the_whole_pool_harms_only_larger_networks_and_hides_no_sick_center() {
    for (hosts, resilience) in [(3, "single"), (6, "dual")] {
        for (defect, seconds) in [(Limit(1150), 20), (Loses(50), 60)] {
            let mut trial = Trial::new(&[hosts], &format!("resilience={resilience} mtu=1300 host=p1:h1"));
            trial.world.operate(&format!("network unused p1 resilience={resilience}"));
            trial.defect = Box::new(|_, _| Some(Limit(1400)));
            [2, 3].into_iter().for_each(|host| start_vm(trial.run(1), host));
            assert_eq!(trial.run(40).alarms(), ["sick_path:pool/p1"]);
            assert_eq!(critical(&trial), [""; 0]);
            assert!(found(&trial.world, Some(NetworkId(1))).is_well());

            let mut is_lost = chance(1);
            trial.distort = Box::new(move |it, (_, counter), frames| match defect {
                _ if it.from.host.0 != 1 && it.to.host.0 != 1 => frames,
                Limit(largest) => frames * u32::from(counter.size <= largest),
                _ => (0..frames).map(|_| u32::from(!is_lost(20))).sum(),
            });
            assert!(matches!(trial.run(seconds).roots()[..], [1, _]), "{hosts} {defect:?}");
            assert_eq!(critical(trial.run(20)).len(), 0, "{hosts} {defect:?}: no VM depends on h1 any more");
            let text =
                if defect == Limit(1150) { "passes is 1150, and network n has" } else { "p1/h1: it loses" };
            trial.assert_says(text);
        }
    }
}

#[test]
fn a_limit_of_the_whole_pool_keeps_no_preferred_host_waiting() {
    let mut trial = Trial::new(&[4], "resilience=dual mtu=1300");
    trial.world.operate("network unused p1 resilience=dual");
    trial.defect = Box::new(|_, _| Some(Limit(1400)));
    trial.run(30).world.operate("update n host=p1:h2");
    assert_eq!(trial.run(40).roots(), [1, 2]);
}

#[test]
fn a_route_between_pools_that_drops_large_packets_is_reported_within_a_minute() {
    for (pools, routes) in [([2, 2], 8), ([2, 2], 16), ([1, 1], 16)] {
        for seed in 0..8 {
            let (mut trial, mut is_lost) = (Trial::dual(&pools), chance(seed));
            let roles = trial.roles();
            trial.distort = Box::new(move |it, (_, counter), frames| {
                let is_at_risk = it.from.host.0 <= pools[0] && it.to.host.0 > pools[0] && counter.size > 1000;
                (0..frames).map(|_| u32::from(!(is_at_risk && is_lost(routes)))).sum()
            });
            trial.run(48);
            for _ in 0..12 {
                assert_eq!(
                    trial.run(5).alarms(),
                    ["lossy_link:pools/p1/and/p2"],
                    "{pools:?} {routes} {seed}"
                );
            }
            trial.assert_says("of the large packets from the first, and 0.0 % from the second");
            trial.distort = Box::new(|_, _, frames| frames);
            assert_eq!((trial.run(60).alarms(), trial.roles()), (Vec::new(), roles));
        }
    }
}

#[test]
fn duplicates_are_a_finding_and_hide_no_fault() {
    for one_in in [1, 10] {
        for (defect, seconds) in [(Limit(1000), 20), (Loses(50), 60)] {
            let (mut trial, mut is_copied) = (Trial::dual(&[4]), chance(1));
            start_vm(&mut trial, 3);
            trial.distort = Box::new(move |it, _, frames| {
                (0..frames).map(|_| 1 + u32::from(it.to.host.0 == 1 && is_copied(one_in))).sum()
            });
            assert_eq!(trial.run(30).alarms(), ["duplicate_packets:host/p1/h1"]);
            assert_eq!((trial.roots(), critical(&trial)), (vec![1], Vec::new()));
            assert_eq!(trial.sicken(&[1], defect).run(seconds).roots(), [1, 2], "{one_in} {defect:?}");
            trial.distort = Box::new(|_, _, frames| frames);
            assert_eq!(trial.sicken(&[], defect).run(60).alarms(), [""; 0]);
        }
    }
}

#[test]
fn duplicates_between_pools_are_one_finding() {
    let mut trial = Trial::dual(&[2, 2]);
    trial.distort =
        Box::new(|it, _, frames| frames * (1 + u32::from(it.from.host.0 <= 2 && it.to.host.0 > 2)));
    assert_eq!(trial.run(30).alarms(), ["duplicate_packets:pools/p1/and/p2"]);
}

/// With hardware offload, the packets of a test often appear only in the next one.
#[test]
fn a_switch_that_counts_whole_tests_late_is_measured_and_well() {
    let (mut trial, mut is_late) = (Trial::dual(&[3]), chance(1));
    let (mut owed, mut are_late) = (BTreeMap::new(), false);
    trial.distort = Box::new(move |it, (number, _), frames| {
        if number == 0 {
            are_late = it.to.host.0 == 1 && is_late(2);
        }
        let late = if are_late { frames } else { 0 };
        frames - late + owed.insert((it.from, it.to, number), late).unwrap_or(0)
    });
    for _ in 0..200 {
        let problems = found(&trial.run(3).world, None).problems;
        assert!(problems.iter().all(|it| it.kind == Kind::LateLearning), "{problems:?}");
    }
}

#[test]
fn a_silent_path_gets_one_patient_round_before_it_is_given_up() {
    let mut trial = Trial::dual(&[2]);
    trial.sicken(&[2], Loses(1000)).run(30).assert_says("as with hardware offload");
    assert_eq!(trial.rounds.iter().filter(|round| round.is_patient).count(), 1);
}

#[test]
fn loss_at_a_saturated_center_is_critical_for_its_vms() {
    let mut trial = Trial::dual(&[4]);
    trial.traffic = TrafficLevel::Saturated;
    start_vm(&mut trial, 3);
    assert_eq!(critical(trial.sicken(&[1], Loses(100)).run(40)), ["saturated:host/p1/h1"]);
}

#[test]
fn brief_outages_at_a_saturated_host_are_no_flapping() {
    for (traffic, kind) in [(TrafficLevel::Quiet, Kind::Flapping), (TrafficLevel::Saturated, Kind::Saturated)]
    {
        let mut trial = Trial::dual(&[4]);
        trial.traffic = traffic;
        start_vm(trial.run(10), 3);
        let mut kinds = BTreeSet::new();
        for (is_cut, seconds) in [(true, 1), (false, 4)].repeat(4) {
            trial.world.set_cut(HostId(3), is_cut);
            kinds.extend(found(&trial.run(seconds).world, None).problems.iter().map(|it| it.kind));
        }
        kinds.retain(|it| matches!(it, Kind::Flapping | Kind::Saturated));
        assert_eq!(kinds, [kind].into());
        assert!(matches!(&critical(&trial)[..], [only] if only.starts_with(&kind.to_string())));
    }
}

#[test]
fn a_port_with_two_defects_stays_sick_when_its_limit_is_repaired() {
    let mut trial = Trial::dual(&[4]);
    let mut is_lost = chance(1);
    trial.distort = Box::new(move |it, _, frames| match it.from.host.0 == 3 || it.to.host.0 == 3 {
        true => (0..frames).map(|_| u32::from(!is_lost(50))).sum(),
        false => frames,
    });
    trial.sicken(&[3], Limit(600));
    while trial.world.state().host_record(HostId(3)).sickness.is_none() {
        trial.run(1);
    }
    trial.sicken(&[], Limit(600));
    for second in 0..60 {
        assert_eq!(trial.run(1).alarms(), ["sick_host:host/p1/h3"], "after {second} s");
    }
}
