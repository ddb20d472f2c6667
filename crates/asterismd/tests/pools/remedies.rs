//! Each test makes an obstacle in a pool, reads its remedy, and does what that says.

use asterism_api::v1::{self, check_pool_request::Subject};
use asterism_model::{ClusterId, Mode, NetworkChange, Operation, POOL_NETWORK_KEY, SettingsChange};
use asterism_rig::pool::{ETH1, PASSWORD, SETTINGS, access, first_use};
use asterism_xapi_sim::{Effect, Failure, Fault, ImportOptions, Simulator, Value};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
};

use super::{Cluster, create_network, installed, over, pool, tunnels, until_true, with_pool};
use crate::members::upgrade::{LAST_RELEASE, is_isolated, with_data_of};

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

/// Without a key, or with that of another cluster, as after a new installation.
fn create_foreign(pool: &Simulator, bridge: &str, key: Option<&str>) -> Value {
    let keys = Value::map(key.map(|key| (POOL_NETWORK_KEY, key)));
    let fields =
        [("name_label", Value::text("foreign")), ("bridge", Value::text(bridge)), ("other_config", keys)];
    call(pool, "network.create", [Value::Map(fields.map(|(name, value)| (name.to_owned(), value)).into())])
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

#[tokio::test(flavor = "multi_thread")]
async fn no_network_uses_a_bridge_that_a_foreign_one_has() {
    let (pool, other) = (pool(103, 2), pool(123, 2));
    let other_key = format!("{}/2", ClusterId(u128::MAX));
    create_foreign(&pool, "ast1", None);
    create_foreign(&pool, "ast2", Some(&other_key));
    let mut controller = with_pool(&pool).await;
    create_network(&mut controller, "blue").await;
    until_true("the hosts have the network", || tunnels(&pool, "blue").len() == 2).await;
    assert_eq!(pool.database().text("network", &pool.network("blue"), "bridge"), "ast3");

    let foreign = create_foreign(&other, "ast3", None);
    controller.add_xapi_pool("other", &other).await;
    let set_pools = over("xenbr1").into_values().map(|it| ("other".parse().unwrap(), it)).collect();
    let change = NetworkChange { set_pools, ..NetworkChange::default() };
    let extend = Operation::UpdateNetwork { network: "blue".parse().unwrap(), change };
    let refusal = controller.client.write(&extend).await.unwrap_err();
    assert_eq!(refusal.field, "pools");
    assert!(refusal.message.contains("xe network-list bridge=ast3"), "{refusal}");
    call(&other, "network.destroy", [foreign]);
    asterism_rig::until("the bridge is free", async || controller.client.write(&extend).await).await;
    until_true("the hosts have the network", || tunnels(&other, "blue").len() == 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_network_that_has_lost_our_key_gets_it_back() {
    let pool = pool(104, 2);
    let mut controller = with_blue(&pool).await;
    let key = key_of(&pool, "blue");
    pool.set_network_key("blue", POOL_NETWORK_KEY, None);
    until_advised(&mut controller, &format!("bridge=ast1 --minimal) other-config:{POOL_NETWORK_KEY}={key}`"))
        .await;
    pool.set_network_key("blue", POOL_NETWORK_KEY, Some(&key));
    until_mended(&mut controller, &pool, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transport_without_an_address_gets_one() {
    let pool = pool(105, 2);
    pool.set_address("h2", ETH1, None);
    let mut controller = with_pool(&pool).await;
    create_network(&mut controller, "blue").await;
    let check = v1::CheckPoolRequest { subject: Some(Subject::Pool("xcp".into())) };
    let items = controller.call(check).await.unwrap().items;
    assert!(items.iter().any(|item| item.remedy.contains("xe pif-reconfigure-ip")), "{items:?}");
    let address =
        [pool.pif("h2", ETH1).as_str(), "Static", "10.105.0.2", "255.255.255.0", "", ""].map(Value::text);
    call(&pool, "PIF.reconfigure_ip", address.clone());
    until_mended(&mut controller, &pool, 2).await;

    pool.set_address("h2", ETH1, None);
    until_advised(&mut controller, "xe pif-reconfigure-ip").await;
    call(&pool, "PIF.reconfigure_ip", address);
    controller.pool_where("xcp", "nothing is said", |xapi| said(xapi).iter().all(|it| it.is_empty())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_with_linux_bridges_gets_open_vswitch() {
    let pool = pool(106, 2);
    let host = pool.host("h2");
    let use_backend = |backend| {
        let mut version = pool.database().get("host", &host, "software_version").clone();
        let Value::Map(entries) = &mut version else { panic!("{version:?}") };
        entries
            .iter_mut()
            .filter(|(key, _)| key == "network_backend")
            .for_each(|it| it.1 = Value::text(backend));
        pool.edit(|database| database.set("host", &host, "software_version", version));
    };
    let mut controller = with_pool(&pool).await;
    use_backend("bridge");
    create_network(&mut controller, "blue").await;
    until_advised(&mut controller, "xe-switch-network-backend openvswitch").await;
    use_backend("openvswitch");
    pool.reboot_host("h2");
    until_mended(&mut controller, &pool, 2).await;
}

/// The simulator has no roles and no upgrades, so it is told to refuse.
#[tokio::test(flavor = "multi_thread")]
async fn a_network_is_completed_when_a_refusal_of_xapi_has_ended() {
    let pool = pool(107, 2);
    let mut controller = with_pool(&pool).await;
    for (network, code, remedy) in [
        ("red", "NOT_SUPPORTED_DURING_UPGRADE", "finish the upgrade"),
        ("green", "RBAC_PERMISSION_DENIED", "the role pool operator"),
        ("blue", "CANNOT_CONTACT_HOST", "start it or its toolstack"),
    ] {
        pool.inject(Fault::new(Effect::Fail(Failure::bare(code))).of_method("tunnel.create"));
        create_network(&mut controller, network).await;
        until_advised(&mut controller, remedy).await;
        pool.heal();
        until_true("the hosts have the network", || tunnels(&pool, network).len() == 2).await;
    }
    until_mended(&mut controller, &pool, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_network_goes_without_the_redo_log_and_without_a_vlan_on_it() {
    let pool = pool(108, 2);
    let mut controller = with_blue(&pool).await;
    let tunnel = pool.database().texts("PIF", &pool.pif("h2", "blue"), "tunnel_access_PIF_of").remove(0);
    let redo = |it| {
        pool.edit(|database| database.set("pool", &database.pool(), "redo_log_enabled", Value::Bool(it)))
    };
    controller.pause(1, || {
        call(&pool, "tunnel.destroy", [Value::text(tunnel)]);
        pool.add_vlan("h2", ETH1, 5, "blue").unwrap();
        redo(true);
    });
    delete_blue(&mut controller).await;
    until_advised(&mut controller, "xe pool-disable-redo-log").await;
    redo(false);
    until_advised(&mut controller, "remove its VLAN or bond").await;
    pool.remove_vlan("h2", "blue").unwrap();
    until_true("the network is gone", || !has_blue(&pool)).await;
}

/// The alarm that advises `xe host-enable` opens when this count reaches twelve hours.
#[tokio::test(flavor = "multi_thread")]
async fn the_maintenance_of_a_host_ends_when_it_is_enabled() {
    let pool = pool(109, 2);
    let mut controller = with_pool(&pool).await;
    for (method, is_counted) in [("host.disable", true), ("host.enable", false)] {
        call(&pool, method, [Value::text(pool.host("h2"))]);
        controller
            .status_where(method, |it| it.maintenance_seconds.contains_key("host/xcp/h2") == is_counted)
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_network_is_connected_when_the_upgrade_is_finalized() {
    if !is_isolated() {
        return;
    }
    let (pool, mut controller) = (pool(110, 2), with_data_of(LAST_RELEASE, &[1], SETTINGS));
    controller.spawn(1);
    controller.log_has(1, "leading").await;
    // The data was recorded in read-only mode.
    let active = SettingsChange { mode: Some(Mode::Active), ..Default::default() };
    controller.client.write(&Operation::ChangeSettings(active)).await.unwrap();
    controller.add_xapi_pool("xcp", &pool).await;
    create_network(&mut controller, "restored").await;
    until_true("the hosts have the network", || tunnels(&pool, "restored").len() == 2).await;
    pool.create_vm("web", &["restored"]);
    let backup = pool.export_vm("web");
    controller.pause(1, || {
        pool.destroy_vm("web");
        pool.destroy_network("restored").unwrap();
        pool.import_vm(&backup, ImportOptions { is_restore: true, ..Default::default() }).unwrap();
    });
    until_advised(&mut controller, "asterctl upgrade finalize").await;
    controller.call(v1::FinalizeUpgradeRequest {}).await.unwrap();
    until_true("the hosts have the imported network", || tunnels(&pool, "restored").len() == 2).await;
}

/// A simulated host can't move its listener, so a relay stands for the former address.
#[tokio::test(flavor = "multi_thread")]
async fn a_former_address_of_the_pool_is_replaced() {
    let pool = pool(114, 1);
    let (url, mut controller) = (pool.url("h1"), super::start().await);
    let master = url.trim_start_matches("https://").to_owned();
    let former = master.replace("127.0.114.1:", "127.0.114.9:");
    let relay = TcpListener::bind(&former).await.unwrap();
    tokio::spawn(async move {
        while let Ok((mut caller, _)) = relay.accept().await {
            let mut host = TcpStream::connect(&master).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut caller, &mut host).await });
        }
    });
    controller.call(super::add(access(&format!("https://{former}"), PASSWORD, first_use()))).await.unwrap();
    let remedy = format!("asterctl pool update xcp --xapi {url} --password");
    let is_advised = |xapi: &v1::XapiPool| format!("{:?}", xapi.status).contains(&remedy);
    controller.pool_where("xcp", &remedy, is_advised).await;
    let access = Some(access(&url, PASSWORD, first_use()));
    controller
        .call(v1::ChangeXapiAccessRequest { request_id: None, pool: "xcp".into(), access })
        .await
        .unwrap();
    controller
        .pool_where("xcp", "the note is gone", |xapi| !format!("{xapi:?}").contains("pool update"))
        .await;
}
