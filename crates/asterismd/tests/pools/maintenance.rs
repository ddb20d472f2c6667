//! Administrators change the hosts of a pool whose transport is a VLAN.

use asterism_model::{NetworkChange, Operation, Resilience, trunk::TunnelMode};
use asterism_rig::pool::ETH1;

use super::*;

const MANAGEMENT: &str = "Pool-wide network associated with eth0";
const VLAN: &str = "vlan32";

/// Network `blue` on two hosts, with no calls in the pool's journal.
async fn on_vlan(seed: u8) -> (Simulator, Cluster) {
    let pool = pool(seed, 2);
    for (host, number) in [("h1", 1), ("h2", 2)] {
        pool.add_vlan(host, MANAGEMENT, 32, VLAN).unwrap();
        pool.set_address(host, VLAN, Some(([10, 32, seed, number].into(), 24)));
    }
    let mut controller = with_pool(&pool).await;
    controller.call(transports::create("blue", VLAN)).await.unwrap();
    let created = || pool.calls().iter().filter(|call| call.method == "tunnel.create").count();
    until_true("the network is there", || created() == 2).await;
    pool.clear_calls();
    (pool, controller)
}

fn is_whole(pool: &Simulator) -> bool {
    tunnels(pool, "blue") == ["h1", "h2"].map(|host| (host.to_owned(), true))
}

fn host_calls(pool: &Simulator) -> Vec<String> {
    let methods = pool.calls().into_iter().map(|call| call.method);
    methods.filter(|it| ["PIF.plug", "tunnel.create", "tunnel.destroy"].contains(&it.as_str())).collect()
}

async fn wait_for_status(controller: &mut Cluster, text: &str, is_shown: bool) {
    controller.pool_where("xcp", text, |xapi| format!("{:?}", xapi.status).contains(text) == is_shown).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_bond_changes_and_a_members_start_cause_no_call_and_a_lost_address_is_named() {
    let (pool, mut controller) = on_vlan(111).await;
    pool.bond("h2", ["eth0", "eth2"], "bond").unwrap();
    pool.unbond("h2").unwrap();
    assert!(is_whole(&pool));
    assert_eq!(host_calls(&pool), [""; 0]);

    pool.call("PIF.destroy", vec![Value::text(pool.pif("h2", VLAN))]).unwrap();
    wait_for_status(&mut controller, "xcp/h2 has no PIF on xapi0", true).await;
    pool.restart_toolstack("h2");
    wait_for_status(&mut controller, "xcp/h2 has no address on xapi0", true).await;

    let mut events = controller.client.follow(v1::WatchEventsRequest::default()).await.unwrap();
    let mut all = String::new();
    while let Some(event) = events.next().await.unwrap() {
        all += &event.text;
    }
    assert!(all.contains("xcp/h2") && !all.contains("listed") && !all.contains("disabled"), "{all}");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_former_management_interface_is_noted_until_the_remedies_are_applied() {
    let (pool, mut controller) = on_vlan(112).await;
    for (host, number) in [("h1", 1), ("h2", 2)] {
        pool.set_address(host, ETH1, Some(([127, 1, 112, number].into(), 24)));
    }
    pool.call("pool.management_reconfigure", vec![Value::text(pool.network(ETH1))]).unwrap();
    ["h1", "h2"].into_iter().for_each(|host| pool.set_address(host, MANAGEMENT, None));
    wait_for_status(&mut controller, "pool update xcp --xapi https://127.1.112.1:", true).await;
    wait_for_status(&mut controller, "xenbr0 of xcp/h2", true).await;
    assert_eq!(host_calls(&pool), [""; 0]);

    pool.reboot_host("h2");
    pool.unplug_pif("h1", MANAGEMENT).unwrap();
    wait_for_status(&mut controller, "without an address", false).await;
    until_true("each host has one new tunnel", || is_whole(&pool)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_warning_about_network_rules_follows_the_tunnels() {
    let (pool, mut controller) = on_vlan(113).await;
    pool.set_network_key("blue", "xo:sdn-controller:of-rules", Some(r#"["{}"]"#));
    let own = NetworkChange { tunnels: Some(TunnelMode::Own), ..Default::default() };
    let single = NetworkChange { resilience: Some(Resilience::Single), ..Default::default() };
    let shared = NetworkChange { tunnels: Some(TunnelMode::Shared), mtu: Some(1400), ..Default::default() };
    for (change, gap) in [(own, "never filtered"), (single, "made later"), (shared, "once it is replaced")] {
        controller
            .client
            .write(&Operation::UpdateNetwork { network: "blue".parse().unwrap(), change })
            .await
            .unwrap();
        wait_for_status(&mut controller, gap, true).await;
    }
}
