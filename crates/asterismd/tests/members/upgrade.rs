//! A replica on the data of the first version, which knew no feature levels: `first_version/` is a data
//! directory as that version's program left it, and is never made again.

use std::{env, path::Path, process::Command};

use asterism_api::v1::{self, write_request::Operation};
use asterism_rig::Cluster;

use super::copy;

#[tokio::test]
async fn data_of_the_first_version_opens_and_what_is_new_waits_for_the_operator() {
    // The data names a host. In its own network namespace, the leader sends nothing to that address.
    if env::var_os("IS_ISOLATED").is_none() {
        let mut again = Command::new("unshare");
        again.args(["--map-root-user", "--net", "sh", "-c", r#"ip link set lo up && exec "$@""#, "-"]);
        again.arg(env::current_exe().unwrap()).arg("members::upgrade::").env("IS_ISOLATED", "1");
        let output = again.output().unwrap();
        return assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
    }
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/members/first_version");
    let mut nodes = Cluster::prepare(&[1], "");
    copy(&data, &nodes.data_dir(1));
    nodes.spawn(1);
    let status = nodes.status_where("it leads", |status| status.leader == Some(1)).await;
    assert_eq!(status.feature_level, 1);
    assert_eq!(nodes.pools().await, ["p1", "p2"]);
    let networks = nodes.call(v1::ListNetworksRequest::default()).await.unwrap().networks;
    assert_eq!(networks.iter().map(|network| network.name.as_str()).collect::<Vec<_>>(), ["blue"]);

    let update = |tunnels: v1::TunnelMode| {
        let change =
            v1::UpdateNetwork { network: "blue".into(), tunnels: tunnels.into(), ..Default::default() };
        v1::WriteRequest { request_id: None, operation: Some(Operation::UpdateNetwork(change)) }
    };
    nodes.call(update(v1::TunnelMode::Own)).await.unwrap();
    assert_eq!(nodes.call(update(v1::TunnelMode::Shared)).await.unwrap_err().reason, "feature_closed");

    let closed = nodes.call(v1::RotateSecretsRequest {}).await.unwrap_err();
    assert_eq!(closed.reason, "feature_closed", "{closed}");
    assert!(closed.message.contains("asterctl upgrade finalize"), "{closed}");
    let finalized = nodes.call(v1::FinalizeUpgradeRequest {}).await.unwrap();
    assert!(finalized.feature_level > 1 && !finalized.opened.is_empty(), "{finalized:?}");
    nodes.call(v1::RotateSecretsRequest {}).await.unwrap();

    nodes.restart(1);
    let status = nodes.status_where("it leads again", |status| status.leader == Some(1)).await;
    assert_eq!(status.feature_level, finalized.feature_level);
}
