//! XAPI pools, from an operator's request to what is stored: a controller as a process against
//! simulated pools.

mod gateways;
mod maintenance;
mod remedies;
mod transports;
mod trust;
mod vms;

use std::{
    collections::BTreeMap,
    fs,
    io::{Read, Write},
    net::TcpListener,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
};

use asterism_api::{
    Class, Failure,
    v1::{self, Severity, check_pool_request::Subject, xapi_trust::By},
};
use asterism_model::{Name, NetworkChange, NetworkSpec, Operation, PoolAttachmentSpec};
use asterism_rig::{
    Cluster,
    pool::{PASSWORD, SETTINGS, access, first_use, pool, pool_of},
    until_true,
};
use asterism_xapi_sim::{Effect, Failure as Denial, Fault, InterfaceSpec, RecordingAgent, Simulator, Value};

/// One controller that logs all that it can.
async fn start() -> Cluster {
    Cluster::start(1, &format!("{SETTINGS}log.level = \"trace,openraft=error\"")).await
}

/// A file below `path` that contains the text.
fn has_written(path: &Path, text: &str) -> Option<PathBuf> {
    match fs::read_dir(path) {
        Ok(mut entries) => entries.find_map(|entry| has_written(&entry.unwrap().path(), text)),
        Err(_) => {
            String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(text).then(|| path.into())
        }
    }
}

/// Waits until the controller has so many cluster keys.
async fn keys(controller: &mut Cluster, count: usize) -> Vec<String> {
    let keys = |status: &v1::ClusterStatus| match &status.controllers[0].status {
        Some(v1::controller::Status::Reachable(status)) => status.secrets_keys.clone(),
        Some(v1::controller::Status::Unreachable(_)) | None => Vec::new(),
    };
    keys(&controller.status_where("the keys are loaded", |status| keys(status).len() == count).await)
}

fn pinned(fingerprint: &str) -> By {
    By::Fingerprints(v1::Fingerprints { sha256: vec![fingerprint.into()] })
}

fn add(access: v1::XapiAccess) -> v1::AddXapiPoolRequest {
    v1::AddXapiPoolRequest { request_id: None, name: "xcp".into(), access: Some(access) }
}

/// Something that speaks HTTP in clear, and is no XAPI.
fn web_server() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    // Ends with the test's process.
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let mut request = [0; 1024];
            // The server ignores the request and any write error.
            let _ = stream.read(&mut request);
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello");
        }
    });
    address
}

