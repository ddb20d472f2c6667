//! Replicas that come back at other addresses keep their ids.

use super::{add_pool, nodes::Nodes};

#[tokio::test]
async fn one_member_after_another_moves_and_the_list_of_members_follows() {
    let mut nodes = Nodes::start(&[1, 2, 3]);
    nodes.initialise(&[1, 2, 3]).await;
    let leader = nodes.leader().await;
    let follower = leader % 3 + 1;
    for node in [follower, leader] {
        nodes.relocate(&[node], &[]);
        nodes.log_has(node, "the cluster knows this node at ").await;
        nodes.addresses_follow().await;
    }
    nodes.call(add_pool("p")).await.unwrap();
}

#[tokio::test]
async fn all_members_move_at_once_and_one_knows_where_the_others_are() {
    let mut nodes = Nodes::start(&[1, 2, 3]);
    nodes.initialise(&[1, 2, 3]).await;
    nodes.call(add_pool("kept")).await.unwrap();
    nodes.relocate(&[1, 2, 3], &[1]);
    nodes.addresses_follow().await;
    assert_eq!(nodes.pools().await, ["kept"]);
    nodes.call(add_pool("more")).await.unwrap();
}
