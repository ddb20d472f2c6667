//! Bad requests, roles, limits, and failures of the cluster.

use std::time::Duration;

use asterism_api::{Client, ClientConfig};
use asterism_model::AccessRole;
use asterism_rig::{Cluster, Fault, Relay};
use serde_json::{Value, json};

use crate::{BLUE, Caller, changes::config, merged, network, start};

#[tokio::test]
async fn bad_requests_are_explained_and_change_nothing() {
    let (_cluster, _host, api) = start().await;
    let before = config(&api).await;
    let named = |name: &str| merged(network(), &json!({"name": name}));
    let nested = json!(format!("{{\"a\":{}", "[".repeat(9999)));
    // `@` is the path of blue. A header follows `|`.
    for (status, text, request, body) in [
        (400, "mtu: ", "PATCH @", json!({"mtu": "large"})),
        (400, "mtu: it has no default", "PATCH @", json!({"mtu": null})),
        (400, "expected keys with values", "PATCH @", json!({"pools": {"p1": "storage"}})),
        (400, "`mtu` is given twice", "PATCH @", json!(r#"{"mtu": 1300, "mtu": 1400}"#)),
        (400, "`p1` is given twice", "PATCH @", json!(r#"{"pools": {"p1": {}, "p1": {}}}"#)),
        (400, "remove it", "DELETE @|if-match: W/\"abc\"", Value::Null),
        (400, "is empty", "DELETE @|if-none-match: ,", Value::Null),
        (400, "at least", "PATCH @", json!({"mtu": 1, "resilience": "single"})),
        (400, "`single` or `dual`", "PATCH @", json!({"resilience": "triple"})),
        (400, "pools.p1.transprot", "PATCH @", json!({"pools": {"p1": {"transprot": "x"}}})),
        (400, "encapsulation", "PATCH @", json!({"encapsulation": "gre"})),
        (400, "expected `blue`", "PUT @", named("red")),
        (400, "`name`", "POST /v1/networks", network()),
        (400, "body: ", "PUT @", json!([])),
        (400, "line 1", "PUT @", nested),
        (400, "dry_run", "DELETE @?dryrun=true", Value::Null),
        (400, "true, false", "DELETE @?dry_run", Value::Null),
        (400, "no body", "DELETE @", json!({"dry_run": true})),
        (400, "at most", "DELETE @?wait_timeout=1y", Value::Null),
        (400, "quotes", "DELETE @|if-match: abc", Value::Null),
        (400, "no precondition", "POST @/release|if-match: *", Value::Null),
        (400, "network: ", "GET /v1/networks/a%2Fb", Value::Null),
        (400, "UTF-8", "GET /v1/networks/%ff", Value::Null),
        (403, "Origin", "DELETE @|origin: https://site.example", Value::Null),
        (404, "red", "PATCH /v1/networks/red", json!({})),
        (404, "red", "DELETE /v1/networks/red", Value::Null),
        (404, "red", "DELETE /v1/networks/red|if-match: \"abc\"", Value::Null),
        (404, "openapi.json", "GET /", Value::Null),
        (405, "Allow", "DELETE /v1/networks", Value::Null),
        (409, "already exists", "POST /v1/networks", named("blue")),
        (409, "p9", "PATCH @", json!({"pools": {"p9": {"transport": "storage"}}})),
        (409, "p1", "DELETE /v1/pools/p1", Value::Null),
        (410, "session", "DELETE @|request-id: 999999:1", Value::Null),
        (412, "already exists", "PUT @|if-none-match: *", network()),
        (412, "does not exist", "PUT /v1/networks/red|if-match: *", network()),
        (412, "has changed", "DELETE @|if-match: \"*\"", Value::Null),
        (415, "compression", "PUT @|content-encoding: gzip", network()),
        (415, "application/json", "PUT @|content-type: application/x-www-form-urlencoded", json!("mtu=1300")),
    ] {
        let (line, header) = request.split_once('|').unwrap_or((request, ""));
        let answer = api.send_with(&line.replace('@', BLUE), header.split_once(": ").as_slice(), body).await;
        let is_explained = answer.json["detail"].as_str().is_some_and(|detail| detail.contains(text));
        assert!(answer.status == status && is_explained, "{request}: {}", answer.json);
    }
    assert_eq!(config(&api).await, before);
}

#[tokio::test]
async fn a_viewer_reads_and_changes_nothing() {
    let (cluster, _host, _) = start().await;
    cluster.issue("victor", AccessRole::Viewer);
    let viewer = Caller::of_controller(&cluster, "victor");
    assert_eq!(viewer.get("/v1/whoami").await.expect(200)["role"], "viewer");
    viewer.get(BLUE).await.expect(200);
    for line in ["GET /v1/audit", "DELETE /v1/networks/blue", "POST /v1/hosts/p1/h1/drain"] {
        let problem = viewer.send(line, Value::Null).await.expect(403);
        assert!(problem["detail"].to_string().contains("victor has the role viewer"), "{problem}");
    }
    // A body that is parsed first would give 400.
    for line in ["PUT /v1/networks/blue", "POST /v1/networks/blue/rename", "POST /v1/leader/transfer"] {
        viewer.send(line, json!("no object")).await.expect(403);
    }
    cluster.issue("olga", AccessRole::Operator);
    let operator = Caller::of_controller(&cluster, "olga");
    operator.send("PUT /v1/members/2", json!("no object")).await.expect(403);
    operator.send("PUT /v1/networks/blue", json!("no object")).await.expect(400);
}

#[tokio::test]
async fn the_configured_limits_apply() {
    let cluster = Cluster::start(1, "limits = { writes_per_second = 2, request_bytes = 65536 }").await;
    let api = Caller::of_controller(&cluster, "admin");
    let problem = api.send("POST /v1/pools", json!(" ".repeat(65_537))).await.expect(413);
    assert!(problem["detail"].to_string().contains("at most 65536 bytes"), "{problem}");
    let answers =
        futures::future::join_all((0..50).map(|_| api.send("POST /v1/sessions", Value::Null))).await;
    let limited = answers.iter().find(|answer| answer.status == 429).unwrap();
    assert!(limited.json["reason"] == "rate_limited" && limited.headers["retry-after"] == "1");
    api.get("/v1/pools").await.expect(200);
}

#[tokio::test]
async fn no_quorum_gives_503_and_a_lost_answer_gives_504_with_the_id_for_a_retry() {
    let (mut cluster, _host, _) = start().await;
    let relays = [Relay::plain(&cluster)];
    let config = ClientConfig { timeout: Duration::from_secs(2), ..Relay::config(&relays) };
    let api = Caller::Proxy(Client::new(config).unwrap().into());
    relays[0].fail(vec![Fault::no_quorum(); 1000]);
    assert_eq!(api.get("/v1/health").await.expect(503)["reason"], "no_quorum");

    // The change opens a session and reads the configuration first.
    relays[0].fail([Fault::None, Fault::None].into_iter().chain(vec![Fault::LoseAnswer; 1000]));
    let skip_the_retries = async {
        cluster.event("pool p2 added").await;
        tokio::time::pause();
    };
    let (answer, ()) = tokio::join!(api.send("PUT /v1/pools/p2", json!({})), skip_the_retries);
    tokio::time::resume();
    let problem = answer.expect(504);
    let id = [("request-id", problem["request_id"].as_str().unwrap())];
    let direct = Caller::of_controller(&cluster, "admin");
    assert_eq!(direct.send_with("PUT /v1/pools/p2", &id, json!({})).await.json["changed"], true);
}
