//! Measures how long waiting clients keep Raft's thread from a heartbeat: `make bench ONLY=waits`.
//!
//! The hosts are OVSDB servers without switches. The benchmark reports all tunnels as up, except one, so no
//! wait ends. Raft's thread also answers `/healthz`, so a heartbeat would have waited as long as that answer.

#![allow(clippy::print_stdout, clippy::unwrap_used)]

use std::{
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

use asterism_api::v1;
use asterism_client::{
    input::Stage,
    wait::{Wait, goals},
};
use asterism_model::config::Configuration;
use asterism_rig::{Cluster, ports};
use asterism_testkit::ovsdb_server::{Server, run};
use serde_json::{Value, json};
use tokio::task::JoinSet;

#[tokio::main]
async fn main() {
    // Only `cargo bench` passes this. Without it, a short run shows that the benchmark works.
    let is_full = std::env::args().any(|word| word == "--bench");
    let (host_count, network_count, seconds) = if is_full { (64, 1000, 20) } else { (4, 10, 1) };
    let measured = Duration::from_secs(seconds);
    let health = ports::free(1)[0];
    let mut cluster = Cluster::start(1, &format!("metrics.listen = \"{health}\"")).await;
    let hosts: Vec<Server> = (0..host_count).map(|_| Server::start()).collect();
    // In place of a switch, confirm all changes in advance.
    hosts.iter().for_each(|host| drop(host.vsctl(&["set", "Open_vSwitch", ".", "cur_cfg=1000000"])));
    let wait = |stage| Wait { stage, timeout: Some(Duration::from_secs(600)), include_unreachable: true };
    let (start, mut all, mut revision) = (Instant::now(), Vec::new(), 0);
    // The networks are created in steps, since all servers share this machine. The first step lets the leader
    // see that the hosts are alive.
    for networks in (0..=5).map(|step| (network_count * step / 5).max(1)) {
        let json = configuration(&hosts, networks).to_string();
        all = goals::of_configuration(&serde_json::from_str::<Configuration>(&json).unwrap(), false);
        let applied =
            cluster.call(v1::ApplyConfigurationRequest { json, ..Default::default() }).await.unwrap();
        revision = applied.receipt.unwrap().revision;
        wait(Stage::Programmed).until(&mut cluster.client, revision, all.clone(), |_| ()).await.unwrap();
        hosts.iter().for_each(|host| report(host, "bfd", ["enable", "true"], "up"));
        eprintln!("{networks} networks after {:.0?}", start.elapsed());
    }
    wait(Stage::Verified).until(&mut cluster.client, revision, all.clone(), |_| ()).await.unwrap();
    report(&hosts[host_count - 1], "options", ["key", &network_count.to_string()], "down");
    sleep(measured);

    println!("{network_count} networks over {host_count} hosts: delay of Raft's thread, ms");
    println!("{:>8} {:>14} {:>8} {:>8} {:>8}", "clients", "waiting for", "median", "p99", "longest");
    let one = &all[all.len() - 1..];
    for (clients, what, goals) in
        [(0, "-", one), (32, "one network", one), (1, "everything", &all), (32, "everything", &all)]
    {
        let mut waiting = JoinSet::new();
        for _ in 0..clients {
            let (mut client, goals) = (cluster.client.clone(), goals.to_vec());
            waiting.spawn(
                async move { wait(Stage::Verified).until(&mut client, revision, goals, |_| ()).await },
            );
        }
        sleep(Duration::from_secs(2));
        let delays = delays(health, measured);
        assert!(waiting.try_join_next().is_none(), "a wait has ended");
        let [median, p99, longest] =
            [50, 99, 100].map(|percent| delays[(delays.len() - 1) * percent / 100].as_secs_f64() * 1e3);
        println!("{clients:>8} {what:>14} {median:>8.1} {p99:>8.1} {longest:>8.1}");
    }
}

/// Sets the BFD state of the tunnels that have this pair in this column.
fn report(host: &Server, column: &str, pair: [&str; 2], state: &str) {
    let status = json!({"bfd_status": ["map", [["state", state], ["flap_count", "1"]]]});
    let selected = json!([[column, "includes", ["map", [pair]]]]);
    let update =
        json!(["Open_vSwitch", {"op": "update", "table": "Interface", "where": selected, "row": status}]);
    run(Command::new("ovsdb-client").args([
        "transact",
        &host.unix_endpoint().to_string(),
        &update.to_string(),
    ]));
}

fn configuration(servers: &[Server], networks: usize) -> Value {
    let hosts = servers.iter().zip(1..).map(|(server, number)| {
        let transports = json!({"lan": {"address": format!("10.20.1.{number}")}});
        json!({"name": format!("p/h{number}"), "ovsdb": server.endpoint().to_string(), "transports": transports})
    });
    let networks = (1..=networks).map(|number| {
        // The last host is a leaf of the last network.
        let pools =
            json!({"p": {"transport": "lan", "preferred_host": format!("h{}", number % servers.len() + 1)}});
        json!({"name": format!("n{number}"), "requested_vni": number, "resilience": "single", "pools": pools})
    });
    json!({"pools": [{"name": "p"}], "hosts": Vec::from_iter(hosts), "networks": Vec::from_iter(networks)})
}

/// Sorted.
fn delays(health: SocketAddr, measured: Duration) -> Vec<Duration> {
    let (start, mut delays) = (Instant::now(), Vec::new());
    while start.elapsed() < measured {
        let asked = Instant::now();
        let mut stream = TcpStream::connect(health).unwrap();
        stream.write_all(b"GET /healthz HTTP/1.0\r\n\r\n").unwrap();
        stream.read_exact(&mut [0]).unwrap();
        delays.push(asked.elapsed());
        sleep(Duration::from_millis(5));
    }
    delays.sort();
    delays
}
