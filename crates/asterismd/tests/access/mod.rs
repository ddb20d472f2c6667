//! Tests authentication, roles, the audit trail and certificate reloads, with TLS controllers on loopback.

mod calls;
mod configuration;
mod routing;

use std::{
    fs,
    io::{ErrorKind, Read as _},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use asterism_api::{Class, v1};
use asterism_model::{AccessRole, Caller, NodeId};
use asterism_pki::{Authority, DAY, Issued, Keys, Subject};
use asterism_rig::{
    Cluster, add_pool,
    certificates::{self, now},
    client, until,
};
use asterismd::access::caller;
use calls::{HEALTH, LIST, RAFT, STATUS, WRITE, ask, is_denied, require, was_answered};
use v1::audit_entry::Result as Outcome;

fn all(cluster: &Cluster) -> Vec<SocketAddr> {
    cluster.addresses.values().copied().collect()
}

async fn leader_and_follower(cluster: &mut Cluster) -> (SocketAddr, SocketAddr) {
    let leader = cluster.leader().await;
    (cluster.addresses[&leader], cluster.addresses[&(leader % 3 + 1)])
}

/// A summary of the audit trail: caller, role, operation, subject and result.
async fn trail(cluster: &Cluster) -> Vec<String> {
    let mut admin = cluster.client.clone();
    let entries = admin.call(v1::ListAuditRequest::default()).await.unwrap().entries;
    let reported = entries.into_iter().map(|entry| {
        let result = match entry.result.unwrap() {
            Outcome::Applied(_) => "applied",
            Outcome::Refused(_) => "refused",
            Outcome::NotPermitted(_) => "not permitted",
        };
        let v1::AuditEntry { name, role, from, operation, subject, .. } = entry;
        format!("{name} {role} {from} {operation} {subject}: {result}")
    });
    reported.collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_role_does_what_it_may_on_every_controller_and_the_trail_names_it() {
    let mut cluster = Cluster::start(3, "").await;
    cluster.issue("victor", AccessRole::Viewer);
    cluster.issue("olga", AccessRole::Operator);
    let (leader, follower) = leader_and_follower(&mut cluster).await;

    for at in [leader, follower] {
        let mut viewer = cluster.client_of("victor", &[at]);
        viewer.call(v1::ListPoolsRequest::default()).await.unwrap();
        for refused in [
            viewer.call(add_pool("p9")).await.map(drop),
            viewer.call(v1::ListAuditRequest::default()).await.map(drop),
        ] {
            let failure = refused.unwrap_err();
            assert_eq!(failure.class, Class::NotPermitted, "{failure}");
            assert!(failure.message.contains("victor has the role viewer"), "{failure}");
        }
        let mut operator = cluster.client_of("olga", &[at]);
        let init = operator.call(v1::InitClusterRequest::default()).await.unwrap_err();
        assert!(init.message.contains("expected admin"), "{init}");
    }
    cluster.client_of("olga", &[follower]).call(add_pool("p1")).await.unwrap();
    cluster.client_of("admin", &[leader]).call(add_pool("p1")).await.unwrap_err();

    let expected = [
        "admin admin 127.0.0.1 init_cluster test: applied",
        "olga operator 127.0.0.1 add_pool p1: applied",
        "admin admin 127.0.0.1 add_pool p1: refused",
    ];
    let reported = trail(&cluster).await;
    let changes: Vec<&String> = reported.iter().filter(|entry| !entry.contains("not permitted")).collect();
    assert_eq!(changes, expected);
    // Denials are recorded asynchronously, also from followers.
    for denied in [
        "victor viewer 127.0.0.1 Write : not permitted",
        "olga operator 127.0.0.1 InitCluster : not permitted",
    ] {
        until(denied, async || require(trail(&cluster).await.iter().any(|entry| entry == denied), "not yet"))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_may_call_controllers_and_forward_but_not_act_as_a_user() {
    let cluster = Cluster::start(1, "").await;
    let (at, ca, node) = (cluster.addresses[&1], cluster.ca(), cluster.pair("node1"));
    assert!(ask(at, &ca, Some(&node), STATUS, |_| {}).await.is_ok());
    for path in [WRITE, LIST] {
        assert!(is_denied(&ask(at, &ca, Some(&node), path, |_| {}).await), "{path}");
    }
    let named = |name: &str, role| Caller { name: name.into(), role, from: "10.0.0.9".into() };
    let forward_as = |caller: Caller| {
        move |request: &mut tonic::Request<()>| caller::attach(request.metadata_mut(), &caller)
    };
    let viewer = ask(at, &ca, Some(&node), WRITE, forward_as(named("victor", AccessRole::Viewer))).await;
    assert!(is_denied(&viewer), "the role that a node tells counts: {viewer:?}");
    let listed = ask(at, &ca, Some(&node), LIST, forward_as(named("victor", AccessRole::Viewer))).await;
    assert!(listed.is_ok(), "{listed:?}");

    // Only member nodes may name another caller.
    let non_member = Subject::Node { node: NodeId(9), addresses: vec!["127.0.0.1".into()] };
    let non_member = cluster.authority().issue(&non_member, now(), 1).unwrap();
    assert!(is_denied(
        &ask(at, &ca, Some(&non_member), LIST, forward_as(named("root", AccessRole::Admin))).await
    ));
    cluster.issue("victor", AccessRole::Viewer);
    let pair = cluster.pair("victor");
    assert!(is_denied(&ask(at, &ca, Some(&pair), WRITE, forward_as(named("root", AccessRole::Admin))).await));
    for path in [
        RAFT,
        "/asterism.admin.v1.Admin/ReportCertificate",
        "/asterism.admin.v1.Admin/ReportDenied",
        "/asterism.admin.v1.Admin/CheckReach",
    ] {
        let admin = ask(at, &ca, Some(&cluster.pair("admin")), path, |_| {}).await;
        assert!(is_denied(&admin), "{path}: {admin:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_foreign_expired_and_roleless_certificates_are_refused_everywhere() {
    let cluster = Cluster::start(1, "").await;
    let (at, ca, authority) = (cluster.addresses[&1], cluster.ca(), cluster.authority());
    let admin = Subject::Caller { name: "eve".parse().unwrap(), role: AccessRole::Admin };
    let foreign =
        Authority::create("another", Keys::Ecdsa, now(), 10).unwrap().issue(&admin, now(), 5).unwrap();
    let ended = authority.issue_between(&admin, now() - 9 * DAY, now() - DAY).unwrap();
    let to_come = authority.issue_between(&admin, now() + DAY, now() + 9 * DAY).unwrap();
    let of_node = Subject::Node { node: NodeId(1), addresses: vec!["127.0.0.1".into()] };
    let ended_node = authority.issue_between(&of_node, now() - 9 * DAY, now() - DAY).unwrap();
    let unauthorised: [(&str, Option<&Issued>); 5] = [
        ("none", None),
        ("foreign", Some(&foreign)),
        ("ended", Some(&ended)),
        ("not yet valid", Some(&to_come)),
        ("a node's that has ended", Some(&ended_node)),
    ];
    let other = Subject::Other { name: "x".into(), names: vec!["x.example".into()], keys: Keys::Ecdsa };
    let roleless = [("hosts'", Subject::Ovsdb), ("without a role", other)]
        .map(|(what, subject)| (what, authority.issue(&subject, now(), 1).unwrap()));
    for path in [STATUS, WRITE, RAFT, HEALTH, "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"] {
        for (what, pair) in unauthorised {
            let answer = ask(at, &ca, pair, path, |_| {}).await;
            assert!(answer.is_err() && !was_answered(&answer), "{what} at {path}: {answer:?}");
        }
        for (what, pair) in &roleless {
            let answer = ask(at, &ca, Some(pair), path, |_| {}).await;
            assert!(is_denied(&answer), "{what} at {path}: {answer:?}");
        }
    }
    // The same request works with a permitted certificate.
    assert!(ask(at, &ca, Some(&cluster.pair("admin")), STATUS, |_| {}).await.is_ok());
    assert!(was_answered(&ask(at, &ca, Some(&cluster.pair("admin")), HEALTH, |_| {}).await));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_does_not_outlive_its_certificate() {
    let cluster = Cluster::start(1, "").await;
    let subject = Subject::Caller { name: "brief".parse().unwrap(), role: AccessRole::Viewer };
    let pair = cluster.authority().issue_between(&subject, now() - DAY, now() + 3).unwrap();
    let mut brief = client(&cluster.ca(), &pair, &all(&cluster));
    brief.call(v1::ListPoolsRequest::default()).await.unwrap();
    until("the certificate has ended", async || match brief.call(v1::ListPoolsRequest::default()).await {
        Ok(_) => require(false, "it is still let in"),
        Err(failure) => require(failure.message.contains("has expired"), failure),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_that_is_not_valid_yet_is_held_back_and_reported() {
    // The reloads are further apart than the unit of the time that a message might contain.
    let mut cluster = Cluster::prepare(&[1], "");
    let config = fs::read_to_string(cluster.config(1)).unwrap();
    fs::write(cluster.config(1), config.replace("100ms", "1100ms")).unwrap();
    cluster.spawn(1);
    cluster.initialise(&[1]).await;
    let subject = Subject::Node { node: NodeId(1), addresses: vec!["127.0.0.1".into()] };
    let early = cluster.authority().issue(&subject, now() + DAY, 9).unwrap();
    asterism_pki::files::replace_pair(cluster.dir(), "node1", &early).unwrap();
    cluster.status_where("it is reported", |it| format!("{it:?}").contains("is not valid before")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_authority_takes_over_without_a_restart() {
    let cluster = Cluster::start(3, "").await;
    let old_admin = cluster.pair("admin");
    let new = tempfile::tempdir().unwrap();
    certificates::make(new.path(), 1..=3);
    let (old_ca, new_ca) = (cluster.ca(), fs::read_to_string(new.path().join("ca.pem")).unwrap());
    let both = format!("{old_ca}{new_ca}");
    let copy = |name: &str| {
        fs::copy(new.path().join(name), cluster.dir().join(name)).unwrap();
    };
    let new_admin = certificates::read(new.path(), "admin");

    assert!(ask(cluster.addresses[&1], &old_ca, Some(&new_admin), STATUS, |_| {}).await.is_err());
    fs::write(cluster.dir().join("ca.pem"), &both).unwrap();
    for at in cluster.addresses.values() {
        until("the other authority is trusted", async || {
            require(ask(*at, &both, Some(&new_admin), STATUS, |_| {}).await.is_ok(), "not yet")
        })
        .await;
    }
    // A key that does not match the certificate is not loaded, and is reported.
    copy("node1.key");
    let mut admin = client(&both, &new_admin, &[cluster.addresses[&1]]);
    until("what does not fit is reported", async || {
        let status = admin.call(v1::GetClusterStatusRequest { local: true, diagnosis: None }).await?;
        let reported = format!("{:?}", status.controllers);
        require(reported.contains("tls.key") && reported.contains("not in use"), reported)
    })
    .await;
    for name in ["node1.pem", "node2.key", "node2.pem", "node3.key", "node3.pem"] {
        copy(name);
    }
    for at in cluster.addresses.values() {
        until("the new certificate is shown", async || {
            require(ask(*at, &new_ca, Some(&new_admin), STATUS, |_| {}).await.is_ok(), "not yet")
        })
        .await;
    }
    fs::write(cluster.dir().join("ca.pem"), &new_ca).unwrap();
    for at in cluster.addresses.values() {
        until("the old authority is trusted no longer", async || {
            require(ask(*at, &new_ca, Some(&old_admin), STATUS, |_| {}).await.is_err(), "not yet")
        })
        .await;
    }
    // The controllers speak with one another by the new certificates: followers pass on, and a majority
    // commits.
    for (number, at) in cluster.addresses.values().enumerate() {
        let mut admin = client(&new_ca, &new_admin, &[*at]);
        until("changes are committed", async || admin.call(add_pool(&format!("p{number}"))).await.map(drop))
            .await;
    }
    let mut admin = client(&new_ca, &new_admin, &all(&cluster));
    let is_well = |it: &v1::Controller| it.reachable().is_some_and(|it| it.certificate_alarms.is_empty());
    let status = until("all controllers answer one another, and none has a complaint", async || {
        let status = admin.call(v1::GetClusterStatusRequest::default()).await?;
        require(status.controllers.iter().all(is_well), format!("{status:?}")).map(|()| status)
    })
    .await;
    assert!(
        status.controllers.iter().all(|it| it.reachable().unwrap().certificate_ends_ms > 0),
        "{status:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_beyond_the_limits_are_refused_with_the_reason() {
    let limits = "[limits]\nconnections_per_address = 16\nwrites_per_second = 3\nrequest_bytes = 65536\n";
    let cluster = Cluster::start(1, limits).await;
    let mut admin = cluster.client.clone();
    let operation = Some(v1::write_request::Operation::Json("x".repeat(70_000)));
    let large = admin.call(v1::WriteRequest { operation, ..Default::default() }).await.unwrap_err();
    assert!(
        large.message.contains("too large") && large.is_too_large && large.class == Class::Refused,
        "{large:?}"
    );

    let mut refused = Vec::new();
    for number in 0..50 {
        refused.extend(admin.call(add_pool(&format!("p{number}"))).await.err());
    }
    let too_fast = refused.first().expect("fifty in a moment are too many");
    assert_eq!((too_fast.reason.as_str(), too_fast.class), ("rate_limited", Class::Refused), "{too_fast}");
    admin.call(v1::ListPoolsRequest::default()).await.unwrap();

    let open: Vec<TcpStream> = (0..40).map(|_| TcpStream::connect(cluster.addresses[&1]).unwrap()).collect();
    let is_closed = |mut stream: &TcpStream| {
        stream.set_read_timeout(Some(Duration::from_millis(20))).unwrap();
        match stream.read(&mut [0]) {
            Ok(read) => read == 0,
            Err(error) => error.kind() == ErrorKind::ConnectionReset,
        }
    };
    until("connections over the limit are closed", async || {
        let closed = open.iter().filter(|stream| is_closed(stream)).count();
        require(closed >= 24, closed)
    })
    .await;
    admin.call(v1::ListPoolsRequest::default()).await.unwrap();
}
