//! Tests the gates of feature levels.

use std::collections::BTreeSet;

use asterism_model::{
    FeatureLevel, NetworkState, Operation, Refusal, Reply,
    level::{FEATURES, opened_after},
};
use asterism_testkit::model::{World, script};

/// The operations that every version knows. Never a new one: a new one gets a gate in `FEATURES`.
const OF_LEVEL_1: &[&str] = &[
    "InitCluster",
    "OpenSession",
    "ClaimEpoch",
    "AddPool",
    "AddXapiPool",
    "ChangeXapiAccess",
    "RemovePool",
    "RecordInventory",
    "AddHost",
    "EnableHost",
    "DisableHost",
    "RemoveHost",
    "ForgetHost",
    "RecordUplinks",
    "ReportDivergence",
    "ChangeSettings",
    "CreateNetwork",
    "UpdateNetwork",
    "DeleteNetwork",
    "AdoptNetworks",
    "ReleaseNetwork",
    "ForgetNetwork",
    "MoveCenter",
    "MovePoolCenter",
    "RecordDenied",
    "ChangeMembers",
    "RestoreState",
    "RecoverCluster",
    "AdoptTopology",
];

/// Raising the level is proposed only when no older replica is left.
const RAISES: &str = "RaiseLevel";

#[test]
fn every_operation_that_older_versions_do_not_know_has_a_gate() {
    let declared =
        crate::stored::variants_of(include_str!("../../src/state/requests/command.rs"), "Operation");
    let known: BTreeSet<String> = OF_LEVEL_1.iter().chain(&[RAISES]).map(|name| (*name).to_owned()).collect();
    assert!(known.is_subset(&declared), "{known:?}");
    let gates = include_str!("../../src/state/cluster/level.rs");
    for newer in declared.difference(&known) {
        let gate = format!("Operation::{newer}");
        assert!(gates.contains(&gate), "{newer}: add a line to FEATURES of src/state/cluster/level.rs");
    }
}

#[test]
fn no_gate_is_declared_outside_the_list_of_features() {
    let lines = include_str!("../../src/state/cluster/level.rs").lines();
    let constants = lines.filter_map(|line| Some(line.split_once("const ")?.1.split_once(':')?.0));
    assert_eq!(Vec::from_iter(constants), ["FIRST", "HIGHEST", "FEATURES", "$constant"]);
}

#[test]
fn the_highest_level_opens_something_and_none_is_above_it() {
    assert!(FEATURES.iter().all(|feature| feature.level <= FeatureLevel::HIGHEST));
    assert!(FEATURES.iter().any(|feature| feature.level == FeatureLevel::HIGHEST));
    assert_eq!(opened_after(FeatureLevel::HIGHEST).count(), 0);
    assert_eq!(opened_after(FeatureLevel::FIRST).count(), FEATURES.len());
}

#[test]
fn secrets_that_were_changed_meanwhile_keep_what_they_hold() {
    let mut world = World::of("init lab\nxapi-pool x1\nxapi-pool x2\nlevel 2");
    let reseal = script::parse("reseal 00ff 1:77>00ff:22 1:00>00ff:33", &world.state);
    world.apply(&reseal);
    let sealed: Vec<String> = world.state.secrets().map(|(_, secret)| secret.sealed.clone()).collect();
    assert_eq!(sealed, ["33", "33"]);
    world.apply(&script::parse("reseal 00ee 1:00>00ee:44", &world.state));
    assert!(world.state.secrets().all(|(_, secret)| secret.key == "00ff"));
    assert_eq!(world.state.secrets_key(), Some("00ee"));
}

/// Replicas of level 1 would not remember it, and have another state then.
#[test]
fn a_pool_remembers_its_networks_from_level_2_on() {
    let has_carried = |state: &NetworkState| -> Vec<bool> {
        state.pools().values().filter_map(|pool| pool.xapi()).map(|xapi| xapi.has_carried).collect()
    };
    let mut world = World::of("init lab\nxapi-pool x1\nxapi-pool x2\nnetwork n x1:xenbr1");
    assert_eq!(has_carried(&world.state), [false, false]);
    for (line, expected) in
        [("level 2", [true, false]), ("network m x2:xenbr1", [true, true]), ("delete n", [true, true])]
    {
        world.apply(&script::parse(line, &world.state));
        assert_eq!(has_carried(&world.state), expected, "{line}");
    }
}

/// A restore keeps the level of the current replicas, not that of the backup.
#[test]
fn a_backup_of_a_newer_version_waits_for_the_level_and_an_old_one_lowers_none() {
    let restore = |state: &NetworkState| Operation::RestoreState {
        state: state.clone().for_restore().into(),
        members: BTreeSet::new(),
    };
    let old = World::of("init lab\nclaim c1").state;
    let mut new = World::of("init lab\nclaim c1\nlevel 3");
    let mut behind = World { state: old.clone() };
    let refused = behind.execute(restore(&new.state));
    assert!(matches!(refused, Reply::Refused(Refusal::FeatureClosed { .. })), "{refused:?}");
    assert!(matches!(new.execute(restore(&old)), Reply::Applied { .. }));
    assert_eq!(new.state.level().number(), 3);
}
