//! Tests the states that a real xapi showed during starts and bond changes, and with an orphaned tunnel.

use std::thread;

use super::*;

const MANAGEMENT: &str = "Pool-wide network associated with eth0";

/// Only the master has a VLAN, and a tunnel of `blue` over it.
fn with_vlan(time_factor: f64) -> Simulator {
    let pool = start(time_factor, Listen::http(0));
    pool.add_vlan("h1", MANAGEMENT, 32, "vlan").unwrap();
    pool.set_address("h1", "vlan", Some(([127, 32, 0, 1].into(), 24)));
    Client::of(&pool, "h1").result("network.create", json!([{ "name_label": "blue", "other_config": {} }]));
    pool.call("tunnel.create", tunnel(&pool, "h1", "vlan")).unwrap();
    pool
}

fn tunnel(pool: &Simulator, host: &str, transport: &str) -> Vec<Value> {
    [pool.pif(host, transport), pool.network("blue")].map(Value::text).into()
}

#[test]
fn a_starting_member_is_disabled_then_enabled_and_then_copies_vlans_and_tunnels() {
    let pool = with_vlan(2.0);
    let (member, mut seen) = (pool.host("h2"), Vec::new());
    pool.restart_toolstack("h2");
    until("the tunnel is copied", || {
        seen.push(pool.edit(|it| (it.is_true("host", &member, "enabled"), it.refs("tunnel").len())));
        seen.ends_with(&[(true, 2)])
    });
    assert!(seen[0] == (false, 1) && !seen.contains(&(false, 2)), "{seen:?}");
    assert_eq!(pool.database().text("PIF", &pool.pif("h2", "vlan"), "IP"), "");
}

#[test]
fn a_bond_change_shows_no_management_address_and_then_an_unplugged_vlan() {
    let pool = with_vlan(0.1);
    let (host, old) = (pool.host("h1"), pool.pif("h1", "vlan"));
    let address = || pool.edit(|it| it.text("host", &host, "address").to_owned());
    let before = address();
    let administrator = pool.clone();
    thread::spawn(move || administrator.bond("h1", ["eth0", "eth2"], "bond"));
    until("the address is gone", || address().is_empty());
    until("the old VLAN is unplugged", || {
        pool.edit(|it| it.has("PIF", &old) && !it.is_true("PIF", &old, "currently_attached"))
    });
    assert_eq!(address(), before);
}

#[test]
fn an_orphan_stops_starts_migrations_and_new_tunnels_on_other_hosts() {
    let pool = with_vlan(100.0);
    for vm in ["web", "db"] {
        pool.create_vm(vm, &["blue"]);
    }
    pool.start_vm("web", "h1").unwrap();
    pool.bond("h1", ["eth0", "eth2"], "bond").unwrap();
    let created = pool.call("tunnel.create", tunnel(&pool, "h2", MANAGEMENT)).map(drop);
    let codes =
        [pool.start_vm("db", "h2"), pool.migrate_vm("web", "h2"), created].map(|it| it.unwrap_err().code);
    assert_eq!(codes, ["OPERATION_NOT_ALLOWED", "HANDLE_INVALID", "HANDLE_INVALID"]);
}
