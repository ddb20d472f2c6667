//! Replays the recordings of xapi 26.1.4 whose pools had other objects too. No exchange may differ.

use std::{fs, net::SocketAddr, path::Path, thread};

use asterism_xapi_sim::{Simulator, Value};
use serde_json::Value as Json;

use super::{compare::Comparison, names::Names, version_26};
use crate::support;

#[test]
fn vlans() {
    let nic = "Pool-wide network 3";
    replay(
        "19-vlan",
        &[(6, "h1", nic), (15, "h2", nic), (19, "h2", "vlan101"), (20, "h1", "vlan101")],
        &pool(),
    );
}

#[test]
fn a_bond_under_a_vlan_orphans_its_tunnel() {
    replay(
        "20-vlan-transport",
        &[(3, "h1", "Pool-wide network 2"), (4, "h1", "Pool-wide network 3")],
        &pool(),
    );
}

#[test]
fn concurrent_calls() {
    let (pool, transport) = (pool(), "Pool-wide network 1");
    // The recorded host already had `tunnel0`.
    let earlier = [pool.pif("h2", transport), pool.network("Host internal management network")];
    pool.call("tunnel.create", earlier.map(Value::text).into()).unwrap();
    pool.race_tunnel_creations();
    replay("21-concurrent", &[(17, "h2", transport)], &pool);
}

fn pool() -> Simulator {
    version_26::start("pool-a", 1, &[1, 2])
}

fn reference(tag: &str, number: u8) -> String {
    format!("OpaqueRef:{tag:0<8}-0000-0000-0000-{number:012}")
}

/// `pifs` gives the host and the network of the recording's PIFs, by their numbers.
fn replay(name: &str, pifs: &[(u8, &str, &str)], pool: &Simulator) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/wire/26.1.4/{name}.jsonl"));
    let lines: Vec<Json> =
        fs::read_to_string(file).unwrap().lines().map(|line| line.parse().unwrap()).collect();
    let master = SocketAddr::new([127, 0, 0, 11].into(), pool.port());
    let (mut names, mut differences) = (Names::default(), Vec::new());
    for together in lines.chunk_by(|one, next| one["sent_ms"] == next["sent_ms"]) {
        match together[0]["control"]["op"].as_str() {
            Some("power_cut") => pool.crash_host("h2"),
            Some(_) => pool.boot_host("h2"),
            None => {
                // The recordings wait for the collector.
                pool.edit(|database| database.collect_garbage());
                let answers: Vec<_> = thread::scope(|scope| {
                    let requests = together.iter().map(|line| names.translate(&line["request"].to_string()));
                    let calls =
                        requests.map(|it| scope.spawn(move || support::post(master, "/jsonrpc", &it)));
                    Vec::from_iter(calls).into_iter().map(|call| call.join().unwrap()).collect()
                });
                learn(&mut names, pool, pifs, &lines);
                for (line, answer) in together.iter().zip(answers) {
                    let mut comparison = Comparison::of_26(&mut names);
                    comparison.answers(line, &answer);
                    differences
                        .extend(comparison.differences.iter().map(|it| format!("{}: {it}", line["seq"])));
                }
            }
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

/// Maps the references that first appear in requests, or in sets.
fn learn(names: &mut Names, pool: &Simulator, pifs: &[(u8, &str, &str)], lines: &[Json]) {
    let database = pool.database();
    for number in [1, 2] {
        names.learn(&reference("host", number), &pool.host(&format!("h{number}")));
    }
    for (number, host, label) in pifs {
        let network = database.find_by_name("network", label).unwrap_or_default();
        if !database.texts("network", &network, "PIFs").is_empty() {
            names.learn(&reference("pif", *number), &pool.pif(host, label));
        }
    }
    for line in lines {
        let tunnel = line["response"]["result"]["tunnel_access_PIF_of"][0].as_str();
        if let Some(ours) = tunnel.and_then(|tunnel| names.ours(tunnel)).cloned() {
            names.learn(
                line["request"]["params"][1].as_str().unwrap(),
                database.text("tunnel", &ours, "access_PIF"),
            );
        }
    }
}
