//! Tests the gates of feature levels.

use std::collections::BTreeSet;

use asterism_model::{
    Detection, FEATURES, FeatureLevel, NetworkState, Operation, Refusal, Reply, opened_after,
    trunk::TunnelMode,
};
use asterism_testkit::model::{World, script, state, state_at};

/// The operations that 0.4.0 knows. Never a new one: a new one gets a gate in `FEATURES`.
const OF_THE_FLOOR: &str = "InitCluster OpenSession ClaimEpoch AddPool AddXapiPool ChangeXapiAccess
    RemovePool RecordInventory RecordPoolReport AddHost UpdateHost UndrainHost DrainHost RemoveHost
    ForgetHost RecordUplinks RecordProtectedPorts LimitBfd RecordSickness SetBfdMultiplier RecordGuard
    TurnTunnelKeys ReportDivergence CorrectClock ChangeSettings SetBfdSecret RaiseLevel ResealSecrets
    CreateNetwork UpdateNetwork DeleteNetwork RestoreNetwork RenameNetwork RenameHost RenamePool
    ChangeFirewall RecordMembers RecordLostRules Batch AdoptNetworks ReleaseNetwork ForgetNetwork
    BindGateway ExtendNetwork MoveCenter MovePoolCenter RecordDenied RecordCertificate RevokeCertificate
    IssueToken UseToken RecordHistory RecordAlarms SilenceAlarm ChangeWebhook RecordDelivery RecordSeen
    ChangeMembers RestoreState RecoverCluster AdoptTopology";

#[test]
fn every_operation_that_older_versions_do_not_know_has_a_gate() {
    let declared =
        crate::stored::variants_of(include_str!("../../src/state/requests/command.rs"), "Operation");
    let known: BTreeSet<String> = OF_THE_FLOOR.split_whitespace().map(str::to_owned).collect();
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
    assert_eq!(Vec::from_iter(constants), ["FIRST", "FLOOR", "HIGHEST", "FEATURES", "$constant"]);
}

#[test]
fn the_highest_level_opens_something_and_none_is_above_it() {
    assert!(FEATURES.iter().all(|feature| feature.level <= FeatureLevel::HIGHEST));
    assert!(FEATURES.iter().any(|feature| feature.level == FeatureLevel::HIGHEST));
    assert_eq!(opened_after(FeatureLevel::HIGHEST).count(), 0);
    assert_eq!(opened_after(FeatureLevel::FLOOR).count(), FEATURES.len());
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

/// Controllers of level 1 would not remember it, and have another state then.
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

/// A restore keeps the level of the current controllers, not that of the backup.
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

fn check_open(state: &NetworkState, line: &str) -> Result<(), Refusal> {
    state.check_open(&script::parse(line, state).operation)
}

#[test]
fn below_the_floor_only_the_way_up_enters_the_log() {
    let old = World::of("init lab\nlevel 6").state;
    for line in ["claim c1", "session", "level 7", "retire c2"] {
        assert_eq!(check_open(&old, line), Ok(()), "{line}");
    }
    for line in ["pool p", "correct-clock 1", "renew c3 10.0.0.3:7400"] {
        assert!(matches!(check_open(&old, line), Err(Refusal::FeatureClosed { .. })), "{line}");
        assert_eq!(check_open(&state_at(FeatureLevel::FLOOR, ""), line), Ok(()), "{line}");
    }
}

#[test]
fn fast_detection_is_refused_by_name() {
    let state = state("pool p\nnetwork n p");
    for line in ["network n p detection=fast", "update n detection=fast"] {
        assert_eq!(check_open(&state, line), Err(Refusal::FastDetection { network: "n".parse().unwrap() }));
    }
    assert_eq!(check_open(&state, "update n detection=normal"), Ok(()));
}

#[test]
fn finalizing_and_restoring_change_the_defaults_and_keep_each_networks_tunnels() {
    let old = state_at(
        FeatureLevel::FLOOR,
        "pool p\nhost p/a 10.0.0.1\nuplinks h1 one\nprotected-ports h1 missing
        network own p detection=fast\nnetwork gone p detection=fast\ndelete gone
        network shared p tunnels=shared detection=fast",
    );
    let finalize = Operation::RaiseLevel { level: FeatureLevel::HIGHEST };
    let restore = Operation::RestoreState { state: old.clone().for_restore().into(), members: [].into() };
    for (state, operation) in [(old.clone(), finalize), (state(""), restore)] {
        let mut world = World { state };
        world.execute(operation);
        assert!(world.state.trunks().keys().eq(old.trunks().keys()));
        for line in [
            "undelete gone",
            "network new p",
            "network large p mtu=1450",
            "network fixed p vni=7",
            "network mesh p shape=mesh",
        ] {
            let reply = world.apply(&script::parse(line, &world.state));
            assert!(matches!(reply, Reply::Applied { .. }), "{line}: {reply:?}");
        }
        let networks = || world.state.networks().values();
        assert!(networks().all(|network| network.detection == Detection::Normal));
        let sharing = networks().filter(|network| network.tunnels == TunnelMode::Shared);
        assert_eq!(Vec::from_iter(sharing.map(|network| network.name.as_str())), ["shared", "new", "mesh"]);
    }
}
