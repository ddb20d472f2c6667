//! Declarative configuration: export, plan, and the batch that the state applies.

use asterism_model::{
    Command, FeatureLevel, NetworkState, Operation, Refusal, Reply,
    config::{
        Configuration, Identity, Precondition, Prune, Request, Resource, ShapeConfig, TestedAccess, plan,
    },
    stored::{decode_command, encode_command},
};
use asterism_testkit::model::{World, generate::reachable_state, script};
use expect_test::expect;
use proptest::prelude::*;
use serde_json::{Value, json};

const NEW: &str = "init lab id=9\nclaim c1\nlevel 3";
const LAB: &str = "
    init lab
    claim c1
    level 3
    pool p1
    pool p2
    host p2/a 10.0.1.1
    host p1/a 10.0.0.1
    host p1/b 10.0.0.2
    network red p1:lan:b p2 prefer=p2
    network blue p1 vni=7
";

fn request(wanted: Value) -> Request {
    Request { wanted: serde_json::from_value(wanted).unwrap(), ..Request::default() }
}

/// A request for the current configuration, with replacements in its JSON.
pub(super) fn edited(world: &World, edits: &[(&str, &str)]) -> Request {
    let text = serde_json::to_string(&Configuration::of(&world.state)).unwrap();
    let text = edits.iter().fold(text, |text, (old, new)| text.replace(old, new));
    request(serde_json::from_str(&text).unwrap())
}

/// A request that restores the state in a new cluster, as its leader would prepare it.
pub(super) fn restoring(state: &NetworkState) -> Request {
    let accesses = state.pools().values().filter_map(|pool| {
        let xapi = pool.xapi()?.clone();
        let tested = TestedAccess { access: xapi.access, inventory: xapi.inventory?, has_new_password: true };
        Some((pool.name.clone(), tested))
    });
    Request {
        wanted: Configuration { identity: Identity::of(state), ..Configuration::of(state) },
        accesses: accesses.collect(),
        tunnel_secret: state.tunnel_secret().cloned(),
        take_over: true,
        ..Request::default()
    }
}

/// The command for a request, as a follower reads it from the log.
fn command(world: &World, request: &Request) -> Command {
    let operation = Operation::Batch(plan(&world.state, request).unwrap().batch.into());
    let command = Command { operation, ..script::parse("by=alice:admin@10.0.0.9 session", &world.state) };
    decode_command(&encode_command(&command)).unwrap()
}

/// `World` checks that the result is valid, and that a refusal changes nothing.
pub(super) fn apply(world: &mut World, request: &Request) -> Result<(), String> {
    let predicted = plan(&world.state, request).map_err(|error| error.to_string())?.outcome.map(drop);
    let result = match world.apply(&command(world, request)) {
        Reply::Applied { .. } => Ok(()),
        Reply::Refused(refusal) => Err(refusal),
    };
    assert_eq!(result, predicted);
    result.map_err(|refusal| refusal.to_string())
}

pub(super) fn run(world: &mut World, line: &str) {
    let reply = world.apply(&script::parse(line, &world.state));
    assert!(matches!(reply, Reply::Applied { .. }), "{line}: {reply:?}");
}

#[test]
fn only_the_result_of_a_batch_must_be_valid() {
    let cases: [&[(&str, &str)]; _] = [
        &[("10.0.0.1", "swap"), ("10.0.0.2", "10.0.0.1"), ("swap", "10.0.0.2")],
        &[("\"lan\"", "\"san\"")],
        &[("1500", "1400"), ("1450", "1350")],
        &[("1500", "9000"), ("1450", "8950")],
        &[("\"10.0.0.", "\"fd00::"), ("\"10.0.1.", "\"fd01::"), ("1450", "1430")],
        &[("enabled", "disabled"), ("4000", "500"), ("extend\":false", "extend\":true"), ("normal", "fast")],
    ];
    for edits in cases {
        let mut world = World::of(LAB);
        let request = edited(&world, edits);
        assert_ne!(Configuration::of(&world.state), request.wanted);
        apply(&mut world, &request).unwrap();
        assert_eq!(Configuration::of(&world.state), request.wanted);
    }
}

