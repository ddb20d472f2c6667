//! Tests restored backups and recovery from one survivor.

use std::collections::BTreeSet;

use asterism_model::{
    NetworkState, NodeId, Operation, Reply, Standing, apply::timeline::EPOCHS_PER_TIMELINE,
};
use asterism_testkit::model::{World, script};

const BEFORE: &str = "
    init lab
    claim c1
    pool p1
    host p1/a 10.0.0.1
    network n1 p1
    adopt n1:vni=1:p1=h1:center=p1
";

fn with(mut world: World, lines: &str) -> World {
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let reply = world.apply(&script::parse(line, &world.state));
        assert!(matches!(reply, Reply::Applied { .. }), "{line}: {reply:?}");
    }
    world
}

fn restore(world: &mut World, old: &NetworkState, members: &[u64]) -> Reply {
    let members = members.iter().copied().map(NodeId).collect();
    world.execute(Operation::RestoreState { state: old.clone().for_restore().into(), members })
}

#[test]
fn a_restore_removes_later_objects_and_brings_deleted_ones_back() {
    let old = World::of(BEFORE).state;
    let mut world = with(World { state: old.clone() }, "delete n1\nnetwork n2 p1\nremove p1/a force");
    assert!(matches!(restore(&mut world, &old, &[1]), Reply::Applied { .. }));
    let state = &world.state;
    assert_eq!(state.networks(), old.networks());
    assert_eq!((state.hosts(), state.topologies()), (old.hosts(), old.topologies()));
}

#[test]
fn the_epoch_is_raised_above_both_timelines_permanently() {
    let old = World::of(BEFORE).state;
    let mut world = with(World { state: old.clone() }, "claim c2\nclaim c3");
    restore(&mut world, &old, &[1]);
    assert_eq!((world.state.epoch(), world.state.timeline()), (EPOCHS_PER_TIMELINE, 1));
    let mut world = with(world, "claim c1");
    assert_eq!(world.state.epoch(), EPOCHS_PER_TIMELINE + 1);
    // A backup of a timeline that went on elsewhere.
    let elsewhere = with(World { state: world.state.clone() }, "restore c1\nrestore c1\nclaim c9").state;
    restore(&mut world, &elsewhere, &[1]);
    assert_eq!(world.state.timeline(), 4);
}

#[test]
fn ids_of_both_timelines_are_used_up() {
    let old = World::of(BEFORE).state;
    let mut world = with(World { state: old.clone() }, "network n2 p1\nnetwork n3 p1\nhost p1/b 10.0.0.2");
    restore(&mut world, &old, &[1]);
    let world = with(world, "network n2 p1\npool p2");
    let newest = *world.state.networks().keys().max().unwrap();
    assert!(newest.0 > 3 + 4000, "{newest}: the lost timeline may have given out some more");
    assert!(world.state.has_known(asterism_model::NetworkId(3)), "and its rows are ours to take away");
}

#[test]
fn hosts_that_the_backup_lacks_are_leaving_rather_than_forgotten_with_their_tunnels() {
    let old = World::of(BEFORE).state;
    let mut world = with(World { state: old.clone() }, "host p1/b 10.0.0.2\npool p2\nhost p2/a 10.0.1.1");
    restore(&mut world, &old, &[1]);
    let state = &world.state;
    let leaving: BTreeSet<String> = state
        .hosts()
        .values()
        .filter(|host| host.standing == Standing::Leaving)
        .map(|host| state.host_label(host.id))
        .collect();
    assert_eq!(leaving, BTreeSet::from(["p1/b".to_owned(), "p2/a".to_owned()]));
    assert_eq!(state.hosts().len(), 3);
}

#[test]
fn a_retried_request_is_known_over_a_restore() {
    let old = World::of(BEFORE).state;
    let mut world = with(World { state: old.clone() }, "session\ns1#1 pool p2");
    restore(&mut world, &old, &[1]);
    let reply = world.apply(&script::parse("s1#1 pool p2", &world.state));
    assert!(matches!(reply, Reply::Applied { .. }), "{reply:?}");
    assert!(world.state.pool_named(&"p2".parse().unwrap()).is_none(), "and has no second effect");
}

#[test]
fn members_of_today_stay_and_those_that_the_backup_knows_as_removed_stay_away() {
    let old = with(World::of(BEFORE), "retire c2\nretire c3\ndrain-node c9").state;
    let mut world = with(World::of(BEFORE), "drain-node c4\nretire c5");
    restore(&mut world, &old, &[3, 4]);
    let membership = world.state.membership();
    assert_eq!(membership.retired(), &BTreeSet::from([2, 5].map(NodeId)));
    assert_eq!(membership.drained(), &BTreeSet::from([NodeId(4)]));
}

#[test]
fn a_recovered_cluster_shuts_all_others_out_and_keeps_its_networks() {
    let before = with(World::of(BEFORE), "invite c4 10.9.0.4:7400\ndrain-node c1");
    let networks = before.state.networks().clone();
    let world = with(before, "recover c1 c2 c3");
    let membership = world.state.membership();
    assert_eq!(membership.retired(), &BTreeSet::from([2, 3, 4].map(NodeId)));
    assert!(membership.invited().is_empty() && membership.drained().is_empty());
    assert_eq!((world.state.networks(), world.state.timeline()), (&networks, 1));
}

#[test]
fn new_bridges_end_in_a_digit_and_old_ones_keep_their_names_after_upgrade_and_restore() {
    let create =
        |prefix: &str, count| (0..count).map(|it| format!("network {prefix}{it} p1\n")).collect::<String>();
    let bridges = |state: &NetworkState| -> Vec<String> {
        state.networks().values().map(|network| state.bridge_in(network, asterism_model::PoolId(1))).collect()
    };
    let old = with(World::of(BEFORE), &create("old", 10)).state;
    assert_eq!(bridges(&old)[8..], ["ast9", "asta", "astb"]);
    let mut world = with(World { state: old.clone() }, "level 3");
    for _ in ["upgraded", "restored"] {
        world = with(world, &create("new", 100));
        let all = bridges(&world.state);
        assert_eq!((&all[..11], all.len()), (&bridges(&old)[..], 111));
        assert!(all[11..].iter().all(|name| name.ends_with(|last: char| last.is_ascii_digit())), "{all:?}");
        assert!(matches!(restore(&mut world, &old, &[1]), Reply::Applied { .. }));
    }
}

#[test]
fn new_machines_wait_for_the_operator_if_a_host_may_be_newer_than_their_backup() {
    for (extra, shows_in_rows) in [("", true), ("firewall n1 mode=enforce", false)] {
        let old = with(World::of(BEFORE), &format!("level 8\n{extra}"));
        let same = old.state.version().unwrap();
        let mut running = with(World { state: old.state.clone() }, "network n2 p1");
        let newer = running.state.version().unwrap();

        let mut new = World::of("init lab\nlevel 8");
        restore(&mut new, &old.state, &[1]);
        let own = new.state.version().unwrap();
        let holds = [same, newer, own].map(|version| new.state.lacks_changes_on_host(&version));
        assert_eq!(holds, [!shows_in_rows, true, false]);
        let accepted = with(new, "invite c4 10.0.0.4:7400\nrecover c1").state;
        assert!(!accepted.lacks_changes_on_host(&newer));
        assert_eq!(accepted.membership().invited().len(), 1);

        // A running cluster has shown its preview.
        restore(&mut running, &old.state, &[1]);
        assert!(!running.state.lacks_changes_on_host(&newer));
    }
}
