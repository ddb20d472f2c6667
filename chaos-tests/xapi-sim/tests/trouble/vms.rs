//! VMs start, move and stop: ports on hosts, bridges that come by themselves, records.

use std::time::Duration;

use asterism_xapi_sim::{ImportOptions, Value};
use serde_json::json;

use super::{Client, pool, private_network};

#[test]
fn a_start_plugs_what_is_unplugged() {
    let (simulator, agent) = pool();
    let mut client = Client::of(&simulator, "h1");
    private_network(&mut client, &simulator, "blue");
    simulator.unplug_pif("h2", "blue").unwrap();
    let vm = simulator.create_vm("web", &["blue"]);
    agent.clear();
    simulator.start_vm("web", "h2").unwrap();
    let agent_calls = agent.calls_to("h2");
    assert!(agent_calls.contains(&"bridge up xapi0".to_owned()), "{agent_calls:?}");
    assert_eq!(agent_calls.last().unwrap(), "vif up vif1.0 on xapi0");
    let record = client.result("VM.get_record", json!([vm]));
    assert_eq!(
        (&record["power_state"], &record["resident_on"]),
        (&json!("Running"), &json!(simulator.host("h2")))
    );
    let access = simulator.pif("h2", "blue");
    assert_eq!(client.result("PIF.get_currently_attached", json!([access])), json!(true));
    assert_eq!(client.failure("PIF.unplug", json!([access]))[0], "VIF_IN_USE");
}

#[test]
fn a_move_has_ports_at_both_ends_before_the_old_one_goes() {
    let (simulator, agent) = pool();
    let mut client = Client::of(&simulator, "h1");
    private_network(&mut client, &simulator, "blue");
    simulator.create_vm("web", &["blue"]);
    simulator.start_vm("web", "h2").unwrap();
    agent.clear();
    simulator.migrate_vm("web", "h3").unwrap();
    let calls: Vec<String> = agent.calls().iter().map(|call| format!("{call:?}")).collect();
    assert_eq!(calls, ["h3: vif up vif2.0 on xapi0", "h2: vif down vif1.0 on xapi0"]);
    let vm = simulator.vm("web");
    assert_eq!(simulator.database().text("VM", &vm, "resident_on"), simulator.host("h3"));
    assert!(simulator.database().get("VM", &vm, "current_operations").entries().is_empty());
    simulator.stop_vm("web").unwrap();
    assert_eq!(agent.calls_to("h3").last().unwrap(), "vif down vif2.0 on xapi0");
}

#[test]
fn a_vm_runs_only_where_its_networks_are() {
    let (simulator, _) = pool();
    let mut client = Client::of(&simulator, "h1");
    let network = client.text("network.create", json!([{ "name_label": "blue", "other_config": {} }]));
    let transport = simulator.pif("h1", "Pool-wide network associated with eth1");
    client.text("tunnel.create", json!([transport, network, "vxlan"]));
    let vm = simulator.create_vm("web", &["blue"]);
    let failure = simulator.start_vm("web", "h2").unwrap_err();
    assert_eq!(
        (failure.code.as_str(), failure.parameters),
        ("VM_REQUIRES_NETWORK", vec![vm.clone(), network])
    );
    client.result("VM.start", json!([vm, false, false]));
    assert_eq!(simulator.database().text("VM", &vm, "resident_on"), simulator.host("h1"));
}

#[test]
fn an_internal_network_lives_with_its_last_port() {
    let (simulator, agent) = pool();
    let mut client = Client::of(&simulator, "h1");
    client.text("network.create", json!([{ "name_label": "inside", "other_config": {} }]));
    simulator.create_vm("web", &["inside"]);
    agent.clear();
    simulator.start_vm("web", "h2").unwrap();
    simulator.stop_vm("web").unwrap();
    assert_eq!(
        agent.calls_to("h2"),
        ["bridge up xapi0", "vif up vif1.0 on xapi0", "vif down vif1.0 on xapi0", "bridge down xapi0"]
    );
}

#[test]
fn a_hosts_reboot_stops_its_vms() {
    let (simulator, _) = pool();
    let mut client = Client::of(&simulator, "h1");
    private_network(&mut client, &simulator, "blue");
    let vm = simulator.create_vm("web", &["blue"]);
    simulator.start_vm("web", "h2").unwrap();
    simulator.reboot_host("h2");
    assert_eq!(simulator.database().text("VM", &vm, "power_state"), "Halted");
    simulator.start_vm("web", "h2").unwrap();
}

