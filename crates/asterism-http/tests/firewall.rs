//! A firewall as a part of its network.

use asterism_model::AccessRole;
use serde_json::json;

use crate::{BLUE, Caller, network, start};

const FIREWALL: &str = "/v1/networks/blue/firewall";
const PUT: &str = "PUT /v1/networks/blue?wait=committed";
const PATCH: &str = "PATCH /v1/networks/blue?wait=committed";

#[tokio::test]
async fn rules_stay_until_a_request_removes_them() {
    let (cluster, _host, admin) = start().await;
    cluster.issue("viewer", AccessRole::Viewer);
    let viewer = Caller::of_controller(&cluster, "viewer");
    let rule = json!({"name": "ssh", "action": "allow", "from": "any", "to": "vm:web", "ports": ["tcp/22"]});
    let patch = json!({"firewall": {"mode": "off", "default": "deny", "rules": [rule]}});
    viewer.send(PATCH, patch.clone()).await.expect(403);
    admin.send(PATCH, patch).await.expect(200);
    assert_eq!(admin.send(PUT, network()).await.expect(200)["changed"], false);

    let mut shown = admin.get(BLUE).await.expect(200);
    shown["firewall"]["default"] = "allow".into();
    admin.send(PUT, shown).await.expect(200);
    let firewall = viewer.get(FIREWALL).await.expect(200);
    assert_eq!([&firewall["default"], &firewall["rules"][0]["to"]], ["allow", "vm:web"]);

    let trace = "/v1/trace?from=p1/h1&to=p1/h1&service=tcp/22";
    assert_eq!(viewer.get(trace).await.expect(200)["items"][0]["firewall"]["mode"], "off");
    viewer.get(&format!("{trace}-23")).await.expect(400);

    admin.send(PATCH, json!({"firewall": null})).await.expect(200);
    viewer.get(FIREWALL).await.expect(404);
}
