//! Controllers that come back at other addresses keep their ids.

use asterism_api::v1;
use asterism_rig::{Cluster, ports};

#[tokio::test]
async fn one_member_after_another_moves_and_the_list_of_members_follows() {
    let mut nodes = Cluster::start(3, "").await;
    let leader = nodes.leader().await;
    let follower = leader % 3 + 1;
    for node in [follower, leader] {
        relocate(&mut nodes, &[node], &[]);
        nodes.log_has(node, "the cluster knows this controller at ").await;
        addresses_follow(&mut nodes).await;
    }
    nodes.add_pool("p").await;
}

#[tokio::test]
async fn all_members_move_at_once_and_one_knows_where_the_others_are() {
    let mut nodes = Cluster::start(3, "").await;
    nodes.add_pool("kept").await;
    relocate(&mut nodes, &[1, 2, 3], &[1]);
    addresses_follow(&mut nodes).await;
    assert_eq!(nodes.pools().await, ["kept"]);
    nodes.add_pool("more").await;
}

/// Restarts controllers at other addresses. The configurations of `with_peers` say where all others are.
fn relocate(nodes: &mut Cluster, moving: &[u64], with_peers: &[u64]) {
    moving.iter().for_each(|node| nodes.kill(*node));
    nodes.addresses.extend(moving.iter().copied().zip(ports::free(moving.len())));
    let peers = Vec::from_iter(nodes.addresses.iter().map(|(node, address)| format!("{node}={address}")));
    for node in moving {
        let keys = if with_peers.contains(node) { format!("peers = {peers:?}") } else { String::new() };
        nodes.configure(*node, *node, nodes.addresses[node], &keys);
        nodes.spawn(*node);
    }
}

/// Waits until each controller reaches all at their current addresses.
async fn addresses_follow(nodes: &mut Cluster) {
    let expected: Vec<String> = nodes.addresses.values().map(ToString::to_string).collect();
    let fits = |status: &v1::ClusterStatus| {
        let known = status.controllers.iter().filter(|it| it.reachable().is_some()).map(|it| &it.address);
        status.leader.is_some() && known.eq(&expected)
    };
    for asked in 1..=3 {
        nodes.ask(&[asked]);
        nodes.status_where(&format!("controller {asked} knows {expected:?}"), fits).await;
    }
    nodes.ask(&[1, 2, 3]);
}
