//! Runs each scenario once in its short form, and checks all its promises.

use std::collections::BTreeSet;
use std::time::Duration;

use asterism_lab::scenario::{self, RunOptions, SCENARIOS, Scenario};
use asterism_lab::{LabError, Result, end_to_end};

/// Probes cause most of the switches' load. The promised gaps are multiples of this interval.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// Declares the tests, and the list of their scenarios. The scenarios of one test share a laboratory.
macro_rules! scenarios {
    ($($test:ident: $($name:literal)+,)+) => {
        const RUN_HERE: &[&str] = &[$($($name),+),+];
        $(
            #[test]
            fn $test() {
                end_to_end!(|| hold(&[$($name),+]));
            }
        )+
    };
}

scenarios! {
    a_leafs_path_fails_and_a_star_center_dies_without_controllers: "leaf-path" "center-dies",
    standbys_and_the_root_die_without_controllers: "standby-dies" "root-dies",
    a_dead_star_center_and_a_dead_root_are_replaced_and_return: "center-replaced" "root-replaced",
    root_and_star_center_die_with_and_without_controllers: "both-replaced" "root-and-center-die",
    centers_are_drained_and_moved: "drain" "move-pool-center" "move-center",
    centers_are_moved_among_few_hosts: "few-hosts",
    resilience_is_switched_and_single_stars_are_repaired: "resilience" "single-dies",
    a_management_outage_moves_nothing: "management-cut",
    a_gre_network_recovers: "gre",
    a_geneve_network_recovers: "geneve",
}

#[test]
fn every_scenario_is_run_by_a_test_or_by_the_benchmark_alone() {
    let of_tests = SCENARIOS.iter().filter(|scenario| !scenario.is_bench_only);
    let run_here: BTreeSet<&str> = RUN_HERE.iter().copied().collect();
    assert_eq!(of_tests.map(|scenario| scenario.name).collect::<BTreeSet<_>>(), run_here);
    assert!(SCENARIOS.is_sorted_by(|one, next| one.name < next.name), "the names are sorted and unique");
}

/// Runs scenarios one after the other, inside of the sandbox.
fn hold(names: &[&str]) -> Result<()> {
    let scenarios = names.iter().map(|name| Scenario::named(name)).collect::<Result<Vec<_>>>()?;
    // No scenario involves a follower, and heartbeats would compete with the switches.
    let options = RunOptions { controllers: 1, probe_interval: PROBE_INTERVAL, is_long: false, keep: None };
    let seen = scenario::run(&scenarios, &options)?;
    let broken: Vec<String> = seen
        .iter()
        .flat_map(|seen| seen.findings.broken.iter().map(|broken| format!("{}: {broken}", seen.title)))
        .collect();
    assert!(broken.is_empty(), "{}: {}", names.join("+"), broken.join("\n"));
    match seen.iter().find(|seen| !seen.findings.not_measured.is_empty()) {
        Some(seen) => {
            Err(LabError::Busy { what: seen.findings.not_measured.join("; "), lost: seen.control_lost })
        }
        None => Ok(()),
    }
}
