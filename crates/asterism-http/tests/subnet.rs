//! A subnet as a part of its network.

use serde_json::json;

use crate::{BLUE, start};

const PUT: &str = "PUT /v1/networks/blue?wait=committed";
const PATCH: &str = "PATCH /v1/networks/blue?wait=committed";

#[tokio::test]
async fn a_subnet_is_added_sent_back_unchanged_and_removed() {
    let (_cluster, _host, admin) = start().await;
    admin.send(PATCH, json!({"subnet": {"prefix": "192.168.7.0/31"}})).await.expect(409);
    admin.send(PATCH, json!({"subnet": {"prefix": "192.168.7.0/24"}})).await.expect(200);
    admin.send(PATCH, json!({"subnet": {"pins": {"vm:db": "192.168.7.2"}}})).await.expect(200);
    let shown = admin.get(BLUE).await.expect(200);
    assert_eq!(
        [&shown["subnet"]["pins"]["vm:db"], &shown["subnet"]["server"]],
        ["192.168.7.2", "192.168.7.254"]
    );
    assert_eq!(admin.send(PUT, shown).await.expect(200)["changed"], false);

    admin.send(PATCH, json!({"subnet": null})).await.expect(200);
    assert!(admin.get(BLUE).await.expect(200).get("subnet").is_none());
}