#[test]
fn an_import_finds_a_network_by_its_label_or_bridge_or_makes_it() {
    let (one, _) = pool();
    let mut client = Client::of(&one, "h1");
    let record =
        json!({ "name_label": "blue", "bridge": "ast1", "MTU": 1450, "other_config": { "key": "value" } });
    client.text("network.create", json!([record]));
    one.create_vm("web", &["blue"]);
    let exported = one.export_vm("web");

    let (other, _) = pool();
    let network_of = |vm: &str| {
        let database = other.database();
        let vifs = database.texts("VM", vm, "VIFs");
        let [vif] = vifs.as_slice() else { panic!("{vifs:?}") };
        (database.text("VIF", vif, "network").to_owned(), database.text("VIF", vif, "MAC").to_owned())
    };
    let (made, _) = network_of(&other.import_vm(&exported, ImportOptions::default()).unwrap());
    let database = other.database();
    assert_eq!(database.text("network", &made, "bridge"), "ast1");
    let other_config = database.get("network", &made, "other_config");
    assert_eq!(other_config.get("key"), Some(&Value::text("value")));
    let task = other_config.get("import_task").unwrap().as_text();
    assert_eq!(database.text("task", task, "status"), "success");

    let restore = ImportOptions { is_restore: true, ..Default::default() };
    other.edit(|database| database.set("network", &made, "name_label", Value::text("renamed")));
    let (by_bridge, mac) = network_of(&other.import_vm(&exported, restore).unwrap());
    let vif = one.database().texts("VM", &one.vm("web"), "VIFs").remove(0);
    assert_eq!((by_bridge, mac.as_str()), (made, one.database().text("VIF", &vif, "MAC")));
}

#[test]
fn an_import_fails_whose_network_is_destroyed_meanwhile() {
    let (one, _) = pool();
    one.edit(|database| database.create("network", [("name_label", Value::text("blue"))]));
    one.create_vm("web", &["blue"]);
    let exported = one.export_vm("web");
    let (other, _) = pool();
    let importing = {
        let other = other.clone();
        let options = ImportOptions { pause: Duration::from_secs(1), ..Default::default() };
        std::thread::spawn(move || other.import_vm(&exported, options))
    };
    let network = loop {
        if let Some(network) = other.database().find_by_name("network", "blue") {
            break network;
        }
        std::thread::sleep(Duration::from_millis(5));
    };
    other.call("network.destroy", vec![Value::text(network)]).unwrap();
    assert_eq!(importing.join().unwrap().unwrap_err().code, "HANDLE_INVALID");
    assert_eq!(other.database().find_by_name("VM", "web"), None);
}

#[test]
fn a_vm_that_is_sent_to_another_pool_keeps_its_uuids_and_macs_there() {
    let ((here, agent_here), (there, agent_there)) = (pool(), pool());
    for simulator in [&here, &there] {
        private_network(&mut Client::of(simulator, "h1"), simulator, "blue");
    }
    let vm = here.create_vm("web", &["blue"]);
    here.call("VM.snapshot", vec![Value::text(&vm), Value::text("nightly")]).unwrap();
    here.start_vm("web", "h2").unwrap();
    let interfaces = |simulator: &asterism_xapi_sim::Simulator| {
        let database = simulator.database();
        let of = |(_, row): (&str, &asterism_xapi_sim::database::Row)| {
            let vm = database.text("VM", row.text("VM"), "name_label").to_owned();
            (vm, row.text("uuid").to_owned(), row.text("MAC").to_owned())
        };
        database.rows("VIF").map(of).collect::<std::collections::BTreeSet<_>>()
    };
    let had = interfaces(&here);
    assert_eq!(had.len(), 2, "the snapshot has one of its own");

    let place = there.database().text("network", &there.network("blue"), "uuid").to_owned();
    let mut map: std::collections::BTreeMap<String, String> =
        had.iter().map(|(_, uuid, _)| (uuid.clone(), place.clone())).collect();
    let (own, network) = map.pop_first().unwrap();
    assert_eq!(here.send_vm("web", &there, "h1", &map).unwrap_err().code, "VIF_NOT_IN_MAP");
    assert_eq!((interfaces(&here), interfaces(&there).len()), (had.clone(), 0));

    map.insert(own, network);
    agent_there.clear();
    here.send_vm("web", &there, "h1", &map).unwrap();
    assert_eq!((interfaces(&there), interfaces(&here).len()), (had, 0));
    assert_eq!(agent_there.calls_to("h1"), ["vif up vif1.0 on xapi0"]);
    assert_eq!(agent_here.calls_to("h2").last().unwrap(), "vif down vif1.0 on xapi0");
    let sent = there.vm("web");
    assert_eq!(there.database().text("VM", &sent, "power_state"), "Running");
    assert_eq!(there.database().texts("VM", &sent, "snapshots"), [there.vm("nightly")]);
}
