//! Tests the simulation itself and runs some fixed seeds.

use std::{collections::BTreeSet, time::Duration};

use asterism_simulation::sim::{
    Breakage, Fault, FaultKind, Options, Report, Tally, Time, plan_of, run, shrink, world::World,
};

fn assert_kept(report: &Report) {
    assert_eq!(
        report.violation, None,
        "`asterism-chaos sim --seed {}` shows it again, and shrinks it",
        report.seed
    );
}

/// For seeds that failed with such networks, and with VLANs that stay.
fn own_tunnels() -> Options {
    let kinds = FaultKind::ALL.iter().copied().filter(|kind| !kind.is_of_vlans());
    Options { faults: Some(kinds.collect()), has_own_tunnels_only: true, ..Options::default() }
}

/// A seed gives another plan with other kinds of faults.
fn without_sites() -> Options {
    let kinds = own_tunnels().kinds().into_iter().filter(|kind| !kind.is_of_site());
    Options { faults: Some(kinds.collect()), ..own_tunnels() }
}

/// These runs failed with few VMs. More would keep bridges and hosts that they remove.
fn assert_kept_with_few_vms(seed: u64, plan: Vec<Fault>) {
    let mut world = World::new(seed, &own_tunnels(), plan);
    world.has_many_vms = false;
    world.run();
    assert_eq!(world.violation(), None, "seed {seed}");
}

#[test]
fn these_seeds_keep_every_promise_and_every_fault_happens() {
    let mut tally = Tally::default();
    // The last four have rare faults that the others lack.
    for seed in (1..=28).chain([32, 47, 48, 62]) {
        let report = run(seed, &Options::default());
        assert_kept(&report);
        tally.merge(&report.tally);
    }
    let happened: BTreeSet<FaultKind> = tally.faults.keys().copied().collect();
    assert_eq!(happened, FaultKind::ALL.iter().copied().collect());
    for done in [
        "transactions applied",
        "orders carried out late",
        "answers lost",
        "elections",
        "calls of pools",
        "VMs migrated",
        "announcements of bonds",
        "unicast probes between the faults",
        "unicast probes after the faults",
        "unicast probes from VLANs",
        "unicast probes over shared tunnels",
    ] {
        assert!(tally.counts.get(done).is_some_and(|count| *count > 0), "no {done}: {:?}", tally.counts);
    }
}

#[test]
fn seeds_with_firewalls_keep_every_promise() {
    let reports = Vec::from_iter((1004..1040).step_by(5).map(|seed| run(seed, &Options::default())));
    reports.iter().for_each(assert_kept);
    assert!(reports.iter().any(|it| it.tally.counts.contains_key("unicast probes from tunnel bridges")));
}

/// A standby becomes root after the time for beacons. A host rejoins a mesh or a star with old rows. A center
/// becomes root just after a host below it has switched.
#[test]
fn idle_vms_are_reached_after_late_changes_of_a_role() {
    for seed in [1798686620285424, 1798686722126373, 1798687098327981, 1798690636964387, 1798692320620663] {
        assert_kept(&run(seed, &without_sites()));
    }
}

/// Seeds and faults as the shrunk failure named them. The faults are listed, since a seed gives other ones
/// when there are more kinds.
#[test]
fn plans_that_failed_once_keep_every_promise() {
    let fault = |at, lasts, kind, place, other| {
        let lasts = Duration::from_millis(lasts);
        Fault { at: Time(at), lasts, kind, place, other }
    };
    let plans = [
        (1797812311040174, vec![fault(24_289_391, 11_392, FaultKind::PowerOff, 35184, 13519)]),
        (
            1797812482740775,
            vec![
                fault(6_045_540, 3_464, FaultKind::PowerOff, 51986, 28311),
                fault(7_370_976, 5_581, FaultKind::Dark, 21671, 12732),
            ],
        ),
        // A live host gets the address of a removed one, while a dead host has tunnels to both.
        (1798298075270581, vec![fault(5_427_638, 19_309, FaultKind::PowerOff, 21612, 65434)]),
        // A conversion changes the key of a tunnel that waits with old addresses.
        (
            1798248144956634,
            vec![
                fault(15_002_482, 15_326, FaultKind::Dark, 63413, 63645),
                fault(15_330_405, 22_914, FaultKind::Dark, 16102, 18974),
            ],
        ),
        // A conversion changes the key of a tunnel that waits for its removal.
        (
            1798249747249287,
            vec![
                fault(2_374_007, 4_315, FaultKind::PoolRestart, 49244, 55687),
                fault(3_688_188, 2_496, FaultKind::CutLink, 38490, 40301),
                fault(5_492_552, 1_528, FaultKind::SlowNews, 5222, 57541),
                fault(6_345_517, 5_038, FaultKind::CutTransport, 41477, 27386),
                fault(7_463_953, 356, FaultKind::Isolate, 19296, 14296),
                fault(8_371_373, 1_637, FaultKind::Restore, 47837, 1393),
                fault(9_433_638, 9_122, FaultKind::PowerOff, 40427, 60666),
                fault(10_961_955, 4_352, FaultKind::CutManagement, 21254, 33334),
                fault(11_834_193, 4_788, FaultKind::PoolRestore, 54902, 64411),
                fault(12_504_329, 8_944, FaultKind::Isolate, 13856, 26946),
                fault(15_203_635, 2_206, FaultKind::Pause, 52512, 23689),
                fault(19_662_138, 4_998, FaultKind::Reinstall, 924, 28403),
            ],
        ),
        // A dead host's tunnel leads to the first address of a removed host.
        (1798250192996447, vec![fault(6_943_828, 17_338, FaultKind::PowerOff, 1918, 36932)]),
    ];
    for (seed, plan) in plans {
        assert_kept_with_few_vms(seed, plan);
    }
}

