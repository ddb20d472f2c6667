//! Tests that the simulator's faults take effect.
//!
//! A test that a client survives a fault also passes if the fault never happens. Such faults are checked
//! here. The recordings and the tests of the simulator's users check its other behaviour.

mod client;
mod passing_states;

use std::{
    io::ErrorKind,
    net::TcpStream,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    time::Duration,
};

use asterism_xapi_sim::{
    Database, Effect, Fault, HostSpec, ImportOptions, Listen, Outcome, PoolSpec, RecordingAgent, Simulator,
    Value,
};
use client::Client;
use openssl::ssl::{SslConnector, SslMethod, SslVerifyMode};
use serde_json::json;

use crate::support::until;

#[test]
fn a_connection_serves_many_calls_and_the_journal_knows_them() {
    let simulator = pool();
    let mut client = Client::of(&simulator, "h1");
    client.result("pool.get_all", json!([]));
    client.failure("network.get_uuid", json!(["OpaqueRef:nope"]));
    let calls = simulator.calls();
    let shown: Vec<_> = calls.iter().map(|call| (call.method.as_str(), call.originator.as_str())).collect();
    let expected =
        [("session.login_with_password", ""), ("pool.get_all", "test"), ("network.get_uuid", "test")];
    assert_eq!(shown, expected);
    assert_eq!(calls[2].outcome, Outcome::Failure("HANDLE_INVALID".to_owned()));
    assert_eq!(calls[2].host, "h1");
}

#[test]
fn an_answer_can_break_off_in_the_middle_after_the_call_was_carried_out() {
    let simulator = pool();
    let mut client = Client::of(&simulator, "h1");
    for effect in [Effect::Cut, Effect::LoseAnswer] {
        simulator.inject(Fault::new(effect).of_method("network.create").times(1));
        let before = simulator.database().refs("network").len();
        let error = client.call("network.create", json!([{ "other_config": {} }])).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::UnexpectedEof);
        assert_eq!(simulator.database().refs("network").len(), before + 1);
        client = client.reconnect();
    }
}

#[test]
fn an_http_error_leaves_no_trace() {
    let simulator = pool();
    let mut client = Client::of(&simulator, "h1");
    let before = simulator.database().generation();
    simulator.inject(Fault::new(Effect::Status(503)).of_method("network.create").times(1));
    let error = client.call("network.create", json!([{ "other_config": {} }])).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Other, "the page of an HTTP error is no JSON");
    assert_eq!(simulator.database().generation(), before);
}

#[test]
fn a_hanging_call_ends_when_the_fault_is_healed() {
    let simulator = pool();
    let client = Client::of(&simulator, "h1");
    simulator.inject(Fault::new(Effect::Hang).of_method("pool.get_all"));
    let call = client.start("pool.get_all", json!([]));
    until("the call hangs", || simulator.calls_under_way("pool.get_all") == 1);
    client.reconnect().result("host.get_all", json!([]));
    assert!(!call.is_finished());
    simulator.heal();
    assert!(call.join().unwrap().is_err());
    client.reconnect().result("pool.get_all", json!([]));
}

#[test]
fn a_slow_answer_comes_whole() {
    let simulator = pool();
    let mut client = Client::of(&simulator, "h1");
    let delay = Duration::from_millis(30);
    simulator.inject(Fault::new(Effect::Slow(delay)));
    client.result("pool.get_all", json!([]));
    assert!(simulator.calls().last().unwrap().took >= delay);
}

#[test]
fn a_crashed_host_is_silent_and_lives_on_in_the_records_for_ten_minutes() {
    let simulator = pool();
    let mut client = Client::of(&simulator, "h1");
    private_network(&mut client, &simulator, "blue");
    let access = simulator.pif("h2", "blue");
    simulator.crash_host("h2");
    assert!(is_live(&simulator, "h2"), "nobody has noticed");
    // A call to it waits until it is given up, here after less than a second.
    let failure = client.failure("PIF.unplug", json!([access]));
    assert!(["CANNOT_CONTACT_HOST", "HOST_OFFLINE"].contains(&failure[0].as_str()), "{failure:?}");
    until("the host is held for dead", || !is_live(&simulator, "h2"));
    assert_eq!(client.failure("PIF.unplug", json!([access]))[0], "HOST_OFFLINE");
    assert!(is_live(&simulator, "h3"), "the others live");
}

#[test]
fn a_frozen_host_holds_calls_up_until_it_thaws() {
    // Real time: it is not given up while the test lasts.
    let simulator = start(1.0, Listen::http(0));
    let mut client = Client::of(&simulator, "h1");
    private_network(&mut client, &simulator, "blue");
    let access = simulator.pif("h2", "blue");
    simulator.freeze_host("h2");
    let held_up = client.start("PIF.plug", json!([access]));
    until("the call waits", || simulator.calls_under_way("PIF.plug") == 1);
    client.result("PIF.plug", json!([simulator.pif("h3", "blue")]));
    assert!(!held_up.is_finished(), "only the frozen host's call waits");
    simulator.thaw_host("h2");
    assert!(held_up.join().unwrap().unwrap().get("error").is_none());
}

