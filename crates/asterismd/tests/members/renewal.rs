//! Members whose machines were reverted, restored or copied: what they had acknowledged is kept, and they
//! come back.

use std::fs;

use asterism_api::v1;
use asterism_rig::{Cluster, ports};

use super::copy;

/// The process and the directory of a copy of node 3.
const COPY: u64 = 103;

fn save_data(nodes: &Cluster) {
    copy(&nodes.data_dir(3), &nodes.data_dir(COPY));
}

fn wipe_data(nodes: &Cluster) {
    fs::remove_dir_all(nodes.data_dir(3)).unwrap();
}

fn revert_data(nodes: &Cluster) {
    wipe_data(nodes);
    copy(&nodes.data_dir(COPY), &nodes.data_dir(3));
}

/// All three vote, none is refused, and all have applied the same entries.
async fn all_take_part(nodes: &mut Cluster) {
    nodes
        .status_where("all three take part", |status| {
            let applied =
                Vec::from_iter(status.controllers.iter().map(|it| Some(it.reachable()?.applied_index)));
            let is_voter = |controller: &v1::Controller| controller.is_voter && controller.refused.is_empty();
            status.invited.is_empty()
                && applied.len() == 3
                && applied.iter().all(|index| index.is_some() && *index == applied[0])
                && status.controllers.iter().all(is_voter)
        })
        .await;
}

/// Three controllers, of which the third is stopped, and has a copy of its data.
async fn with_saved_data() -> Cluster {
    let mut nodes = Cluster::start(3, "").await;
    // The first two can form the cluster alone, and the copy would then be empty.
    all_take_part(&mut nodes).await;
    nodes.kill(3);
    save_data(&nodes);
    nodes
}

#[tokio::test]
async fn a_member_that_was_reverted_or_wiped_comes_back_by_itself() {
    let mut nodes = with_saved_data().await;
    nodes.spawn(3);
    nodes.add_pool("a").await;
    // Only now have its peers certainly heard of this start.
    all_take_part(&mut nodes).await;
    nodes.kill(3);
    revert_data(&nodes);
    nodes.spawn(3);
    nodes.log_has(3, "starts with an empty directory").await;
    all_take_part(&mut nodes).await;

    nodes.kill(3);
    wipe_data(&nodes);
    nodes.spawn(3);
    nodes.add_pool("b").await;
    all_take_part(&mut nodes).await;
    // It counts again: with another one gone, changes are accepted.
    nodes.kill(2);
    nodes.add_pool("c").await;
    assert_eq!(nodes.pools().await, ["a", "b", "c"]);
}

#[tokio::test]
async fn of_two_processes_on_copies_of_one_disk_one_takes_part_until_the_other_is_stopped() {
    let mut nodes = with_saved_data().await;
    // The others hear of the copy first.
    nodes.configure(COPY, 3, ports::free(1)[0], "");
    nodes.spawn(COPY);
    nodes.add_pool("a").await;
    nodes.log_has(COPY, "controller started").await;
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    nodes.spawn(3);
    nodes.log_has(3, "this controller's data directory has lost data").await;
    nodes.add_pool("b").await;
    nodes.kill(COPY);
    all_take_part(&mut nodes).await;
    assert_eq!(nodes.pools().await, ["a", "b"]);
}

/// The copy and the one that missed the change would be a majority.
#[tokio::test]
async fn entries_acknowledged_by_a_reverted_member_survive_the_stop_of_the_other_holder() {
    let mut nodes = with_saved_data().await;
    nodes.spawn(3);
    all_take_part(&mut nodes).await;
    // Node 2 detects the loss only if it has met this start of node 3 (ADR 29). Equal logs do not show that.
    nodes.call(v1::TransferLeadershipRequest { to: Some(2) }).await.unwrap();
    nodes.call(v1::ProbeRequest {}).await.unwrap();
    all_take_part(&mut nodes).await;
    nodes.call(v1::TransferLeadershipRequest { to: Some(1) }).await.unwrap();
    nodes.kill(2);
    nodes.add_pool("kept").await;
    nodes.kill(3);
    revert_data(&nodes);
    nodes.kill(1);
    nodes.spawn(2);
    nodes.spawn(3);
    nodes.log_has(3, "this controller's data directory has lost data").await;
    nodes.ask(&[2]);
    let is_refused = |status: &v1::ClusterStatus| status.controllers.iter().any(|it| !it.refused.is_empty());
    let status = nodes.status_where("it is refused", is_refused).await;
    let leads = status
        .controllers
        .iter()
        .filter_map(v1::Controller::reachable)
        .any(|it| it.role() == v1::Role::Leader);
    assert!(!leads, "{status:?}");

    nodes.spawn(1);
    all_take_part(&mut nodes).await;
    assert_eq!(nodes.pools().await, ["kept"]);
}
