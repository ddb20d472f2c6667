//! VMs of pools keep their interfaces, whatever becomes of the networks that they are on.

use std::time::Duration;

use asterism_api::v1;
use asterism_model::{
    Name, NetworkChange, NetworkSpec, Operation, PoolAttachmentSpec, Resilience, SettingsChange,
};
use asterism_xapi_sim::{ImportOptions, Simulator, Value};

use super::{Cluster, pool, start, until_true};

/// Longer than a leader needs to destroy a leftover network.
const PAUSE: Duration = Duration::from_secs(2);

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

fn attachment(pool: &str) -> (Name, PoolAttachmentSpec) {
    let transport = "xenbr1".parse().unwrap();
    (name(pool), PoolAttachmentSpec { transport, preferred_host: None })
}

pub(super) fn create(network: &str, pool: &str) -> Operation {
    Operation::CreateNetwork(NetworkSpec {
        resilience: Resilience::Single,
        ..NetworkSpec::new(name(network), [attachment(pool)].into())
    })
}

/// A controller that has these pools.
async fn controller_with<const N: usize>(pools: [(&str, &Simulator); N]) -> Cluster {
    let mut controller = start().await;
    for (name, pool) in pools {
        controller.add_xapi_pool(name, pool).await;
    }
    controller
}

/// Where a VM's interfaces are: references of VIFs and their networks.
fn interfaces(pool: &Simulator, vm: &str) -> Vec<(String, String)> {
    let database = pool.database();
    let vifs = database.texts("VM", &pool.vm(vm), "VIFs").into_iter();
    vifs.map(|vif| (vif.clone(), database.text("VIF", &vif, "network").to_owned())).collect()
}

/// The hosts of a pool that have a tunnel in a network.
fn tunnels(pool: &Simulator, network: &str) -> usize {
    pool.database().texts("network", network, "PIFs").len()
}

