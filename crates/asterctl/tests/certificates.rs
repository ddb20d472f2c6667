//! Revokes and extends certificates in a running cluster.

use std::fs;

use asterism_api::{Class, v1};
use asterism_model::{AccessRole, NodeId};
use asterism_pki::{Subject, files};
use asterism_rig::{Cluster, TIMEOUT, certificates::now, pool, until, until_true};
use tokio::time::timeout;

use crate::setup::Setup;

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn each_controller_refuses_a_revoked_certificate_and_ends_its_streams() {
    let mut setup = Setup::of(Cluster::start(3, "").await);
    setup.cluster.issue("bob", AccessRole::Viewer);
    let mut clients = [1, 2, 3].map(|node| setup.cluster.client_of("bob", &[setup.cluster.addresses[&node]]));
    let mut streams = Vec::new();
    for client in &mut clients {
        let request = v1::WatchEventsRequest {
            consistency: v1::Consistency::Stale.into(),
            after: u64::MAX,
            after_at_ms: 0,
            follow: true,
        };
        streams.push(client.follow(request).await.unwrap());
    }
    setup.ok("pki renew bob --dir $DIR");
    setup.ok("pki init --admin bob --dir $DIR/other");
    for (code, words, text) in [
        (2, "admin", "your own certificate"),
        (3, "node2", "controller 2 uses it"),
        (3, "ovsdb", "change its CA"),
        (2, "$DIR/other/bob.pem", "not from this cluster's CA"),
        (7, "nobody", "asterctl pki list"),
        (10, "bob --dry-run", "would be revoked"),
        (0, "bob", "replaced/bob."),
    ] {
        let output = setup.exits(code, &format!("pki revoke {words} --dir $DIR"));
        assert!(output.contains(text), "{output}");
    }
    for mut stream in streams {
        let failure = timeout(TIMEOUT, stream.next()).await.unwrap().unwrap_err();
        assert!(failure.message.contains("is revoked"), "{failure}");
    }
    (1..=3).for_each(|node| setup.cluster.restart(node));
    setup.cluster.leader().await;
    for client in &mut clients {
        let failure = client.call(v1::ListPoolsRequest::default()).await.unwrap_err();
        assert_eq!(failure.class, Class::NotPermitted, "{failure}");
    }
    setup.ok("pki issue --role viewer --name bob --dir $DIR");
    setup.ok("pool list --endpoints $NODE --cert $DIR/bob.pem --key $DIR/bob.key");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn extended_certificates_outlast_the_configured_ones_and_a_restart() {
    let mut cluster = Cluster::prepare(&[1, 2], pool::SETTINGS);
    let copy = cluster.dir().join("copy");
    files::write_authority(&copy, &cluster.authority()).unwrap();
    let nodes = [1, 2].map(|id| Subject::Node { node: NodeId(id), addresses: vec!["127.0.0.1".into()] });
    for subject in nodes.iter().chain([&Subject::Ovsdb]) {
        let issued = cluster.authority().issue(subject, now(), 2).unwrap();
        files::replace_pair(cluster.dir(), &subject.common_name(), &issued).unwrap();
        files::write_pair(&copy, &subject.common_name(), &issued).unwrap();
    }
    (1..=2).for_each(|node| cluster.spawn(node));
    cluster.initialise(&[1, 2]).await;
    let mut setup = Setup::of(cluster);
    setup.exits(10, "pki extend --dir $DIR/copy --dry-run");
    setup.exits(9, "check certs");

    // A renewed certificate has a key that the node has never got.
    setup.ok("pki renew node2 --dir $DIR/copy");
    assert!(
        setup.exits(8, "pki extend --dir $DIR/copy").contains("not extended: controller 2: its tls.cert")
    );
    fs::copy(setup.path("node2.pem"), copy.join("node2.pem")).unwrap();
    setup.ok("pki extend --dir $DIR/copy");
    until_true("the certificates are in use", || setup.run("check certs").status.success()).await;

    (1..=2).for_each(|node| setup.cluster.restart(node));
    until("the cluster takes writes", async || setup.cluster.call(v1::ProbeRequest {}).await).await;
    setup.ok("check certs");
}
