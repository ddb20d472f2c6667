//! Changes, preconditions, waiting and events.

use http_body_util::BodyExt as _;
use serde_json::{Value, json};

use crate::{BLUE, Caller, merged, network, start};

const PATCH: &str = "PATCH /v1/networks/blue";

pub async fn config(api: &Caller) -> Value {
    api.get("/v1/networks/blue/config").await.expect(200)
}

#[tokio::test]
async fn one_of_two_conditional_updates_fails_completely() {
    let (_cluster, _host, api) = start().await;
    for mtu in (1300..1320).step_by(2) {
        api.send("PUT /v1/networks/blue", network()).await.expect(200);
        let before = api.get("/v1/networks/blue/config").await;
        let patches =
            [json!({"mtu": mtu, "resilience": "single"}), json!({"mtu": mtu + 1, "preferred_pool": "p1"})];
        let condition = [("if-match", before.etag())];
        let [one, other] = patches.clone().map(|patch| api.send_with(PATCH, &condition, patch));
        let (one, other) = tokio::join!(one, other);
        assert!(matches!([one.status, other.status], [200, 412] | [412, 200]), "{} {}", one.json, other.json);
        assert_eq!(config(&api).await, merged(before.json, &patches[usize::from(one.status != 200)]));
    }
}

#[tokio::test]
async fn concurrent_patches_of_different_fields_all_apply() {
    let (_cluster, _host, api) = start().await;
    let patches = [json!({"mtu": 1300}), json!({"resilience": "single"}), json!({"preferred_pool": "p1"})];
    let expected = patches.iter().fold(config(&api).await, merged);
    let answers = futures::future::join_all(patches.map(|patch| api.send(PATCH, patch))).await;
    assert_eq!(Vec::from_iter(answers.iter().map(|answer| answer.status)), [200; 3]);
    assert_eq!(config(&api).await, expected);
    api.send(PATCH, json!({"preferred_pool": null})).await.expect(200);
    assert_eq!(config(&api).await.get("preferred_pool"), None);
}

#[tokio::test]
async fn only_a_configuration_can_be_read_conditionally() {
    let (_cluster, _host, api) = start().await;
    let blue = api.get(BLUE).await;
    for (path, condition, status) in [
        ("/config", ("if-none-match", blue.etag()), 304),
        ("/config", ("if-none-match", &format!("\"other\", W/{}", blue.etag())), 304),
        ("/config", ("if-none-match", "\"other\""), 200),
        ("/config", ("if-match", blue.etag()), 200),
        ("/config", ("if-match", "\"other\""), 412),
        ("", ("if-none-match", blue.etag()), 200),
    ] {
        let answer = api.send_with(&format!("GET {BLUE}{path}"), &[condition], Value::Null).await;
        assert_eq!(answer.status, status, "{path} {condition:?}");
    }
}

#[tokio::test]
async fn documents_can_be_sent_back() {
    let (_cluster, _host, api) = start().await;
    for path in [BLUE, "/v1/pools/p1", "/v1/hosts/p1/h1", "/v1/settings"] {
        let got = api.get(path).await;
        let tags = format!("\"other\", {}", got.etag());
        let change =
            api.send_with(&format!("PUT {path}"), &[("if-match", &tags)], got.json).await.expect(200);
        assert_eq!(change["changed"], false, "{path}");
    }
    api.send("PUT /v1/networks/blue", merged(api.get(BLUE).await.json, &json!({"mtu": 1300})))
        .await
        .expect(200);
    assert_eq!(config(&api).await["mtu"], 1300);
}

#[tokio::test]
async fn requests_are_taken_as_generic_clients_write_them() {
    let (_cluster, _host, api) = start().await;
    let quoted = merged(network(), &json!({"name": "red", "mtu": "1400", "is_encrypted": "False"}));
    let created = api.send("POST /v1/networks", quoted).await;
    let red = api.get(created.headers["location"].to_str().unwrap()).await;
    assert_eq!((&red.json["name"], &red.json["mtu"]), (&json!("red"), &json!(1400)));

    let lines = [("if-match", "\"other\", "), ("if-match", red.etag())];
    api.send_with("DELETE /v1/networks/red", &lines, Value::Null).await.expect(200);
    assert_eq!(api.get("/v1/hosts/p1%2Fh1?consistency=stale").await.expect(200)["name"], "p1/h1");
    let list = api.send_with("GET /v1/events", &[("accept", "text/event-stream; q=0")], Value::Null).await;
    assert!(list.expect(200)["items"].is_array());
}

