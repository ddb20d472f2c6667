//! Writes with `xapi_networks`, against servers that know the field and servers that do not.

use asterism_model::{
    HostInventory, NodeId, Operation, PoolInventory, SealedSecret, Transport, XapiAccess, XapiTrust, XapiUuid,
};

use crate::{Class, Client, Failure, Reason, testing::FakeCluster, v1};

/// One replica with the pool `xcp`, whose host has the transport `xenbr1`.
async fn cluster() -> FakeCluster {
    let cluster = FakeCluster::start(1).await;
    let uuid = XapiUuid(1);
    let access = Box::new(XapiAccess {
        addresses: ["https://10.0.0.1".parse().unwrap()].into(),
        user: "root".into(),
        password: SealedSecret { key: "00000000".into(), sealed: "00".into() },
        trust: XapiTrust::Authority(String::new()),
    });
    cluster.apply(Operation::AddXapiPool { name: "xcp".parse().unwrap(), uuid, access });
    cluster.apply(Operation::ClaimEpoch { node: NodeId(1) });
    let transport = Transport { address: [10, 1, 0, 1].into(), mtu: 1500 };
    let host = HostInventory {
        name: "h1".parse().unwrap(),
        address: [10, 0, 0, 1].into(),
        is_enabled: true,
        is_live: true,
        transports: [("xenbr1".parse().unwrap(), transport)].into(),
        version: String::new(),
        fingerprint: None,
    };
    let inventory = PoolInventory { uuid, master: uuid, hosts: [(uuid, host)].into() };
    let state = cluster.state();
    let pool = *state.pools().keys().next().unwrap();
    cluster.apply(Operation::RecordInventory { pool, epoch: state.epoch(), inventory });
    cluster
}

async fn create(cluster: &FakeCluster, network: &str) -> Result<v1::Receipt, Failure> {
    let message = v1::CreateNetwork {
        name: "blue".into(),
        pools: [("xcp".into(), v1::PoolAttachment::default())].into(),
        xapi_networks: [("xcp".into(), network.into())].into(),
        ..Default::default()
    };
    let mut client = Client::new(cluster.config()).unwrap();
    let id = client.next_request_id().await.unwrap();
    client.write_message(id, v1::write_request::Operation::CreateNetwork(message)).await
}

#[tokio::test]
async fn the_client_leaves_labels_to_the_server() {
    let cluster = cluster().await;
    assert!(create(&cluster, "Storage").await.unwrap_err().is(Reason::LabelsUnknown));
    create(&cluster, "xenbr1").await.unwrap();
    assert_eq!(cluster.replicas[0].calls(), ["write"; 4], "one session and one attempt each");
}

#[tokio::test]
async fn the_client_resolves_labels_for_an_older_server() {
    let cluster = cluster().await;
    cluster.replicas[0].ignore_labels();
    create(&cluster, "xenbr1").await.unwrap();
    assert_eq!(cluster.replicas[0].calls(), ["write", "write", "list_pools", "write"]);
    assert_eq!(cluster.state().networks().len(), 1);
    assert_eq!(create(&cluster, "Storage").await.unwrap_err().class, Class::Unavailable);
}