fn reported(failure: &Failure) -> (&str, &str) {
    assert_eq!(failure.class, Class::Refused, "{failure}");
    assert!(failure.message.contains("nothing was stored"), "{failure}");
    (&failure.reason, &failure.field)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pools_problem_is_reported_and_nothing_is_stored() {
    let pool = pool(41, 2);
    let (master, slave) = (pool.url("h1"), pool.url("h2"));
    let shown = pool.fingerprint("h1").unwrap();
    let mut controller = start().await;

    let wrong = controller.call(add(access(&master, "wrong", pinned(&shown)))).await.unwrap_err();
    assert_eq!(reported(&wrong), ("xapi_authentication", "access.password"));

    let other = "cd".repeat(32);
    let strange = controller.call(add(access(&master, PASSWORD, pinned(&other)))).await.unwrap_err();
    assert_eq!(reported(&strange), ("xapi_fingerprint", "access.trust"));
    let seen: asterism_model::CertificateFingerprint = shown.parse().unwrap();
    assert!(strange.message.contains(&format!("--fingerprint {seen}")), "{strange}");

    let of_slave = controller.call(add(access(&slave, PASSWORD, first_use()))).await.unwrap_err();
    assert_eq!(reported(&of_slave), ("xapi_slave", "access.addresses"));
    assert!(of_slave.message.contains(&format!("--xapi {master}")), "{of_slave}");

    let no_xapi = controller.call(add(access(&web_server(), PASSWORD, first_use()))).await.unwrap_err();
    assert_eq!(reported(&no_xapi), ("not_xapi", "access.addresses"));

    let nobody = controller.call(add(access("http://127.0.0.1:1", PASSWORD, first_use()))).await.unwrap_err();
    assert_eq!(reported(&nobody), ("xapi_unreachable", "access.addresses"));

    let denied = Denial::new("RBAC_PERMISSION_DENIED", ["pool.certificate_list", "no"]);
    pool.inject(Fault::new(Effect::Fail(denied)).of_method("pool.certificate_list"));
    let powerless = controller.call(add(access(&master, PASSWORD, pinned(&shown)))).await.unwrap_err();
    assert_eq!(reported(&powerless), ("xapi_rights", "access.user"));
    assert!(powerless.message.contains("pool.certificate_list"), "{powerless}");

    assert_eq!(controller.pools().await, [""; 0]);
    assert_eq!(has_written(controller.dir(), PASSWORD), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pool_is_added_once_and_its_password_is_written_nowhere() {
    let pool = pool(42, 2);
    let master = pool.url("h1");
    let mut controller = start().await;
    let id = controller.client.next_request_id().await.unwrap();
    let request_id = Some(asterism_api::convert::request_id_to_proto(id));
    let request = v1::AddXapiPoolRequest { request_id, ..add(access(&master, PASSWORD, first_use())) };
    let answer = controller.call(request.clone()).await.unwrap();
    let survey = answer.survey.unwrap();
    assert_eq!(survey.hosts.iter().map(|host| host.name.as_str()).collect::<Vec<_>>(), ["h1", "h2"]);

    let again = controller.call(request).await.unwrap();
    assert_eq!(
        again.receipt.unwrap().effect,
        answer.receipt.unwrap().effect,
        "a retry has the effect of one"
    );
    assert_eq!(again.survey, None, "nobody was asked again");

    let pools = controller.call(v1::ListPoolsRequest::default()).await.unwrap().pools;
    let [stored] = pools.as_slice() else { panic!("{pools:?}") };
    let xapi = stored.xapi.clone().unwrap();
    assert_eq!((xapi.user.as_str(), xapi.addresses.as_slice()), ("root", [master.clone()].as_slice()));
    let Some(By::Fingerprints(known)) = xapi.trust.unwrap().by else {
        panic!("it was trusted by what it showed")
    };
    let shown: asterism_model::CertificateFingerprint = pool.fingerprint("h1").unwrap().parse().unwrap();
    assert!(known.sha256.contains(&shown.to_string()), "{known:?}");

    let second = add(access(&master, PASSWORD, first_use()));
    let refused =
        controller.call(v1::AddXapiPoolRequest { name: "other".into(), ..second }).await.unwrap_err();
    assert_eq!(refused.reason, "pool_known");

    assert!(controller.log(1).contains("sealed with"), "what was applied is logged");
    assert_eq!(has_written(controller.dir(), PASSWORD), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_access_is_tried_before_it_is_stored() {
    let pool = pool(43, 1);
    let mut controller = start().await;
    controller.call(add(access(&pool.url("h1"), PASSWORD, first_use()))).await.unwrap();
    let rotated = "another-horse-battery-staple";
    pool.set_password(rotated);
    let password = |text: &str| v1::ChangeXapiAccessRequest {
        request_id: None,
        pool: "xcp".into(),
        access: Some(v1::XapiAccess {
            password: Some(v1::Secret { text: text.into() }),
            ..Default::default()
        }),
    };
    let refused = controller.call(password(PASSWORD)).await.unwrap_err();
    assert_eq!(reported(&refused), ("xapi_authentication", "access.password"));
    controller.call(password(rotated)).await.unwrap();
    let check = v1::CheckPoolRequest { subject: Some(Subject::Pool("xcp".into())) };
    controller.call(check).await.unwrap();
    assert_eq!(has_written(controller.dir(), rotated), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_says_what_would_stop_a_network_and_keeps_nothing() {
    let pool = pool(44, 2);
    pool.set_address("h2", "Pool-wide network associated with eth1", None);
    pool.set_pool_key("xo:sdn-controller:of-method", Some("channel"));
    let mut controller = start().await;
    let subject = Some(Subject::Access(access(&pool.url("h1"), PASSWORD, first_use())));
    let check = controller.call(v1::CheckPoolRequest { subject }).await.unwrap();
    let of = |severity: Severity| -> Vec<String> {
        let items = check.items.iter().filter(|item| item.severity() == severity);
        items.map(|item| format!("{}: {}", item.about, item.text)).collect()
    };
    assert_eq!(of(Severity::Blocking), Vec::<String>::new());
    let warnings = of(Severity::Warning).join("\n");
    assert!(
        warnings.contains("transport") && warnings.contains("(xenbr1) has no address on h2"),
        "{warnings}"
    );
    let notes = of(Severity::Note).join("\n");
    assert!(notes.contains("sdn-controller has been used in this pool"), "{notes}");
    assert_eq!(controller.pools().await, [""; 0]);
    assert!(pool.calls().iter().all(|call| !call.method.contains("create")), "nothing is made there");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pool_that_was_added_shows_its_hosts_and_its_health_and_goes_again() {
    let pool = pool(45, 2);
    let mut controller = start().await;
    controller.call(add(access(&pool.url("h1"), PASSWORD, first_use()))).await.unwrap();
    let is_read = |xapi: &v1::XapiPool| {
        let is_labelled = xapi.transports.iter().all(|transport| !transport.label.is_empty());
        let is_connecting = xapi.status.as_ref().is_some_and(|it| it.session() == v1::Session::Connecting);
        !xapi.master.is_empty() && !xapi.transports.is_empty() && is_labelled && !is_connecting
    };
    let shown = controller.pool_where("xcp", "the pool is read", is_read).await;
    assert_eq!(shown.hosts, ["xcp/h1", "xcp/h2"]);
    let xapi = shown.xapi.unwrap();
    assert_eq!(xapi.master, "xcp/h1");
    let tunnels = xapi.transports.iter().find(|transport| transport.name == "xenbr1").unwrap();
    assert_eq!((tunnels.label.as_str(), tunnels.hosts), ("Pool-wide network associated with eth1", 2));
    let status = xapi.status.unwrap();
    assert_eq!(status.session(), v1::Session::Connected);
    assert_eq!(status.address, pool.url("h1"));
    assert!(status.event_lag_ms.is_some() && !status.version.is_empty(), "{status:?}");
    let hosts = controller.call(v1::ListHostsRequest::default()).await.unwrap().hosts;
    let [host, _] = hosts.as_slice() else { panic!("{hosts:?}") };
    assert!(host.xapi.as_ref().is_some_and(|xapi| xapi.is_live && xapi.is_enabled && xapi.is_listed));
    assert_eq!(host.transports["xenbr1"].label.as_deref(), Some("Pool-wide network associated with eth1"));

    pool.shut_down_host("h2");
    let is_disabled = |xapi: &v1::XapiPool| {
        xapi.hosts.iter().any(|host| host.xapi.as_ref().is_some_and(|xapi| !xapi.is_enabled))
    };
    controller.pool_where("xcp", "h2 is disabled", is_disabled).await;
    for host in ["h1", "h2"] {
        pool.stop_toolstack(host);
    }
    let is_lost = |xapi: &v1::XapiPool| {
        let lost =
            |status: &v1::PoolStatus| status.session() == v1::Session::Lost && !status.last_error.is_empty();
        xapi.status.as_ref().is_some_and(lost)
    };
    let lost = controller.pool_where("xcp", "the pool's XAPI is gone", is_lost).await;
    assert_eq!(lost.hosts.len(), 2, "a pool that says nothing keeps its hosts");

    controller
        .client
        .write(&Operation::RemovePool { pool: "xcp".parse().unwrap(), force: true })
        .await
        .unwrap();
    assert_eq!(controller.pools().await, [""; 0]);
    assert_eq!(has_written(controller.dir(), PASSWORD), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn passwords_go_from_one_key_to_the_next_while_the_controller_runs() {
    let pool = pool(46, 1);
    let mut controller = start().await;
    controller.call(add(access(&pool.url("h1"), PASSWORD, first_use()))).await.unwrap();
    let old = keys(&mut controller, 1).await;
    let first = fs::read_to_string(controller.dir().join("cluster.key")).unwrap();
    let second = "5b".repeat(32);
    fs::write(controller.dir().join("cluster.key"), format!("{first}\n{second}\n")).unwrap();
    let both = keys(&mut controller, 2).await;
    assert_eq!(both[0], old[0]);

    let rotated = controller.call(v1::RotateSecretsRequest {}).await.unwrap();
    assert_eq!((&rotated.key_id, rotated.resealed, rotated.left), (&both[1], 1, 0), "{rotated:?}");
    assert_eq!(rotated.lost, Vec::<String>::new());
    let again = controller.call(v1::RotateSecretsRequest {}).await.unwrap();
    assert_eq!(again.resealed, 0);
    let status = controller.call(v1::GetClusterStatusRequest { local: true, diagnosis: None }).await.unwrap();
    let secrets = status.secrets.unwrap();
    assert_eq!((secrets.key_id.as_ref(), secrets.sealed), (Some(&both[1]), [(both[1].clone(), 1)].into()));

    // The old one goes, and the password is known all the same.
    fs::write(controller.dir().join("cluster.key"), second).unwrap();
    keys(&mut controller, 1).await;
    let check = v1::CheckPoolRequest { subject: Some(Subject::Pool("xcp".into())) };
    controller.call(check).await.unwrap();
    assert_eq!(has_written(controller.dir(), PASSWORD), None);
}

/// Creates a network over `eth1` of the pool `xcp`.
async fn create_network(controller: &mut Cluster, name: &str) {
    let network = NetworkSpec::new(name.parse().unwrap(), over("xenbr1"));
    controller.client.write(&Operation::CreateNetwork(network)).await.unwrap();
}

/// The pool `xcp` with one of its transports.
fn over(transport: &str) -> BTreeMap<Name, PoolAttachmentSpec> {
    let attachment = PoolAttachmentSpec { transport: transport.parse().unwrap(), preferred_host: None };
    [("xcp".parse().unwrap(), attachment)].into()
}

/// A controller with the pool `xcp`, whose hosts it knows.
async fn with_pool(pool: &Simulator) -> Cluster {
    let mut controller = start().await;
    controller.add_xapi_pool("xcp", pool).await;
    controller
}

/// The hosts that have a tunnel in a network, and whether it is plugged.
fn tunnels(pool: &Simulator, network: &str) -> Vec<(String, bool)> {
    let database = pool.database();
    let Some(network) = database.find_by_name("network", network) else { return Vec::new() };
    let pifs = database.texts("network", &network, "PIFs");
    let mut tunnels: Vec<(String, bool)> = pifs
        .iter()
        .map(|pif| {
            let host = database.text("PIF", pif, "host");
            (
                database.text("host", host, "name_label").to_owned(),
                database.is_true("PIF", pif, "currently_attached"),
            )
        })
        .collect();
    tunnels.sort();
    tunnels
}

fn installed(pool: &Simulator) -> bool {
    pool.database().find("Certificate", "name", &Value::text("sdn-controller-ca.pem")).is_some()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_that_is_down_is_named_with_what_it_keeps_from_the_pool() {
    let pool = pool(47, 2);
    pool.shut_down_host("h2");
    let mut controller = with_pool(&pool).await;
    create_network(&mut controller, "blue").await;
    let is_reported = |xapi: &v1::XapiPool| {
        let problems = xapi.status.iter().flat_map(|status| &status.problems);
        problems.into_iter().any(|text| text.contains("host xcp/h2 is down (HOST_OFFLINE)"))
    };
    controller.pool_where("xcp", "h2 is named", is_reported).await;
    until_true("h1 has its part", || tunnels(&pool, "blue") == [("h1".to_owned(), true)]).await;
    assert!(!installed(&pool));
    // A client that waits for the network gets the same reason instead of success.
    let request = v1::AwaitRequest { revision: 0, stage: v1::Stage::Programmed.into(), ..Default::default() };
    let mut progress = controller.client.follow(request).await.unwrap();
    while let reported = progress.next().await.unwrap().unwrap()
        && !reported.planner.contains("host xcp/h2 is down")
    {
        assert!(!reported.is_reached, "{reported:?}");
    }
    drop(progress);
    pool.boot_host("h2");
    until_true("all have theirs", || tunnels(&pool, "blue").len() == 2 && installed(&pool)).await;
    let is_well = |xapi: &v1::XapiPool| xapi.status.as_ref().is_some_and(|status| status.problems.is_empty());
    controller.pool_where("xcp", "nothing is said against it", is_well).await;
}

/// The master has its last changes in memory only. Its database forgets the CA then, and the CA's file is
/// still there.
#[tokio::test(flavor = "multi_thread")]
async fn a_master_that_loses_its_power_after_the_first_network_is_repaired() {
    let pool = pool(48, 2);
    // A pool gets the CA as soon as it is added.
    let before = pool.database();
    let mut controller = with_pool(&pool).await;
    create_network(&mut controller, "blue").await;
    until_true("the network is there", || tunnels(&pool, "blue").len() == 2 && installed(&pool)).await;
    let is_saved = || pool.calls().iter().any(|call| call.method == "pool.sync_database");
    until_true("the database is written to disk", is_saved).await;

    // As if it had not been.
    controller.pause(1, || {
        pool.restart_master_with(before);
        assert!(!installed(&pool));
    });
    until_true("all is made again", || tunnels(&pool, "blue").len() == 2 && installed(&pool)).await;
}

/// As seen with a real pool, where each host without a running VM lost its bridge permanently.
#[tokio::test(flavor = "multi_thread")]
async fn no_host_loses_a_network_when_the_nic_of_its_tunnels_is_bonded_or_no_longer() {
    let agent = Arc::new(RecordingAgent::default());
    let pool = pool_of(49, 2, Arc::clone(&agent));
    let mut controller = with_pool(&pool).await;
    create_network(&mut controller, "blue").await;
    let hosts = ["h1", "h2"];
    let is_whole = || tunnels(&pool, "blue") == hosts.map(|host| (host.to_owned(), true));
    until_true("the network is there", is_whole).await;
    pool.create_vm("web", &["blue"]);
    pool.start_vm("web", "h1").unwrap();
    agent.clear();

    let record = Value::Map(vec![
        ("name_label".to_owned(), Value::text("bond")),
        ("other_config".to_owned(), Value::Map(vec![])),
    ]);
    let network = pool.call("network.create", vec![record]).unwrap();
    let mut bonds = Vec::new();
    for host in hosts {
        let spare =
            InterfaceSpec { device: "eth2".into(), network: "spare".into(), address: None, mtu: 1500 };
        pool.add_interface(host, &spare);
        let members =
            ["Pool-wide network associated with eth1", "spare"].map(|network| pool.pif(host, network));
        let arguments =
            vec![network.clone(), Value::texts(members), Value::text(""), Value::text("balance-slb")];
        bonds.push(pool.call("Bond.create", arguments).unwrap());
    }
    let is_moved = |xapi: &v1::XapiPool| {
        let waits = xapi.status.iter().flat_map(|status| &status.waiting_for);
        waits.into_iter().any(|text| text.contains("moved the tunnels of 2 of 2 hosts from"))
    };
    controller.pool_where("xcp", "the move is reported", is_moved).await;
    until_true("all hosts have the network on the bond", is_whole).await;

    // The suggested command makes the move permanent.
    let transport = pool.database().text("network", network.as_text(), "bridge").to_owned();
    let change = NetworkChange { set_pools: over(&transport), ..Default::default() };
    controller
        .client
        .write(&Operation::UpdateNetwork { network: "blue".parse().unwrap(), change })
        .await
        .unwrap();
    controller.pool_where("xcp", "nothing is left to tell", |xapi| !is_moved(xapi)).await;

    for bond in bonds {
        pool.call("Bond.destroy", vec![bond]).unwrap();
    }
    controller.pool_where("xcp", "the move back is reported", is_moved).await;
    until_true("all hosts have the network on the NIC", is_whole).await;

    pool.migrate_vm("web", "h2").unwrap();
    assert!(pool.calls().iter().all(|call| call.method != "tunnel.destroy"), "XAPI moves them");
    for host in hosts {
        let calls = agent.calls_to(host);
        assert!(!calls.iter().any(|call| call == "bridge down ast1"), "{host}: {calls:?}");
    }
}

/// As seen with a real pool: the network was deleted here, and stayed there without a word.
#[tokio::test(flavor = "multi_thread")]
async fn deletions_blocked_by_ha_complete_when_ha_is_disabled() {
    let pool = pool(50, 2);
    let mut controller = with_pool(&pool).await;
    create_network(&mut controller, "blue").await;
    until_true("the network is there", || tunnels(&pool, "blue").len() == 2).await;
    let set_ha = |is_enabled: bool| {
        pool.edit(|database| {
            let pool = database.pool();
            database.set("pool", &pool, "ha_enabled", Value::Bool(is_enabled));
        });
    };
    set_ha(true);
    controller.client.write(&Operation::DeleteNetwork { network: "blue".parse().unwrap() }).await.unwrap();
    let is_reported = |xapi: &v1::XapiPool| {
        let waits = xapi.status.iter().flat_map(|status| &status.waiting_for);
        waits.into_iter().any(|text| text.contains("HA_IS_ENABLED") && text.contains("xe pool-ha-disable"))
    };
    controller.pool_where("xcp", "HA is reported", is_reported).await;
    // The calls may have been made before the pool reported HA, but not afterwards.
    let refused = pool.calls().iter().filter(|call| call.method == "tunnel.destroy").count();
    assert!(refused <= 2, "{refused} calls for 2 tunnels");
    set_ha(false);
    until_true("the network is gone", || pool.database().find_by_name("network", "blue").is_none()).await;
}
