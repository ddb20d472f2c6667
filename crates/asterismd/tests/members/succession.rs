//! A leader whose process ends is followed at once.

use asterism_rig::Cluster;

/// An election by time would come after minutes.
const LONG_TIMEOUTS: &str = "
[raft]
election_timeout_min = \"200s\"
election_timeout_max = \"400s\"
";

#[tokio::test]
async fn a_leader_whose_address_refuses_connections_is_replaced_at_once() {
    let mut nodes = Cluster::start(3, LONG_TIMEOUTS).await;
    let ended = nodes.leader().await;
    nodes.kill(ended);
    let is_followed = |leader: Option<u64>| leader.is_some_and(|leader| leader != ended);
    nodes.status_where("another one leads", |status| is_followed(status.leader)).await;
    nodes.add_pool("p").await;
}

#[tokio::test]
async fn a_controller_takes_over_right_after_its_restart() {
    transfer_after_restarts(5).await;
}

#[tokio::test]
async fn slow_a_hundred_transfers_after_a_restart_succeed() {
    transfer_after_restarts(100).await;
}

async fn transfer_after_restarts(times: usize) {
    let mut nodes = Cluster::start(3, "").await;
    for _ in 0..times {
        let target = nodes.leader().await % 3 + 1;
        nodes.restart(target);
        let taken = nodes.call(asterism_api::v1::TransferLeadershipRequest { to: Some(target) }).await;
        assert_eq!(taken.unwrap().leader, target);
    }
}