#[test]
fn a_tunnel_that_is_ordered_while_its_bond_is_undone_leaves_no_orphan() {
    let seed = 1798419126617808;
    assert_kept_with_few_vms(seed, plan_of(seed, &without_sites()));
}

#[test]
fn bfd_intervals_follow_a_standby_whose_tunnels_stay() {
    let seed = 1798432776379800;
    assert_kept_with_few_vms(seed, plan_of(seed, &without_sites()));
}

#[test]
fn a_suspicion_ends_by_time_if_the_network_of_its_sentinel_is_deleted() {
    let seed = 2812015933;
    assert_kept_with_few_vms(seed, plan_of(seed, &without_sites()));
}

#[test]
fn a_host_that_is_restored_while_its_removal_commits_may_keep_a_bridge() {
    let seed = 2813062862;
    assert_kept_with_few_vms(seed, plan_of(seed, &without_sites()));
}

#[test]
fn trouble_between_pools_stays_between_pools() {
    let kinds = FaultKind::ALL.iter().copied().filter(|kind| kind.is_of_site());
    let options = Options { faults: Some(kinds.collect()), pools: Some(3), ..Options::default() };
    let reports = Vec::from_iter((1..=8).map(|seed| run(seed, &options)));
    reports.iter().for_each(assert_kept);
    assert!(reports.iter().any(|report| report.tally.counts.contains_key("runs with faults of sites alone")));
}

/// A gateway is removed just after a switch. The leader has old reports of a site. A center is removed while
/// its site is apart.
#[test]
fn seeds_with_sites_that_failed_once_keep_every_promise() {
    for seed in [1798707416961962, 1798708088837345, 1798710608448344] {
        assert_kept(&run(seed, &own_tunnels()));
    }
}

/// A bond announces outdated addresses when it joins two parts of a network.
#[test]
fn idle_vms_are_reached_after_a_split() {
    for seed in [1798717287123236, 1798717802411051] {
        assert_kept(&run(seed, &own_tunnels()));
    }
}

/// An uplink changes while the pool-center moves, a VM migrates, the shape changes, or a pool leaves.
#[test]
fn idle_vms_are_reached_after_overlapping_changes() {
    for seed in [1798721664552818, 1798722175413831, 1798722175409520, 1798722175413492] {
        assert_kept(&run(seed, &Options::default()));
    }
}

#[test]
fn a_vm_is_reached_from_its_former_host_that_the_leader_had_never_seen() {
    assert_kept(&run(1798764447220539, &Options::default()));
}

#[test]
fn a_changed_vlan_is_closed_while_no_host_can_be_a_center() {
    for seed in [1798736896969820, 1798763050114144] {
        assert_kept(&run(seed, &Options::default()));
    }
}

/// A network leaves the trunk that it began, and is deleted and restored. A frozen host keeps that trunk.
#[test]
fn a_restored_network_does_not_get_the_vni_of_its_former_trunk() {
    assert_kept(&run(453, &Options::default()));
}

#[test]
fn slow_whatever_is_broken_is_caught() {
    for broken in Breakage::ALL {
        let options = Options { broken: Some(*broken), ..Options::default() };
        // With seed 1, `kept-ports` takes a minute. `guests-hidden` shows in 3 of 100 seeds.
        let caught = (2..=201).any(|seed| run(seed, &options).violation.is_some());
        assert!(caught, "{broken} is seen by no oracle in 200 seeds");
    }
}

/// Wrong tags also keep a network from converging, which must not be the only sign.
#[test]
fn slow_wrong_tags_are_caught_as_leaks() {
    for broken in [Breakage::TagsReused, Breakage::RepairsUntagged, Breakage::LinksUnlimited] {
        let options = Options { broken: Some(broken), ..Options::default() };
        let mut violations = (2..=201).filter_map(|seed| run(seed, &options).violation);
        assert!(violations.any(|it| it.oracle == "isolation"), "{broken} leaks in none of 200 seeds");
    }
}

#[test]
fn slow_vlans_that_nobody_confirmed_are_caught() {
    for broken in [Breakage::TagsFollowed, Breakage::UuidsIgnored] {
        let options = Options { broken: Some(broken), ..Options::default() };
        let mut violations = (4..=200).step_by(4).filter_map(|seed| run(seed, &options).violation);
        assert!(violations.any(|it| it.oracle == "confirmed"), "{broken} shows in none of 50 seeds");
    }
}

#[test]
fn a_failing_plan_shrinks_to_less_that_fails_alike() {
    let options = Options { broken: Some(Breakage::GuardIgnored), ..Options::default() };
    let (seed, report) = (1..=20)
        .find_map(|seed| {
            let report = run(seed, &options);
            let is_large = report.plan.len() > 3;
            report.violation.as_ref().filter(|_| is_large)?;
            Some((seed, report))
        })
        .unwrap();
    let violation = report.violation.unwrap();
    let (kept, shrunk) = shrink(seed, &options, &violation);
    assert!(kept.len() < report.plan.len(), "{kept:?} of {}", report.plan.len());
    let again = run(seed, &Options { only: Some(kept.clone()), ..options.clone() });
    assert_eq!(again.digest, shrunk.digest);
    assert_eq!(again.violation.map(|found| found.oracle), Some(violation.oracle));
    let plan = plan_of(seed, &options);
    let expected: Vec<Fault> = kept.iter().map(|place| plan[*place]).collect();
    assert_eq!(shrunk.plan, expected);
}
