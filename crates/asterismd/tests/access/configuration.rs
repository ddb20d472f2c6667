//! Roles, request ids and concurrent writers of `ApplyConfiguration`.

use asterism_api::{Class, Reason, convert::request_id_to_proto, v1};
use asterism_model::AccessRole;
use asterism_rig::Cluster;

use super::{all, trail};

fn add_pool(name: &str) -> v1::ApplyConfigurationRequest {
    v1::ApplyConfigurationRequest {
        json: format!(r#"{{"pools":[{{"name":"{name}"}}]}}"#),
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_viewer_exports_an_operator_applies_and_neither_takes_over() {
    let cluster = Cluster::start(1, "").await;
    cluster.issue("victor", AccessRole::Viewer);
    cluster.issue("olga", AccessRole::Operator);
    let [mut viewer, mut operator] = ["victor", "olga"].map(|name| cluster.client_of(name, &all(&cluster)));
    assert_eq!(viewer.call(add_pool("p1")).await.unwrap_err().class, Class::NotPermitted);
    let take_over = v1::ApplyConfigurationRequest { take_over: true, ..add_pool("p1") };
    assert_eq!(operator.call(take_over).await.unwrap_err().class, Class::NotPermitted);
    operator.call(add_pool("p1")).await.unwrap();
    assert!(viewer.call(v1::ExportConfigurationRequest::default()).await.unwrap().json.contains("p1"));
    assert!(trail(&cluster).await.contains(&"olga operator 127.0.0.1 add_pool p1: applied".into()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_its_first_answer_and_an_empty_change_keeps_the_session_usable() {
    let cluster = Cluster::start(1, "").await;
    let mut client = cluster.client_of("admin", &all(&cluster));
    for (name, is_committed) in [("p1", true), ("p1", false), ("p2", true)] {
        let id = client.next_request_id().await.unwrap();
        let request =
            v1::ApplyConfigurationRequest { request_id: Some(request_id_to_proto(id)), ..add_pool(name) };
        for _ in 0..2 {
            assert_eq!(client.call_as(id, request.clone()).await.unwrap().is_committed, is_committed);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_one_of_two_writers_with_the_same_version_succeeds() {
    let cluster = Cluster::start(1, "").await;
    let [mut first, mut second] = [(); 2].map(|()| cluster.client_of("admin", &all(&cluster)));
    let version = first.call(v1::ApplyConfigurationRequest::default()).await.unwrap().based_on;
    let [p1, p2] = ["p1", "p2"].map(|name| v1::ApplyConfigurationRequest {
        preconditions: [("cluster".into(), version.clone())].into(),
        ..add_pool(name)
    });
    let (one, other) = tokio::join!(first.call(p1), second.call(p2));
    assert!(one.and(other).unwrap_err().is(Reason::ConfigurationChanged));
    assert_eq!(first.call(v1::ListPoolsRequest::default()).await.unwrap().pools.len(), 1);
}