#[test]
fn an_ejected_host_answers_as_another_pool() {
    let simulator = pool();
    let mut client = Client::of(&simulator, "h1");
    let network = private_network(&mut client, &simulator, "blue");
    let own = client.result("pool.get_all_records", json!([]));
    let mut there = Client::at(&simulator, "h3");
    there.call_plainly("system.listMethods", json!([])).unwrap();
    simulator.eject_host("h3");
    assert!(there.call_plainly("pool.get_all", json!([])).is_err(), "its connections ended");
    let database = simulator.database();
    assert_eq!(database.refs("host").len(), 2);
    assert_eq!(database.texts("network", &network, "PIFs").len(), 2);
    let uuid =
        |records: &serde_json::Value| records.as_object().unwrap().values().next().unwrap()["uuid"].clone();
    let mut stray = Client::of(&simulator, "h3");
    let other = stray.result("pool.get_all_records", json!([]));
    assert_ne!(uuid(&own), uuid(&other), "the same password, another pool");
    assert_eq!(stray.result("host.get_all", json!([])).as_array().unwrap().len(), 1);
}

#[test]
fn an_import_fails_whose_network_is_destroyed_meanwhile() {
    let one = pool();
    one.edit(|database| database.create("network", [("name_label", Value::text("blue"))]));
    one.create_vm("web", &["blue"]);
    let exported = one.export_vm("web");
    let other = pool();
    let importing = {
        let other = other.clone();
        let options = ImportOptions { pause: Duration::from_secs(1), ..Default::default() };
        std::thread::spawn(move || other.import_vm(&exported, options))
    };
    until("the import has made its network", || other.database().find_by_name("network", "blue").is_some());
    other.call("network.destroy", vec![Value::text(other.network("blue"))]).unwrap();
    assert_eq!(importing.join().unwrap().unwrap_err().code, "HANDLE_INVALID");
    assert_eq!(other.database().find_by_name("VM", "web"), None);
}

#[test]
fn the_agent_records_that_a_bridge_goes_down() {
    let agent = Arc::new(RecordingAgent::default());
    let simulator = Simulator::start(spec(1.0), Arc::clone(&agent) as _, Listen::http(0)).unwrap();
    private_network(&mut Client::of(&simulator, "h1"), &simulator, "blue");
    simulator.destroy_network("blue").unwrap();
    assert!(simulator.database().refs("tunnel").is_empty());
    assert_eq!(agent.calls_to("h3"), ["bridge down xapi0"]);
}

#[test]
fn https_offers_no_more_than_tls_1_2() {
    let simulator = start(1.0, Listen::https(0));
    let stream = TcpStream::connect(simulator.url("h1").trim_start_matches("https://")).unwrap();
    let mut builder = SslConnector::builder(SslMethod::tls_client()).unwrap();
    builder.set_verify(SslVerifyMode::NONE);
    assert_eq!(builder.build().connect("pool", stream).unwrap().ssl().version_str(), "TLSv1.2");
}

/// A pool of three hosts whose long waits are short.
fn pool() -> Simulator {
    start(1000.0, Listen::http(0))
}

fn start(time_factor: f64, listen: Listen) -> Simulator {
    Simulator::start(spec(time_factor), Arc::new(RecordingAgent::default()), listen).unwrap()
}

fn spec(time_factor: f64) -> PoolSpec {
    static POOLS: AtomicU8 = AtomicU8::new(0);
    let pool = POOLS.fetch_add(1, Ordering::Relaxed) + 1;
    let spec = PoolSpec::new("pool-a", (1..=3).map(|number| host(pool, number)).collect());
    PoolSpec { time_factor, seed: u64::from(pool), ..spec }
}

fn host(pool: u8, number: u8) -> HostSpec {
    let address = [127, 1, pool, number].into();
    HostSpec::new(&format!("h{number}"), address)
        .with_interface("eth0", Some((address, 24)))
        .with_interface("eth1", Some(([10, 1, 0, number].into(), 24)))
}

/// A private network with a VXLAN tunnel on each host; answers its reference.
fn private_network(client: &mut Client, simulator: &Simulator, label: &str) -> String {
    let record = json!({ "name_label": label, "other_config": {} });
    let network = client.text("network.create", json!([record]));
    for host in ["h1", "h2", "h3"] {
        let transport = simulator.pif(host, "Pool-wide network associated with eth1");
        client.text("tunnel.create", json!([transport, network, "vxlan"]));
    }
    network
}

fn is_live(simulator: &Simulator, host: &str) -> bool {
    let (host, database) = (simulator.host(host), simulator.database());
    Database::is_live(&database, &host)
}
