//! Runs each scenario once in its short form, and checks all its promises.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use asterism_lab::scenario::{self, RunOptions, Scenario};
use asterism_lab::{LabError, Result, end_to_end, files};

/// Probes cause most of the switches' load. The promised gaps are multiples of this interval.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// Declares a test for each scenario file, and the list of them all.
macro_rules! scenarios {
    ($($test:ident: $file:literal,)+) => {
        const RUN_HERE: &[&str] = &[$($file),+];
        $(
            #[test]
            fn $test() {
                end_to_end!(|| holds($file));
            }
        )+
    };
}

scenarios! {
    a_star_center_dies_without_controllers: "center-dies",
    the_root_dies_without_controllers: "root-dies",
    root_and_star_center_die_without_controllers: "root-and-center-die",
    standbys_die: "standby-dies",
    a_leaf_uses_the_standby_when_its_path_is_cut: "leaf-path",
    hosts_return_from_detours: "detour",
    a_dead_star_center_is_replaced_and_returns: "center-replaced",
    a_dead_root_is_replaced_and_returns: "root-replaced",
    root_and_star_center_are_replaced_and_return: "both-replaced",
    centers_are_drained_and_undrained: "drain",
    star_centers_are_moved: "move-center",
    the_pool_center_is_moved: "move-pool-center",
    centers_are_moved_among_few_hosts: "few-hosts",
    resilience_is_switched: "resilience",
    single_stars_are_repaired_by_controllers: "single-dies",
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

/// Runs a scenario, inside of the sandbox.
fn holds(name: &str) -> Result<()> {
    let mut scenario = read(name)?;
    // No scenario involves a follower, and heartbeats would compete with the switches.
    scenario.size.controllers = 1;
    let options = RunOptions { probe_interval: Some(PROBE_INTERVAL), ..RunOptions::default() };
    let seen = scenario::run(&scenario, &options, &mut |text| eprintln!("{text}"))?;
    let broken: Vec<String> = seen
        .iter()
        .flat_map(|seen| seen.broken.iter().map(|broken| format!("{}: {broken}", seen.title)))
        .collect();
    assert!(broken.is_empty(), "{name}: {}", broken.join("\n"));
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
