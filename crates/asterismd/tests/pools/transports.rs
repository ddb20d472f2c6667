//! The leader resolves the label of a XAPI network to a transport, for any gRPC client.

use asterism_api::{Class, Reason, convert::request_id_to_proto, v1};
use asterism_model::{NetworkSpec, Operation};
use asterism_rig::{Cluster, pool::ETH1};

use super::{pool, with_pool};

pub(super) fn create(name: &str, label: &str) -> v1::WriteRequest {
    let operation = Operation::CreateNetwork(NetworkSpec::new(name.parse().unwrap(), [].into()));
    let attachment = v1::XapiAttachment { network: label.into(), preferred_host: None };
    v1::WriteRequest { xapi_attachments: [("xcp".into(), attachment)].into(), ..(&operation).into() }
}

async fn transports(controller: &mut Cluster) -> Vec<String> {
    let networks = controller.call(v1::ListNetworksRequest::default()).await.unwrap().networks;
    networks.iter().map(|network| network.pools["xcp"].transport.clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_label_selects_the_transport_and_a_retry_needs_no_pool() {
    let pool = pool(61, 1);
    let mut controller = with_pool(&pool).await;
    let has_labels = |xapi: &v1::XapiPool| xapi.transports.iter().any(|it| it.label == ETH1);

    let unknown = controller.call(create("blue", "Storage")).await.unwrap_err();
    assert!(unknown.class == Class::NotFound && unknown.message.contains(ETH1), "{unknown}");
    let request_id = Some(request_id_to_proto(controller.client.next_request_id().await.unwrap()));
    let request = v1::WriteRequest { request_id, ..create("blue", ETH1) };
    let first = controller.call(request.clone()).await.unwrap();
    assert_eq!(transports(&mut controller).await, ["xenbr1"]);

    pool.stop_toolstack("h1");
    controller.pool_where("xcp", "the labels are unknown", |xapi| !has_labels(xapi)).await;
    assert_eq!(controller.call(request).await.unwrap().revision, first.revision);
    let down = controller.call(create("red", ETH1)).await.unwrap_err();
    assert!(down.class == Class::Unavailable && down.is(Reason::LabelsUnknown), "{down}");
    controller.call(create("red", "xenbr1")).await.unwrap();
    assert_eq!(transports(&mut controller).await, ["xenbr1", "xenbr1"]);
}
