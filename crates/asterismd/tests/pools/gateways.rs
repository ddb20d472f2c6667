//! A pool's VLAN gets one gateway, which keeps to it, also while no host shows its bridge.

use asterism_api::v1;
use asterism_model::{NetworkChange, Operation, gateway::Gateway};
use asterism_rig::Cluster;
use asterism_xapi_sim::{InterfaceSpec, Simulator, Value};

use super::{pool, start, vms::create};

fn add_gateway(network: &str, bridge: &str, vlan: Option<u16>) -> Operation {
    let gateway = Gateway {
        pool: "xcp".parse().unwrap(),
        bridge: bridge.into(),
        vlan,
        allow_unencrypted: false,
        confirmed: None,
    };
    let change = NetworkChange { gateway: Some(Some(gateway)), ..Default::default() };
    Operation::UpdateNetwork { network: network.parse().unwrap(), change }
}

fn with_vlans(seed: u8, tags: impl IntoIterator<Item = u16>) -> Simulator {
    let pool = pool(seed, 1);
    pool.add_interface(
        "h1",
        &InterfaceSpec { device: "eth2".into(), network: "site".into(), address: None, mtu: 1500 },
    );
    for tag in tags {
        pool.add_vlan("h1", "site", tag.into(), &format!("office{tag}")).unwrap();
    }
    pool
}

/// Waits until `verify` has this text, or lacks it.
async fn verify(controller: &mut Cluster, text: &str, has_it: bool) {
    let fits = |answer: &v1::Verification| answer.problems.iter().any(|it| it.text.contains(text)) == has_it;
    controller.until_answer(text, v1::VerifyRequest::default(), fits).await;
}

#[tokio::test]
async fn a_changed_vlan_stays_closed_through_a_restoration_until_it_is_confirmed() {
    let pool = with_vlans(193, [120, 121]);
    let ipv6 = [pool.pif("h1", "office121").as_str(), "Static", "fd00:7::1/64", "", ""].map(Value::text);
    pool.call("PIF.reconfigure_ipv6", ipv6.into()).unwrap();
    let mut controller = start().await;
    controller.add_xapi_pool("xcp", &pool).await;
    let mut client = controller.client.clone();
    client.write(&create("blue", "xcp")).await.unwrap();
    let refusal = client.write(&add_gateway("blue", "office121", None)).await.unwrap_err();
    assert!(refusal.message.contains("its own interface"), "{refusal}");
    client.write(&add_gateway("blue", "office120", None)).await.unwrap();

    pool.remove_vlan("h1", "office120").unwrap();
    pool.add_vlan("h1", "site", 66, "office120").unwrap();
    let (alarm, blue) = ("is now office120 (VLAN 66)", || "blue".parse().unwrap());
    verify(&mut controller, alarm, true).await;
    client.write(&Operation::DeleteNetwork { network: blue() }).await.unwrap();
    client.write(&Operation::RestoreNetwork { network: blue(), from: None }).await.unwrap();
    verify(&mut controller, alarm, true).await;
    let refusal = client.write(&add_gateway("blue", "office120", Some(120))).await.unwrap_err();
    assert!(refusal.message.contains("is VLAN 66, not VLAN 120"), "{refusal}");
    client.write(&add_gateway("blue", "office120", None)).await.unwrap();
    verify(&mut controller, alarm, false).await;
}

#[tokio::test]
async fn of_two_simultaneous_gateways_to_one_vlan_one_is_refused() {
    let tags = 120..125_u16;
    let pool = with_vlans(93, tags.clone());
    let mut controller = start().await;
    controller.add_xapi_pool("xcp", &pool).await;
    let (mut one, mut other) = (controller.client.clone(), controller.client.clone());
    for tag in tags {
        let [blue, red] = ["blue", "red"].map(|color| format!("{color}{tag}"));
        one.write(&create(&blue, "xcp")).await.unwrap();
        other.write(&create(&red, "xcp")).await.unwrap();
        let by_label = add_gateway(&blue, &format!("office{tag}"), None);
        let by_tag = add_gateway(&red, "site", Some(tag));
        match tokio::join!(one.write(&by_label), other.write(&by_tag)) {
            (Ok(_), Err(refusal)) | (Err(refusal), Ok(_)) => {
                assert!(refusal.message.contains("uses this VLAN"), "{refusal}")
            }
            answers => panic!("VLAN {tag}: {answers:?}"),
        }
    }
}
