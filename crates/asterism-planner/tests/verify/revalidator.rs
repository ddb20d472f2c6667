//! `max-revalidator`: what the leader writes, and the notes where the value is too high.

use asterism_model::revalidator::Revalidator;
use asterism_planner::{Targets, drift};

use super::*;

const A: HostId = HostId(1);
const DUAL: &str = "network n p resilience=dual";

/// Three hosts without a value, after these commands.
fn unset_hosts(level: u32, lines: &[&str]) -> World {
    let mut world =
        World::of(&format!("level {level}\npool p\nhost p/a 10.0.0.1\nhost p/b 10.0.0.2\nhost p/c 10.0.0.3"));
    world.hosts.values_mut().for_each(|host| host.rows.revalidator = Revalidator::default());
    world.elect();
    world.settle();
    lines.iter().for_each(|line| operate(&mut world, line));
    world
}

fn operate(world: &mut World, line: &str) {
    let reply = world.operate(line);
    assert!(!matches!(reply, asterism_model::Reply::Refused(_)), "{line}: {reply:?}");
    world.settle();
}

/// An administrator sets or removes the value on `p/a`.
fn administer(world: &mut World, value: Option<&str>) {
    world.hosts.get_mut(&A).unwrap().edit(|rows| rows.revalidator.value = value.map(Into::into));
    world.changed(A);
    world.settle();
}

fn shown(world: &World) -> Revalidator {
    world.hosts[&A].rows.revalidator.clone()
}

fn unmarked(value: &str) -> Revalidator {
    Revalidator { value: Some(value.into()), is_marked: false }
}

/// Each note's cause and remedy.
fn notes(world: &World) -> String {
    let found = found(world, None).problems.into_iter().filter(|it| it.kind == Kind::LateLearning);
    let line = |it: Problem| {
        assert_eq!((it.severity, it.harm), (Severity::Note, asterism_model::problem::Harm::None));
        format!("{}; {}\n", it.text.split_once(": without a leader, ").unwrap().0, it.remedy)
    };
    found.map(line).collect()
}

#[test]
fn the_value_comes_with_the_first_network_and_goes_with_the_last() {
    let mut world = unset_hosts(7, &[]);
    assert_eq!(shown(&world), Revalidator::default());
    for line in [DUAL, "network m p", "delete n"] {
        operate(&mut world, line);
        assert_eq!((shown(&world), notes(&world)), (Revalidator::ours(), String::new()), "{line}");
    }
    operate(&mut world, "delete m");
    assert_eq!(shown(&world), Revalidator::default());
}

#[test]
fn a_removed_host_loses_the_value() {
    let world = unset_hosts(7, &[DUAL, "remove p/a"]);
    assert!(!world.state().hosts().contains_key(&A));
    assert_eq!(shown(&world), Revalidator::default());
}

#[test]
fn an_emptied_host_never_has_tunnels_without_the_value() {
    let mut world = unset_hosts(7, &[DUAL]);
    world.hosts.get_mut(&A).unwrap().lag = 100;
    world.empty(A);
    world.settle();
    let host = &world.hosts[&A];
    assert!(!host.rows.bridges.is_empty());
    for rows in host.earlier.iter().chain([&host.rows]) {
        assert_eq!(rows.revalidator.is_ours(), !rows.bridges.is_empty());
    }
}

#[test]
fn an_administrators_value_stays_and_a_removed_one_returns() {
    let mut world = unset_hosts(7, &[DUAL]);
    administer(&mut world, None);
    assert_eq!(shown(&world), Revalidator::ours());
    for value in ["300", "100"] {
        administer(&mut world, Some(value));
        assert_eq!(shown(&world), unmarked(value));
    }
    operate(&mut world, "delete n");
    assert_eq!(shown(&world), unmarked("100"));
}

#[test]
fn each_reason_for_an_unset_value_has_its_remedy() {
    let mut world = unset_hosts(6, &[DUAL, "network m p resilience=dual tunnels=shared mtu=1400"]);
    let mut all = notes(&world);
    for line in ["level 7", "settings set-max-revalidator=false"] {
        operate(&mut world, line);
        all += &notes(&world);
    }
    operate(&mut world, "settings set-max-revalidator=true mode=read-only");
    all += &notes(&world);
    expect![[r#"
        max-revalidator is unset on p/a, p/b, p/c, and its default is too high for m, n; run `asterctl upgrade finalize`; the leader then sets it
        max-revalidator is unset on p/a, p/b, p/c, and its default is too high for m, n; run `asterctl settings --set-max-revalidator on`; the leader then sets it
        max-revalidator is unset on p/a, p/b, p/c, and its default is too high for m, n; run `asterctl settings --mode active`; the leader then sets it
    "#]].assert_eq(&all);

    assert_eq!(shown(&world), Revalidator::default());
    let lines = drift(&Targets::of(world.state()), A, &world.hosts[&A].rows).lines;
    assert_eq!(lines, ["+ other_config:max-revalidator=100"]);
    operate(&mut world, "settings mode=active");
    assert_eq!((shown(&world), notes(&world)), (Revalidator::ours(), String::new()));
}

#[test]
fn a_value_is_too_high_from_two_bfd_intervals_on() {
    let mut world = unset_hosts(7, &[DUAL]);
    // A switch ignores the last two.
    for (value, is_too_high) in [("199", false), ("200", true), ("99", true), ("soon", true)] {
        administer(&mut world, Some(value));
        assert_eq!(notes(&world).contains("in force on p/a is too high for n; run `ovs-vsctl"), is_too_high);
    }
}

#[test]
fn slow_bfd_tolerates_the_default() {
    let networks = Vec::from_iter((0..20).map(|it| format!("network n{it} p resilience=dual")));
    let mut world = unset_hosts(6, &Vec::from_iter(networks.iter().map(String::as_str)));
    let noted = |world: &World| {
        let has_note = |id| found(world, Some(id)).problems.iter().any(|it| it.kind == Kind::LateLearning);
        world.state().networks().keys().filter(|id| has_note(**id)).count()
    };
    // Only the networks of the sentinels are fast.
    assert!((1..=3).contains(&noted(&world)), "{}", notes(&world));
    operate(&mut world, "settings bfd=100000");
    assert_eq!(noted(&world), 20);
}

#[test]
fn no_value_is_low_enough_for_fast_detection() {
    let mut world = unset_hosts(7, &["network n p resilience=dual detection=fast"]);
    expect![[r#"
        no max-revalidator is low enough for the fast detection of n; if that matters, run `asterctl network update n --detection normal`
    "#]].assert_eq(&notes(&world));
    assert!(found(&world, None).is_well());
    operate(&mut world, "update n detection=normal");
    assert_eq!(notes(&world), "");
}

#[test]
fn networks_that_never_fail_over_by_themselves_have_no_note() {
    let world = unset_hosts(6, &["network n p resilience=single detection=fast", "network m p shape=mesh"]);
    assert_eq!(notes(&world), "");
}
