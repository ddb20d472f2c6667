//! Which controller answers a call that a follower receives.

use asterism_api::{FORWARDED, Failure, Reason, v1};
use asterism_rig::{Cluster, until};

use super::{
    calls::{LIST, ask, require},
    leader_and_follower,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_forwards_calls_as_the_access_table_says() {
    let mut cluster = Cluster::start(3, "").await;
    let (leader, follower) = leader_and_follower(&mut cluster).await;
    let node = |at| *cluster.addresses.iter().find(|(_, address)| **address == at).unwrap().0;
    let (ca, admin) = (cluster.ca(), cluster.pair("admin"));
    let mut client = cluster.client_of("admin", &[follower]);

    let list = |consistency| v1::ListPoolsRequest { consistency, pool: None };
    for (consistency, answers) in [(v1::Consistency::Unspecified, leader), (v1::Consistency::Stale, follower)]
    {
        let mark = client.call(list(consistency.into())).await.unwrap().mark.unwrap();
        assert_eq!(mark.node, node(answers), "{consistency:?}");
    }
    assert_eq!(client.call(list(9)).await.unwrap_err().field, "consistency");
    assert_eq!(client.call(v1::ProbeRequest {}).await.unwrap().node, node(leader));
    assert_eq!(client.call(v1::GetClusterStatusRequest::default()).await.unwrap().node, node(follower));
    client.call(v1::GetMetricsRequest { node: node(leader) }).await.unwrap();
    assert_eq!(client.call(v1::GetMetricsRequest { node: 9 }).await.unwrap_err().field, "node");
    ask(follower, &ca, Some(&admin), "/asterism.admin.v1.Admin/Await", |_| {}).await.unwrap();

    let forwarded = ask(follower, &ca, Some(&admin), LIST, |request| {
        request.metadata_mut().insert(FORWARDED, "1".parse().unwrap());
    });
    let refused = Failure::from_status(&forwarded.await.unwrap_err());
    assert!(refused.is(Reason::NotLeader), "a request is forwarded only once: {refused}");

    let transfer = v1::TransferLeadershipRequest { to: Some(node(follower)) };
    assert_eq!(client.call(transfer).await.unwrap().leader, node(follower));

    let node = node(leader);
    cluster.kill(node);
    let channel = cluster.security("admin").endpoint(&follower.to_string()).unwrap().connect_lazy();
    until("the silent controller is named", async || {
        let answer = v1::AdminClient::new(channel.clone()).get_metrics(v1::GetMetricsRequest { node }).await;
        let status = answer.unwrap_err();
        require(status.message() == format!("controller {node} does not answer"), status)
    })
    .await;
}
