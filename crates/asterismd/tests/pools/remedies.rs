//! Each test makes an obstacle in a pool, reads its remedy, and does what that says.

use asterism_api::v1;
use asterism_model::{NetworkChange, Operation, POOL_NETWORK_KEY};
use asterism_rig::pool::ETH1;
use asterism_xapi_sim::{ImportOptions, Simulator, Value};

use super::{Cluster, create_network, installed, over, pool, tunnels, until_true, with_pool};

/// All that the leader says about the pool.
fn said(xapi: &v1::XapiPool) -> Vec<&String> {
    Vec::from_iter(
        xapi.status
            .iter()
            .flat_map(|status| status.waiting_for.iter().chain(&status.problems).chain([&status.last_error])),
    )
}

async fn until_advised(controller: &mut Cluster, remedy: &str) {
    controller.pool_where("xcp", remedy, |xapi| said(xapi).iter().any(|text| text.contains(remedy))).await;
}

/// Waits until so many hosts have `blue`, and the pool has no obstacle.
async fn until_mended(controller: &mut Cluster, pool: &Simulator, hosts: usize) {
    until_true("the hosts have the network", || tunnels(pool, "blue").len() == hosts && installed(pool))
        .await;
    let is_well = |xapi: &v1::XapiPool| xapi.status.as_ref().is_some_and(|status| status.problems.is_empty());
    controller.pool_where("xcp", "no problem is left", is_well).await;
}

fn call(pool: &Simulator, method: &str, arguments: impl Into<Vec<Value>>) -> Value {
    pool.call(method, arguments.into()).unwrap_or_else(|failure| panic!("{method}: {failure}"))
}

fn key_of(pool: &Simulator, network: &str) -> String {
    let database = pool.database();
    let keys = database.get("network", &pool.network(network), "other_config");
    keys.get(POOL_NETWORK_KEY).unwrap().as_text().to_owned()
}

async fn with_blue(pool: &Simulator) -> Cluster {
    let mut controller = with_pool(pool).await;
    create_network(&mut controller, "blue").await;
    until_mended(&mut controller, pool, 2).await;
    controller
}

async fn delete_blue(controller: &mut Cluster) {
    controller.client.write(&Operation::DeleteNetwork { network: "blue".parse().unwrap() }).await.unwrap();
}

fn has_blue(pool: &Simulator) -> bool {
    pool.database().find_by_name("network", "blue").is_some()
}

#[tokio::test(flavor = "multi_thread")]
async fn another_sdn_controller_is_forgotten() {
    let pool = pool(95, 2);
    let mut controller = with_pool(&pool).await;
    let arguments = [Value::text("ssl"), Value::text("192.0.2.1"), Value::Int(6632)];
    let other = call(&pool, "SDN_controller.introduce", arguments);
    create_network(&mut controller, "blue").await;
    until_advised(&mut controller, "xe sdn-controller-forget").await;
    call(&pool, "SDN_controller.forget", [other]);
    until_mended(&mut controller, &pool, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_that_keeps_the_ca_from_the_pool_is_forgotten() {
    let pool = pool(96, 2);
    pool.shut_down_host("h2");
    let mut controller = with_pool(&pool).await;
    create_network(&mut controller, "blue").await;
    until_advised(&mut controller, "xe host-forget").await;
    call(&pool, "host.destroy", [Value::text(pool.host("h2"))]);
    until_mended(&mut controller, &pool, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_network_with_our_key_loses_it() {
    let pool = pool(97, 2);
    let mut controller = with_blue(&pool).await;
    let keys = Value::map([(POOL_NETWORK_KEY, key_of(&pool, "blue").as_str())]);
    let record = [("name_label".to_owned(), Value::text("copy")), ("other_config".to_owned(), keys)];
    call(&pool, "network.create", [Value::Map(record.into())]);
    until_advised(&mut controller, "remove it from the one without tunnels").await;
    pool.set_network_key("copy", POOL_NETWORK_KEY, None);
    until_mended(&mut controller, &pool, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn our_key_on_the_network_of_a_nic_gets_no_tunnels_and_is_removed() {
    let (pool, first) = (pool(98, 2), super::pool(99, 1));
    let mut controller = with_pool(&pool).await;
    controller.add_xapi_pool("first", &first).await;
    controller.client.write(&super::vms::create("blue", "first")).await.unwrap();
    until_true("the first pool has the network", || has_blue(&first)).await;
    pool.set_network_key(ETH1, POOL_NETWORK_KEY, Some(&key_of(&first, "blue")));
    let is_seen = |xapi: &v1::XapiPool| xapi.status.iter().any(|status| !status.leftovers.is_empty());
    controller.pool_where("xcp", "the leader sees the key", is_seen).await;

    let change = NetworkChange { set_pools: over("xenbr1"), ..Default::default() };
    controller
        .client
        .write(&Operation::UpdateNetwork { network: "blue".parse().unwrap(), change })
        .await
        .unwrap();
    until_advised(&mut controller, "remove its key `asterism-network`").await;
    assert!(pool.database().refs("tunnel").is_empty());
    pool.set_network_key(ETH1, POOL_NETWORK_KEY, None);
    until_mended(&mut controller, &pool, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pif_that_must_not_be_unplugged_is_released() {
    let pool = pool(101, 2);
    let mut controller = with_blue(&pool).await;
    let pif = pool.pif("h2", "blue");
    let forbid = |it| pool.edit(|database| database.set("PIF", &pif, "disallow_unplug", Value::Bool(it)));
    forbid(true);
    delete_blue(&mut controller).await;
    let uuid = pool.database().text("PIF", &pif, "uuid").to_owned();
    until_advised(&mut controller, &format!("xe pif-param-set uuid={uuid} disallow-unplug=false")).await;
    forbid(false);
    until_true("the network is gone", || !has_blue(&pool)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_network_that_a_backup_has_brought_is_restored_with_its_new_bridge() {
    let pool = pool(102, 2);
    let mut controller = with_blue(&pool).await;
    pool.create_vm("web", &["blue"]);
    let backup = pool.export_vm("web");
    pool.destroy_vm("web");
    delete_blue(&mut controller).await;
    until_true("the network is gone", || !has_blue(&pool)).await;

    pool.import_vm(&backup, ImportOptions { is_restore: true, ..Default::default() }).unwrap();
    let imported = pool.network("blue");
    until_advised(&mut controller, "asterctl network restore blue").await;
    let restore = Operation::RestoreNetwork { network: "blue".parse().unwrap(), from: None };
    controller.client.write(&restore).await.unwrap();
    until_mended(&mut controller, &pool, 2).await;
    assert_eq!(pool.network("blue"), imported);
    let networks = controller.call(v1::ListNetworksRequest::default()).await.unwrap().networks;
    assert_eq!(networks[0].bridges["xcp"], pool.database().text("network", &imported, "bridge"));
}