#[tokio::test]
async fn a_dry_run_changes_nothing() {
    let (_cluster, _host, api) = start().await;
    let before = config(&api).await;
    let change = api.send("PATCH /v1/networks/blue?dry_run=true", json!({"mtu": 1300})).await.expect(200);
    assert!(change["changes"].to_string().contains("1300"), "{change}");
    api.send("DELETE /v1/networks/blue?dry_run=true", Value::Null).await.expect(200);
    assert_eq!(config(&api).await, before);
}

#[tokio::test]
async fn a_repeated_request_id_takes_effect_once() {
    let (_cluster, _host, api) = start().await;
    let (session, blue) = (api.send("POST /v1/sessions", Value::Null).await.expect(200), api.get(BLUE).await);
    let headers = [("request-id", session["request_id"].as_str().unwrap()), ("if-match", blue.etag())];
    let first = api.send_with(PATCH, &headers, json!({"mtu": 1300})).await.expect(200);
    api.send(PATCH, json!({"mtu": 1310})).await.expect(200);
    let again = api.send_with(PATCH, &headers, json!({"mtu": 1300})).await.expect(200);
    assert_eq!((&again["revision"], &config(&api).await["mtu"]), (&first["revision"], &json!(1310)));
}

#[tokio::test]
async fn a_wait_that_times_out_gives_202() {
    let (cluster, _host, api) = start().await;
    let absent = format!("unix:{}/absent", cluster.dir().display());
    let host = json!({"ovsdb": absent, "transports": {"storage": {"address": "10.20.1.99"}}});
    let change =
        api.send("PUT /v1/hosts/p1/x?wait_unreachable=true&wait_timeout=300ms", host).await.expect(202);
    assert_eq!(change["stage"], "committed");
    assert!(change["warnings"].to_string().contains("not programmed within 300ms"), "{change}");
    api.send("DELETE /v1/hosts/p1/x?force=true", Value::Null).await.expect(200);
}

#[tokio::test]
async fn a_stream_resumes_after_the_last_event_and_shows_new_ones() {
    let (_cluster, _host, api) = start().await;
    let headers = [("accept", "text/event-stream"), ("last-event-id", "2")];
    let (head, mut stream) = api.open("GET /v1/events", &headers, Value::Null).await.into_parts();
    assert_eq!(head.headers["x-accel-buffering"], "no");
    api.send("PUT /v1/pools/later", json!({})).await.expect(201);
    let mut text = String::new();
    while !text.contains("pool later added") {
        text += str::from_utf8(&stream.frame().await.unwrap().unwrap().into_data().unwrap()).unwrap();
    }
    let ids: Vec<u64> =
        text.lines().filter_map(|line| line.strip_prefix("id:")?.trim().parse().ok()).collect();
    assert!(ids.len() > 2 && ids.iter().copied().eq(3..3 + ids.len() as u64), "{text}");
}

#[tokio::test]
async fn a_comparison_differs_from_its_input_only_if_the_network_does() {
    let (_cluster, _host, api) = start().await;
    let compare = async || api.send("POST /v1/networks/blue/compare", network()).await.expect(200);
    assert_eq!(compare().await, network());
    api.send("PATCH /v1/networks/blue", json!({"resilience": "single"})).await.expect(200);
    assert_eq!(compare().await, config(&api).await);
    api.send("POST /v1/networks/blue/rename", json!({"to": "azure"})).await.expect(200);
    assert_eq!(compare().await, json!({"name": "blue"}));
}

#[tokio::test]
async fn a_host_is_refused_under_a_second_address() {
    let (_cluster, host, api) = start().await;
    let transports = json!({"storage": {"address": "10.20.1.2"}});
    let again = host.unix_endpoint().to_string();
    let refusal =
        api.send("PUT /v1/hosts/p1/h2", json!({"ovsdb": again, "transports": transports})).await.expect(400);
    assert!(refusal.to_string().contains("p1/h2 is the same Open vSwitch as p1/h1"), "{refusal}");
    api.get("/v1/hosts/p1/h2").await.expect(404);
}

#[tokio::test]
async fn an_event_id_of_a_lost_history_starts_again() {
    let (_cluster, _host, api) = start().await;
    let answer = api.send_with("GET /v1/events", &[("last-event-id", "99999")], Value::Null).await;
    assert_eq!(answer.expect(200)["items"][0]["sequence"], 1);
}
