//! A configuration that omits a field never lowers protection, and a firewall fails closed from level 8 on.

use asterism_model::{
    Reply,
    config::{Configuration, Request},
    firewall::FailMode,
};
use asterism_testkit::model::{World, script};
use serde_json::{Value, json};

use super::config::apply;

const POOL: &str = "init lab\nclaim c1\nlevel 8\npool p1\nkeys ab";

/// Applies the network `n` with these keys, and returns it as exported.
fn put(world: &mut World, mut network: Value) -> Result<Value, String> {
    network["name"] = json!("n");
    network["pools"] = json!({ "p1": { "transport": "lan" } });
    let wanted = serde_json::from_value(json!({ "networks": [network] })).unwrap();
    apply(world, &Request { wanted, ..Request::default() })?;
    Ok(serde_json::to_value(Configuration::of(&world.state)).unwrap()["networks"][0].clone())
}

#[test]
fn encryption_ends_only_with_false() {
    let mut world = World::of(&format!("{POOL}\nnetwork n p1 encrypted=yes by=certificates"));
    let kept = put(&mut world, json!({ "description": "new" })).unwrap();
    assert_eq!([&kept["is_encrypted"], &kept["authentication"]], [&json!(true), &json!("certificates")]);
    assert_ne!(put(&mut world, json!({ "is_encrypted": false })).unwrap()["is_encrypted"], true);
}

#[test]
fn a_firewall_keeps_what_restricts_vms_until_it_is_lifted() {
    let mut world = World::of(POOL);
    let subnet = json!({ "prefix": "10.7.0.0/24" });
    let deny = json!({ "name": "a", "action": "deny", "from": "any", "to": "any", "ports": ["icmp"] });
    let strict = json!({
        "mode": "enforce", "default": "allow", "rules": [deny], "limits": { "max_macs": 3 },
        "addresses": { "vm:db": ["10.7.0.2"] }, "assigned_addresses": true,
    });
    let first = put(&mut world, json!({ "subnet": subnet, "firewall": strict })).unwrap();
    assert_eq!(first["firewall"]["fail"], "closed");

    let mut firewall = json!({ "mode": "enforce", "default": "allow" });
    let refusal = put(&mut world, json!({ "subnet": subnet, "firewall": firewall })).unwrap_err();
    assert!(refusal.contains("firewall.rules"), "{refusal}");
    firewall["rules"] = json!([deny]);
    assert!(put(&mut world, json!({ "firewall": firewall })).unwrap_err().contains("subnet"));
    assert_eq!(put(&mut world, json!({ "subnet": subnet, "firewall": firewall })), Ok(first));

    let lifted = json!({
        "mode": "enforce", "default": "allow", "rules": [], "limits": "none", "addresses": {},
        "assigned_addresses": false,
    });
    put(&mut world, json!({ "firewall": lifted })).unwrap();
    let policy = world.state.networks().values().next().unwrap().policy().unwrap();
    assert!(policy.limits.is_none() && policy.addresses.is_empty() && policy.rules.is_empty());
}

#[test]
fn finalizing_closes_each_firewall_and_a_rule_then_needs_a_mode() {
    let mut world =
        World::of("init lab\nlevel 7\npool p1\nnetwork n p1\nnetwork m p1\nfirewall n mode=enforce\nlevel 8");
    let network = world.state.network_named(&"n".parse().unwrap()).unwrap();
    assert_eq!(network.policy().unwrap().fail, FailMode::Closed);
    let edit = r#"json {"change_firewall":{"network":"m","edits":[{"default":"deny"}]}}"#;
    let reply = world.apply(&script::parse(edit, &world.state));
    assert!(matches!(&reply, Reply::Refused(it) if it.to_string().contains("--mode")), "{reply:?}");
}
