//! Observing, adopting and releasing networks of Xen Orchestra's plugin, and detecting the plugin.

use std::{collections::BTreeMap, thread, time::Duration};

use asterism_model::{CallOutcome, ObjectRef, PoolCall};
use asterism_xapi::{PluginTunnel, is_plugin_active};
use asterism_xapi_sim::{Simulator, Value};

use super::{
    calls::reason,
    support::{config, connected, count, key, open, picture_where, spec, start},
};

const UUID: &str = "7f5c3b1e-0000-4000-8000-000000000001";

const KEY: &str = "xo:sdn-controller:private-network-uuid";

fn keys(simulator: &Simulator, network: &ObjectRef) -> BTreeMap<String, String> {
    let database = simulator.database();
    let keys = database.get("network", &network.0, "other_config").entries().to_vec();
    keys.into_iter().map(|(key, value)| (key, value.as_text().to_owned())).collect()
}

fn make_as_plugin(simulator: &Simulator) {
    let keys = [
        ("automatic", "false"),
        (KEY, UUID),
        ("xo:sdn-controller:vni", "23"),
        ("xo:sdn-controller:encapsulation", "vxlan"),
    ];
    let record = Value::Map(vec![
        ("name_label".to_owned(), Value::text("blue")),
        ("other_config".to_owned(), Value::map(keys)),
    ]);
    let network = simulator.call("network.create", vec![record]).unwrap();
    for host in ["h1", "h2"] {
        let pif = Value::text(simulator.pif(host, super::support::TRANSPORT));
        simulator.call("tunnel.create", vec![pif, network.clone(), Value::text("vxlan")]).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_of_the_plugins_is_marked_beside_its_keys_and_unmarked() {
    let simulator = start(spec(2));
    make_as_plugin(&simulator);
    let session = open(&config(&simulator, &["h1"]));
    let picture = picture_where(&session, "the plugin's network", |picture| {
        picture.observed.plugin_networks.values().any(|it| it.tunnels.len() == 2)
    })
    .await;
    let (network, seen) = picture.observed.plugin_networks.first_key_value().unwrap();
    assert_eq!(seen.plugin.to_string(), UUID);
    assert_eq!((seen.vni.as_deref(), seen.has_our_key), (Some("23"), false));
    let transports = seen.tunnels.values().filter_map(|tunnel| tunnel.transport.as_ref());
    assert!(transports.map(|it| it.as_str()).eq(["xenbr1", "xenbr1"]));
    assert!(picture.observed.networks.is_empty());

    let before = keys(&simulator, network);
    let mark = PoolCall::MarkNetwork { network: network.clone(), key: key(1) };
    assert_eq!(session.call(mark.clone()).await, CallOutcome::Done);
    let shown = |picture: &asterism_xapi::PoolPicture| picture.observed.networks.len() == 1;
    let picture = picture_where(&session, "our mark", shown).await;
    assert!(picture.observed.plugin_networks[network].has_our_key, "it keeps the plugin's keys");
    assert_eq!(session.call(mark).await, CallOutcome::Done);
    assert_eq!(count(&simulator, "network.add_to_other_config"), 1);
    let other = PoolCall::MarkNetwork { network: network.clone(), key: key(2) };
    let refused = session.call(other).await;
    assert!(reason(&refused).contains("already belongs to"), "{refused:?}");

    let hide = PoolCall::HideNetwork { network: network.clone() };
    for _ in 0..2 {
        assert_eq!(session.call(hide.clone()).await, CallOutcome::Done);
    }
    assert_eq!(keys(&simulator, network).get(KEY), None, "the plugin passes it over");
    let is_hidden = |picture: &asterism_xapi::PoolPicture| !picture.observed.networks[network].is_plugins;
    let hidden = picture_where(&session, "hidden", is_hidden).await;
    assert_eq!(hidden.observed.plugin_networks[network].plugin.to_string(), UUID);

    let unmark = PoolCall::UnmarkNetwork { network: network.clone() };
    for _ in 0..2 {
        assert_eq!(session.call(unmark.clone()).await, CallOutcome::Done);
    }
    let shown = |picture: &asterism_xapi::PoolPicture| picture.observed.networks.is_empty();
    picture_where(&session, "no mark", shown).await;
    assert_eq!(keys(&simulator, network), before, "as the plugin left it");
}

/// An interrupted call loses no key.
#[tokio::test(flavor = "multi_thread")]
async fn a_network_that_is_half_hidden_is_hidden_or_given_back_whole() {
    let simulator = start(spec(2));
    make_as_plugin(&simulator);
    let session = open(&config(&simulator, &["h1"]));
    let network = ObjectRef(simulator.network("blue"));
    let before = keys(&simulator, &network);
    connected(&session).await;
    let both = || {
        let hidden = format!("asterism-hidden:{KEY}");
        let arguments = vec![Value::text(&network.0), Value::text(hidden), Value::text(UUID)];
        simulator.call("network.add_to_other_config", arguments).unwrap();
    };
    both();
    assert_eq!(session.call(PoolCall::HideNetwork { network: network.clone() }).await, CallOutcome::Done);
    assert_eq!(keys(&simulator, &network).get(KEY), None);
    assert_eq!(session.call(PoolCall::UnmarkNetwork { network: network.clone() }).await, CallOutcome::Done);
    both();
    assert_eq!(session.call(PoolCall::UnmarkNetwork { network: network.clone() }).await, CallOutcome::Done);
    assert_eq!(keys(&simulator, &network), before);
}

/// Does what the plugin does when a PIF of its networks changes.
fn answer_as_plugin(simulator: &Simulator) {
    let simulator = simulator.clone();
    thread::spawn(move || {
        while !simulator.calls().iter().any(|call| call.method == "PIF.add_to_other_config") {
            thread::sleep(Duration::from_millis(10));
        }
        for tunnel in simulator.database().refs("tunnel") {
            let status = Value::map([("active", "false")]);
            simulator.call("tunnel.set_status", vec![Value::text(tunnel), status]).unwrap();
        }
    });
}

/// Xen Orchestra's keys exist while it is connected, and the plugin's keys are never removed.
#[tokio::test(flavor = "multi_thread")]
async fn the_plugin_is_active_if_it_reacts_to_a_change() {
    for is_loaded in [false, true] {
        let simulator = start(spec(2));
        make_as_plugin(&simulator);
        simulator.set_pool_key("xo:clientInfo:abc", Some("{}"));
        simulator.set_pool_key("xo:sdn-controller:of-method", Some("channel"));
        let config = config(&simulator, &["h1"]);
        let picture = connected(&open(&config)).await.picture;
        let tunnel = PluginTunnel::of(&picture.observed).unwrap();
        if is_loaded {
            answer_as_plugin(&simulator);
        }
        assert_eq!(is_plugin_active(&config, &tunnel).await.unwrap(), is_loaded);
        let database = simulator.database();
        let left = |class: &str, field: &str| {
            let rows = database.refs(class);
            rows.iter().any(|row| database.get(class, row, field).get("asterism-probe").is_some())
        };
        assert!(!left("PIF", "other_config") && !left("tunnel", "status"));
    }
}