fn leftover<'a>(xapi: &'a v1::XapiPool, network: &str) -> Option<&'a v1::PoolLeftover> {
    let leftovers = xapi.status.iter().flat_map(|status| &status.leftovers);
    leftovers.into_iter().find(|left| left.network == network)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_vm_that_is_copied_to_another_pool_keeps_its_interface_and_is_connected_when_asked() {
    let (one, other) = (pool(47, 2), pool(48, 2));
    let mut controller = controller_with([("one", &one), ("other", &other)]).await;
    controller.client.write(&create("blue", "one")).await.unwrap();
    until_true("the network is made", || {
        one.database().find_by_name("network", "blue").is_some_and(|it| tunnels(&one, &it) == 2)
    })
    .await;
    one.create_vm("web", &["blue"]);

    let copy = other.import_vm(&one.export_vm("web"), ImportOptions { pause: PAUSE, ..Default::default() });
    let copy = copy.unwrap();
    let had = interfaces(&other, "web");
    let [(_, network)] = had.as_slice() else { panic!("{had:?}") };
    let is_named = |xapi: &v1::XapiPool| {
        leftover(xapi, "blue").is_some_and(|left| left.vms.iter().any(|vm| vm.name == "web"))
    };
    let shown = controller.pool_where("other", "the VM is named", is_named).await.xapi.unwrap();
    let left = leftover(&shown, "blue").unwrap();
    assert_eq!(left.problem, "network blue does not span pool other, and VM web has an interface on it");
    assert_eq!(left.remedy, "`asterctl network update blue --pool other:xenbr1` connects them");
    assert!(!left.vms[0].is_plugged && left.vms[0].uuid == other.database().text("VM", &copy, "uuid"));

    let map = v1::MapVifsRequest { vm: "web".into(), to: "other".into(), from: None };
    let vif = controller.call(map.clone()).await.unwrap().vifs.remove(0);
    let problem =
        "network blue does not span pool other: `asterctl network update blue --pool other:TRANSPORT`";
    assert_eq!((vif.problem.as_str(), vif.to_network.as_str()), (problem, ""));

    let change = NetworkChange { set_pools: [attachment("other")].into(), ..Default::default() };
    controller.client.write(&Operation::UpdateNetwork { network: name("blue"), change }).await.unwrap();
    until_true("the network that is there is taken over", || tunnels(&other, network) == 2).await;
    assert_eq!(interfaces(&other, "web"), had);
    controller.pool_where("other", "nothing is left over", |xapi| leftover(xapi, "blue").is_none()).await;

    // Now a migration finds it, too.
    let found = controller.call(map.clone()).await.unwrap();
    assert_eq!((found.vm.as_str(), found.pool.as_str(), found.vifs.len()), ("web", "one", 1));
    let (vif, uuid) = (&interfaces(&one, "web")[0].0, |pool: &Simulator, class: &str, reference: &str| {
        pool.database().text(class, reference, "uuid").to_owned()
    });
    assert_eq!(found.vifs[0].uuid, uuid(&one, "VIF", vif));
    assert_eq!(found.vifs[0].to_network, uuid(&other, "network", network));
    let nobody = controller.call(v1::MapVifsRequest { vm: "nobody".into(), ..map }).await.unwrap_err();
    assert_eq!(nobody.class, asterism_api::Class::NotFound, "{nobody}");
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_extend_connects_an_arriving_vm_but_does_not_undo_the_removal_of_a_pool() {
    let (one, other) = (pool(91, 2), pool(92, 2));
    let mut controller = controller_with([("one", &one), ("other", &other)]).await;
    let has_tunnels = |pool: &Simulator, network: &str| {
        pool.database().find_by_name("network", network).is_some_and(|it| tunnels(pool, &it) == 2)
    };
    for (network, vm) in [("blue", "web"), ("red", "db")] {
        controller.client.write(&create(network, "one")).await.unwrap();
        until_true("the network is created", || has_tunnels(&one, network)).await;
        one.create_vm(vm, &[network]);
    }
    other.import_vm(&one.export_vm("web"), ImportOptions::default()).unwrap();
    let had = interfaces(&other, "web");
    controller.pool_where("other", "there is a warning", |xapi| leftover(xapi, "blue").is_some()).await;

    let enable = SettingsChange { auto_extend: Some(true), ..Default::default() };
    controller.client.write(&Operation::ChangeSettings(enable)).await.unwrap();
    until_true("the waiting VM gets its network", || has_tunnels(&other, "blue")).await;
    assert_eq!(interfaces(&other, "web"), had);
    // The leader sees this VM after blue's tunnels.
    other.import_vm(&one.export_vm("db"), ImportOptions::default()).unwrap();
    until_true("the next VM gets its network", || has_tunnels(&other, "red")).await;

    let change = NetworkChange { remove_pools: vec![name("other")], ..Default::default() };
    controller.client.write(&Operation::UpdateNetwork { network: name("blue"), change }).await.unwrap();
    tokio::time::sleep(PAUSE).await;
    controller.pool_where("other", "the pool stays removed", |xapi| leftover(xapi, "blue").is_some()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_network_goes_when_no_vm_has_an_interface_on_it() {
    let pool = pool(49, 2);
    let mut controller = controller_with([("xcp", &pool)]).await;
    for network in ["red", "blue"] {
        controller.client.write(&create(network, "xcp")).await.unwrap();
    }
    let is_made = |network: &str| {
        pool.database().find_by_name("network", network).is_some_and(|it| tunnels(&pool, &it) == 2)
    };
    until_true("both networks are made", || is_made("red") && is_made("blue")).await;
    pool.create_vm("halted", &["blue"]);
    let backup = pool.export_vm("halted");
    let had = interfaces(&pool, "halted");
    let networks = v1::ListNetworksRequest::default();
    controller
        .until_answer("the network's VM is reported", networks, |answer| {
            let blue = answer.networks.iter().find(|network| network.name == "blue");
            blue.is_some_and(|blue| blue.vms.iter().any(|vm| vm.name == "halted"))
        })
        .await;

    for network in ["blue", "red"] {
        controller.client.write(&Operation::DeleteNetwork { network: name(network) }).await.unwrap();
    }
    let is_there = |network: &str| pool.database().find_by_name("network", network).is_some();
    until_true("the network without VMs is gone", || !is_there("red")).await;
    assert_eq!(interfaces(&pool, "halted"), had);
    let is_reported = |xapi: &v1::XapiPool| {
        let problem = "network blue is deleted, and VM halted has an interface on it";
        leftover(xapi, "blue").is_some_and(|left| left.problem == problem)
    };
    controller.pool_where("xcp", "the pool says why it stays", is_reported).await;

    pool.call("VM.destroy", vec![Value::text(pool.vm("halted"))]).unwrap();
    until_true("the network goes with its last VM", || !is_there("blue")).await;

    // A backup brings its network along.
    let options = ImportOptions { pause: PAUSE, is_restore: true, keeps_bridges: false };
    pool.import_vm(&backup, options).unwrap();
    controller.pool_where("xcp", "the restored VM is reported", is_reported).await;
    assert_eq!(interfaces(&pool, "halted").len(), 1);
}
