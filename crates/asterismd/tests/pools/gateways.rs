//! A pool's VLAN gets one gateway, also while no host shows its bridge.

use asterism_model::{Gateway, NetworkChange, Operation};
use asterism_xapi_sim::InterfaceSpec;

use super::{pool, start, vms::create};

fn add_gateway(network: &str, bridge: &str, vlan: Option<u16>) -> Operation {
    let gateway =
        Gateway { pool: "xcp".parse().unwrap(), bridge: bridge.into(), vlan, allow_unencrypted: false };
    let change = NetworkChange { gateway: Some(Some(gateway)), ..Default::default() };
    Operation::UpdateNetwork { network: network.parse().unwrap(), change }
}

#[tokio::test]
async fn of_two_simultaneous_gateways_to_one_vlan_one_is_refused() {
    let (pool, tags) = (pool(93, 1), 120..125_u16);
    pool.add_interface(
        "h1",
        &InterfaceSpec { device: "eth2".into(), network: "site".into(), address: None, mtu: 1500 },
    );
    for tag in tags.clone() {
        pool.add_vlan("h1", "site", tag.into(), &format!("office{tag}")).unwrap();
    }
    let mut replica = start().await;
    replica.add_xapi_pool("xcp", &pool).await;
    let (mut one, mut other) = (replica.client.clone(), replica.client.clone());
    for tag in tags {
        let [blue, red] = ["blue", "red"].map(|color| format!("{color}{tag}"));
        one.write(&create(&blue, "xcp")).await.unwrap();
        other.write(&create(&red, "xcp")).await.unwrap();
        let by_label = add_gateway(&blue, &format!("office{tag}"), None);
        let by_tag = add_gateway(&red, "site", Some(tag));
        match tokio::join!(one.write(&by_label), other.write(&by_tag)) {
            (Ok(_), Err(refusal)) | (Err(refusal), Ok(_)) => {
                assert!(refusal.message.contains("under another name"), "{refusal}")
            }
            answers => panic!("VLAN {tag}: {answers:?}"),
        }
    }
}
