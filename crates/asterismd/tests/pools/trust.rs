//! Tests the CA that a pool's hosts trust, while other controllers or the cluster change it.

use std::{fs, path::Path, time::Duration};

use asterism_api::v1::{self, Severity, check_pool_request::Subject};
use asterism_model::CertificateFingerprint;
use asterism_pki::{Authority, Keys, Subject as Holder, files};
use asterism_xapi::fingerprint_of_pem;
use asterism_xapi_sim::{Effect, Fault, Simulator, Value};

use super::{create_network, installed, pool, tunnels, until_true, with_pool};

const FILE: &str = "sdn-controller-ca.pem";

/// Which CA the pool has on record.
fn trusted(pool: &Simulator) -> Option<CertificateFingerprint> {
    let database = pool.database();
    let record = database.find("Certificate", "name", &Value::text(FILE))?;
    database.text("Certificate", &record, "fingerprint").parse().ok()
}

fn fingerprint_in(path: &Path) -> CertificateFingerprint {
    fingerprint_of_pem(&fs::read_to_string(path).unwrap()).unwrap()
}

fn new_authority() -> Authority {
    Authority::create_timeless("another", Keys::RSA_FOR_TESTS).unwrap()
}

/// What Xen Orchestra's plugin does when it starts with `override-certs`.
fn override_certificates(pool: &Simulator, authority: &Authority) {
    // The plugin ignores the result too.
    let _ = pool.call("pool.certificate_uninstall", vec![Value::text(FILE)]);
    let arguments = vec![Value::text(FILE), Value::text(authority.certificate_pem())];
    let _ = pool.call("pool.certificate_install", arguments);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ca_that_xen_orchestra_replaces_is_put_back_until_that_is_a_fight() {
    let pool = pool(51, 2);
    let mut controller = with_pool(&pool).await;
    let ours = fingerprint_in(&controller.dir().join("ovsdb-ca.pem"));
    create_network(&mut controller, "blue").await;
    until_true("the network is there", || tunnels(&pool, "blue").len() == 2 && installed(&pool)).await;
    let theirs = new_authority();
    for _ in 0..3 {
        until_true("ours is there", || trusted(&pool) == Some(ours)).await;
        // What was there is known before it is gone.
        controller.event("its hosts trust the cluster's CA").await;
        override_certificates(&pool, &theirs);
        controller.event("the cluster's CA was replaced").await;
    }
    until_true("ours is there", || trusted(&pool) == Some(ours)).await;
    controller.event("its hosts trust the cluster's CA").await;
    override_certificates(&pool, &theirs);
    let is_reported = |xapi: &v1::XapiPool| {
        let waits = xapi.status.iter().flat_map(|status| &status.waiting_for);
        waits.into_iter().any(|text| text.contains("keeps replacing") && text.contains("override-certs"))
    };
    controller.pool_where("xcp", "the way out is reported", is_reported).await;
    assert_ne!(trusted(&pool), Some(ours));
    let check = v1::CheckPoolRequest { subject: Some(Subject::Pool("xcp".into())) };
    let items = controller.call(check).await.unwrap().items;
    let item = items.iter().find(|item| item.about == "authority").unwrap();
    assert_eq!(item.severity(), Severity::Blocking, "{item:?}");
    assert!(item.remedy.contains("xe pool-uninstall-ca-certificate"), "{item:?}");

    // The operator does what it says.
    pool.call("pool.certificate_uninstall", vec![Value::text(FILE)]).unwrap();
    until_true("ours is there", || trusted(&pool) == Some(ours)).await;
    controller.pool_where("xcp", "nothing is left to tell", |xapi| !is_reported(xapi)).await;
}

/// More attempts might lock the account for all its users.
#[tokio::test(flavor = "multi_thread")]
async fn a_refused_account_is_reported_with_a_fix_and_retried_rarely() {
    let pool = pool(53, 1);
    let mut controller = with_pool(&pool).await;
    pool.set_password("another");
    pool.clear_calls();
    pool.expire_sessions();
    let refuses = |xapi: &v1::XapiPool| {
        let reported = |it: &v1::PoolStatus| it.refuses_account && it.last_error.contains("refuse");
        xapi.status.as_ref().is_some_and(reported)
    };
    controller.pool_where("xcp", "the refusal is reported", refuses).await;
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    let logins = pool.calls().iter().filter(|call| call.method == "session.login_with_password").count();
    assert_eq!(logins, 1);
    controller.pool_where("xcp", "the refusal is still reported", refuses).await;
}

/// As OPERATIONS says: the new CA is added to the file, then certificates are replaced.
#[tokio::test(flavor = "multi_thread")]
async fn pools_follow_when_the_clusters_ca_is_changed() {
    let pool = pool(52, 2);
    let mut controller = with_pool(&pool).await;
    let ca = controller.dir().join("ca.pem");
    let old = fingerprint_in(&controller.dir().join("ovsdb-ca.pem"));
    create_network(&mut controller, "blue").await;
    until_true("the old one is there", || tunnels(&pool, "blue").len() == 2 && trusted(&pool) == Some(old))
        .await;

    let authority = new_authority();
    let new = fingerprint_of_pem(authority.certificate_pem()).unwrap();
    let both = fs::read_to_string(&ca).unwrap() + authority.certificate_pem();
    fs::write(&ca, both).unwrap();
    until_true("both are trusted", || controller.log(1).matches("certificates reloaded").count() == 1).await;
    assert_eq!(trusted(&pool), Some(old), "what the hosts are shown is of the old one yet");
    // A pool can be begun meanwhile, though XAPI takes one certificate only.
    pool.call("pool.certificate_uninstall", vec![Value::text(FILE)]).unwrap();
    until_true("the old one is there again", || trusted(&pool) == Some(old)).await;

    let issued = authority.issue_timeless(&Holder::Ovsdb).unwrap();
    // The leader logs in again while a host runs a call.
    pool.inject(Fault::new(Effect::Slow(Duration::from_secs(3))).of_method("tunnel.create").times(1));
    create_network(&mut controller, "red").await;
    until_true("a call is under way", || pool.calls_under_way("tunnel.create") > 0).await;
    files::replace_pair(controller.dir(), "ovsdb", &issued).unwrap();
    until_true("the new one is there", || trusted(&pool) == Some(new)).await;
    for host in ["h1", "h2"] {
        assert_eq!(pool.certificates(host)[FILE], authority.certificate_pem(), "{host}");
    }
    create_network(&mut controller, "teal").await;
    until_true("both hosts get further calls", || tunnels(&pool, "teal").len() == 2).await;
}
