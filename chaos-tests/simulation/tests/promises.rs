//! Tests the simulation itself and runs some fixed seeds.

use std::collections::BTreeSet;

use asterism_simulation::sim::{Breakage, Fault, FaultKind, Options, Report, Tally, plan_of, run, shrink};

pub fn assert_kept(report: &Report) {
    assert_eq!(
        report.violation, None,
        "`asterism-chaos sim --seed {}` shows it again, and shrinks it",
        report.seed
    );
}

#[test]
fn these_seeds_keep_every_promise_and_every_fault_happens() {
    let mut tally = Tally::default();
    // The last ones have rare faults that the others lack.
    for seed in (1..=28).chain([32, 47, 48, 62]).chain((1017..1250).step_by(20)) {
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
        "migrations aborted",
        "VMs restarted on another host",
        "addresses learned again from counted frames",
        "probes of full size around a sick host",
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

#[test]
fn trouble_between_pools_stays_between_pools() {
    let kinds = FaultKind::ALL.iter().copied().filter(|kind| kind.is_of_site());
    let options = Options { faults: Some(kinds.collect()), pools: Some(3), ..Options::default() };
    let reports = Vec::from_iter((1..=8).map(|seed| run(seed, &options)));
    reports.iter().for_each(assert_kept);
    assert!(reports.iter().any(|report| report.tally.counts.contains_key("runs with faults of sites alone")));
}

#[test]
fn slow_whatever_is_broken_is_caught() {
    for broken in Breakage::ALL.iter().filter(|it| !it.needs_trials()) {
        let options = Options { broken: Some(*broken), ..Options::default() };
        // With seed 1, `kept-ports` takes a minute. `guests-hidden` shows in 3 of 100 seeds, and
        // `beacons-silent` in about 1.
        let first = if *broken == Breakage::BeaconsSilent { 368 } else { 2 };
        let caught = (first..first + 200).any(|seed| run(seed, &options).violation.is_some());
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