#[test]
fn an_invalid_resource_is_named_and_nothing_changes() {
    let edits = [
        ("1450", "1451"),
        ("1500", "1400"),
        ("10.0.0.2", "10.0.0.1"),
        ("vxlan", "gre"),
        ("vni\":7", "vni\":8"),
        ("system", "netdev"),
        ("enabled", "leaving"),
        ("blue", "red"),
        (",\"p2\":{\"transport\":\"lan\"}", ""),
        ("{\"transport\":\"lan\"}", "{}"),
    ];
    let mut world = World::of(LAB);
    let errors = edits.map(|edit| {
        let request = edited(&world, &[("4000", "500"), edit]);
        apply(&mut world, &request).unwrap_err() + "\n"
    });
    expect![[r#"
        network/blue: mtu: 1451 is too large for network `blue`: on transport `lan` of host `p1/a`, the MTU of 1500 less 50 bytes of vxlan leaves 1450
        host/p1/a: mtu: 1450 is too large for network `red`: on transport `lan` of host `p1/a`, the MTU of 1400 less 50 bytes of vxlan leaves 1350
        host/p1/b: ovsdb: tcp:10.0.0.1:6640 is already the endpoint of host `p1/a`; a host can be in one pool only. For another name, use `asterctl host rename` or `asterctl pool rename`
        network/blue: encapsulation: it can't be changed from vxlan to gre; keep it, or remove network/blue first
        network/blue: requested_vni: it can't be changed from 7 to 8; keep it, or remove network/blue first
        host/p1/a: datapath: it can't be changed from system to netdev; keep it, or remove host/p1/a first
        host/p1/a: standing: `leaving` can't be set; expected enabled or disabled
        network/red: name: it is given twice; expected each name once
        network/red: pool `p2` is not part of network `red`; its pools: p1
        network/blue: pools.p1: expected either `transport` or `xapi_network`
    "#]].assert_eq(&errors.concat());
}

#[test]
fn a_preferred_host_cannot_be_removed_while_its_network_is_updated() {
    for force in [false, true] {
        let mut world = World::of(LAB);
        let mut request = Request { prune: Prune::Unlimited, force, ..edited(&world, &[("1450", "1400")]) };
        request.wanted.hosts.remove(1);
        assert!(apply(&mut world, &request).unwrap_err().contains("`p1/b` is the preferred center"));
    }
}

#[test]
fn a_batch_conflicts_only_with_changes_of_its_own_resources() {
    let update =
        request(json!({"networks": [{"name": "blue", "mtu": 1300, "pools": {"p1": {"transport": "lan"}}}]}));
    let refusal = Reply::Refused(Refusal::ConfigurationChanged { resource: "network/blue".parse().unwrap() });
    for (meanwhile, conflicts) in [
        ("claim c2", false),
        ("adopt n2:vni=7:p1=h2:center=p1", false),
        ("update red mtu=1200", false),
        ("disable p1/a", false),
        ("update blue detection=fast", true),
        ("delete blue", true),
    ] {
        let mut world = World::of(LAB);
        let command = command(&world, &update);
        run(&mut world, meanwhile);
        let reply = world.apply(&command);
        assert!(
            if conflicts { reply == refusal } else { matches!(reply, Reply::Applied { .. }) },
            "{meanwhile}"
        );
    }
}

#[test]
fn pruning_conflicts_with_any_change_of_the_configuration() {
    let mut world = World::of(LAB);
    let command =
        command(&world, &Request { prune: Prune::AtMostHalf, ..edited(&world, &[("1450", "1400")]) });
    run(&mut world, "pool p3");
    assert_eq!(
        world.apply(&command),
        Reply::Refused(Refusal::ConfigurationChanged { resource: Resource::Cluster })
    );
}

#[test]
fn a_callers_preconditions_are_checked() {
    let state = World::of(LAB).state;
    let version = Configuration::of(&state).version(&"pool/p1".parse().unwrap()).unwrap();
    for (resource, precondition, holds) in [
        ("pool/p1", Precondition::Version(version.clone()), true),
        ("pool/p2", Precondition::Version(version), false),
        ("host/p1/a", Precondition::Exists, true),
        ("host/p1/z", Precondition::Exists, false),
        ("network/green", Precondition::Absent, true),
        ("network/blue", Precondition::Absent, false),
    ] {
        let preconditions = [(resource.parse().unwrap(), precondition)].into();
        assert_eq!(
            plan(&state, &Request { preconditions, ..Request::default() }).is_ok(),
            holds,
            "{resource}"
        );
    }
}

/// Controllers of different releases must agree on whether a precondition holds.
#[test]
fn versions_are_stable_across_releases() {
    let all = Configuration::of(&World::of(&format!("{LAB}xapi-pool x1 pin=ab")).state);
    expect!["0d151b859f6bcd4587a7ada7ad3751bb"].assert_eq(&all.version(&Resource::Cluster).unwrap());
}

#[test]
fn omitted_fields_keep_a_drain_an_mtu_and_settings() {
    let world =
        World::of(&format!("{LAB}disable p1/a\nupdate blue mtu=1300 resilience=dual\nsettings bfd=500"));
    let request = request(json!({
        "settings": {},
        "hosts": [{"name": "p1/a", "ovsdb": "tcp:10.0.0.1", "transports": {"lan": {"address": "10.0.0.1"}}}],
        "networks": [{"name": "blue", "pools": {"p1": {"transport": "lan"}}}],
    }));
    assert_eq!(plan(&world.state, &request).unwrap().batch.steps(), []);
}

#[test]
fn a_pruned_pool_is_forgotten_with_its_last_host() {
    let mut world = World::of(LAB);
    let mut request = Request { prune: Prune::AtMostHalf, ..request(json!({"pools": [{"name": "p1"}]})) };
    assert!(apply(&mut world, &request).unwrap_err().starts_with("pruning would remove 2 of 2 networks"));
    request.prune = Prune::Unlimited;
    apply(&mut world, &request).unwrap();
    assert!(plan(&world.state, &request).unwrap().batch.is_empty());
    for line in ["host p2/b 10.0.1.2", "network green p2"] {
        let reply = world.apply(&script::parse(line, &world.state));
        assert!(matches!(reply, Reply::Refused(Refusal::PoolIsLeaving { .. })), "{reply:?}");
    }
    run(&mut world, "forget h1");
    assert_eq!(world.state.pools().len(), 1);
}

#[test]
fn the_audit_trail_has_a_summary_and_each_step() {
    let mut world = World::of(LAB);
    for edit in [("1450", "1400"), ("1400", "100"), ("4000", "500")] {
        let request = edited(&world, &[edit]);
        let _ = apply(&mut world, &request);
    }
    let entries = world.state.audit().iter();
    let lines = entries.map(|it| format!("{} {} {} {:?}\n", it.operation, it.subject, it.details, it.result));
    expect![[r#"
        apply_configuration  {"update_network":2} Applied { revision: 9 }
        update_network blue {"change":{"mtu":1400},"network":"blue"} Applied { revision: 9 }
        update_network red {"change":{"mtu":1400},"network":"red"} Applied { revision: 9 }
        apply_configuration  {"update_network":2} Refused { reason: "network/blue: mtu: 100 is too small; expected 576 bytes at least" }
        change_settings  {"bfd_budget":500} Applied { revision: 10 }
    "#]].assert_eq(&lines.collect::<String>());
}

#[test]
fn a_take_over_restores_ids_vnis_and_adopted_bridges_in_a_later_timeline() {
    let lost = World::of(&format!(
        "{LAB}adopt n1:vni=99
        recover c1
        xapi-pool x1
        inventory x1 a#1@10.0.9.1,xenbr1=10.1.9.1 b#2@10.0.9.2,xenbr1=10.1.9.2
        disable x1/a
        take old vni=8 one-star x1:10:xapi0:xenbr1:b
        keys 00112233445566778899aabbccddeeff first
        network secret p1 x1:xenbr1:b encrypted=yes"
    ));
    let request = restoring(&lost.state);
    let again = Request { wanted: request.wanted.clone(), take_over: true, ..Request::default() };
    // The take-over may also follow a first run without it.
    for take_over in [true, false] {
        let mut world = World::of(NEW);
        apply(&mut world, &Request { take_over, ..request.clone() }).unwrap();
        assert_eq!(plan(&world.state, &again).unwrap().batch.is_empty(), take_over);
        apply(&mut world, &again).unwrap();
        assert_eq!(Configuration::of(&world.state), Configuration::of(&lost.state));
        let [old, new] = [&lost, &world].map(|world| Identity::of(&world.state).unwrap());
        assert_eq!((new.cluster_id, new.hosts, new.networks), (old.cluster_id, old.hosts, old.networks));
        assert_eq!(new.timeline, old.timeline + 1);
        assert!(new.last_network_id > old.last_network_id + 4096);
    }
}

#[test]
fn a_file_converts_a_network_and_omits_the_default_shape() {
    let mut world = World::of(LAB);
    let stars = edited(&world, &[]);
    assert!(!serde_json::to_string(&stars.wanted).unwrap().contains("shape"));
    let mesh = edited(&world, &[(r#""blue""#, r#""blue","shape":"mesh""#)]);
    for (request, before, after) in [(mesh, "stars", "mesh"), (stars, "mesh", "stars")] {
        let change = plan(&world.state, &request).unwrap().outcome.unwrap().remove(0);
        let fields = change.fields.iter().map(|it| (&*it.field, it.before.as_deref(), it.after.as_deref()));
        assert_eq!(Vec::from_iter(fields), [("shape", Some(before), Some(after))]);
        assert!(change.impacts[0].text.contains("conversion"));
        apply(&mut world, &request).unwrap();
        let mut restored = World::of(NEW);
        apply(&mut restored, &restoring(&world.state)).unwrap();
        assert_eq!(Configuration::of(&restored.state), request.wanted);
    }
}

#[test]
fn a_take_over_cannot_make_an_adopted_network_a_mesh() {
    let lost = World::of(&format!(
        "{NEW}
        xapi-pool x1
        inventory x1 a#1@10.0.9.1,xenbr1=10.1.9.1
        take old vni=8 one-star x1:10:xapi0:xenbr1:a"
    ));
    let mut request = restoring(&lost.state);
    request.wanted.networks[0].shape = ShapeConfig::Mesh;
    assert!(apply(&mut World::of(NEW), &request).unwrap_err().contains("keeps its shape"));
}

#[test]
fn a_take_over_is_refused_if_ids_conflict() {
    let mut request = restoring(&World::of(LAB).state);
    let mut used = World::of(&format!("{NEW}\npool p1\nnetwork green p1"));
    assert!(apply(&mut used, &request).unwrap_err().contains("the id of network/green conflicts"));
    request.wanted.identity.as_mut().unwrap().hosts.values_mut().for_each(|id| id.0 = 1);
    assert!(apply(&mut World::of(NEW), &request).unwrap_err().contains("expected unique ids"));
}

proptest! {
    #[test]
    fn applying_an_export_changes_nothing(state in reachable_state()) {
        if state.cluster().is_some() {
            let request = Request { wanted: Configuration::of(&state), prune: Prune::AtMostHalf, ..Request::default() };
            prop_assert!(plan(&state, &request).unwrap().batch.is_empty());
        }
    }

    #[test]
    fn any_configuration_is_reached_or_refused_as_a_whole(from in reachable_state(), to in reachable_state(), force: bool) {
        if from.cluster().is_some() {
            let mut world = World { state: from };
            run(&mut world, &format!("level {}", FeatureLevel::HIGHEST));
            let request = Request { wanted: Configuration::of(&to), prune: Prune::Unlimited, force, ..Request::default() };
            if apply(&mut world, &request).is_ok() {
                prop_assert!(plan(&world.state, &request).unwrap().batch.is_empty());
            }
        }
    }
}
