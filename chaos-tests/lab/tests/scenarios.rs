//! Runs each scenario once in its short form, and checks all its promises.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use asterism_lab::scenario::{self, RunOptions, Scenario};
use asterism_lab::{LabError, Result, end_to_end, files};

/// Probes cause most of the switches' load. The promised gaps are multiples of this interval.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// Declares the tests, and the list of their files. The files of one test share a laboratory.
macro_rules! scenarios {
    ($($test:ident: $($file:literal)+,)+) => {
        const RUN_HERE: &[&str] = &[$($($file),+),+];
        $(
            #[test]
            fn $test() {
                end_to_end!(|| hold(&[$($file),+]));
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
    let files = fs::read_dir(directory()).unwrap().map(|entry| entry.unwrap().path());
    let files = files.filter(|file| file.extension().is_some_and(|ending| ending == "txt"));
    let names: BTreeSet<String> =
        files.map(|file| file.file_stem().unwrap().to_str().unwrap().to_owned()).collect();
    let of_tests = names.iter().filter(|name| !read(name).unwrap().is_bench_only);
    let run_here: BTreeSet<&str> = RUN_HERE.iter().copied().collect();
    assert_eq!(of_tests.map(String::as_str).collect::<BTreeSet<_>>(), run_here);
    for name in &names {
        assert!(read(name).unwrap().measures().count() > 0, "{name} measures nothing");
    }
}

/// Runs scenarios one after the other, inside of the sandbox.
fn hold(names: &[&str]) -> Result<()> {
    let scenarios = names.iter().map(|name| read(name)).collect::<Result<Vec<_>>>()?;
    let mut scenario = scenarios.into_iter().reduce(Scenario::then).unwrap();
    // No scenario involves a follower, and heartbeats would compete with the switches.
    scenario.size.controllers = 1;
    let options = RunOptions { probe_interval: Some(PROBE_INTERVAL), ..RunOptions::default() };
    let seen = scenario::run(&scenario, &options, &mut |text| eprintln!("{text}"))?;
    let broken: Vec<String> = seen
        .iter()
        .flat_map(|seen| seen.broken.iter().map(|broken| format!("{}: {broken}", seen.title)))
        .collect();
    assert!(broken.is_empty(), "{}: {}", scenario.name, broken.join("\n"));
    match seen.iter().find(|seen| !seen.not_measured.is_empty()) {
        Some(seen) => Err(LabError::Busy { what: seen.not_measured.join("; "), lost: seen.control_lost }),
        None => Ok(()),
    }
}

fn read(name: &str) -> Result<Scenario> {
    let file = directory().join(format!("{name}.txt"));
    let text = files::read(&file)?;
    scenario::parse(name, &text).map_err(|what| LabError::Invalid { what })
}

fn directory() -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios")
}
