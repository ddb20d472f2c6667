//! Tests membership changes and snapshots with real controllers on loopback.

mod addresses;
mod renewal;
mod succession;
pub mod upgrade;

use std::{fs, path::Path, process::Command, sync::Arc};

use asterism_api::{
    Failure,
    client::RestoreBackup,
    v1::{self, change_members_request::Change},
};
use asterism_model::{apply::timeline::EPOCHS_PER_TIMELINE, backup::Backup};
use asterism_rig::{Cluster, until_true};

fn add(nodes: &Cluster, node: u64) -> v1::AddMember {
    v1::AddMember { node, address: nodes.addresses[&node].to_string(), as_learner: false }
}

async fn change(nodes: &mut Cluster, change: Change) -> Result<v1::ChangeMembersResponse, Failure> {
    nodes.call(v1::ChangeMembersRequest { change: Some(change), force: false }).await
}

async fn voters_are(nodes: &mut Cluster, expected: &[u64]) {
    let fits = |status: &v1::ClusterStatus| {
        let voters = status.controllers.iter().filter(|controller| controller.is_voter);
        voters.map(|controller| &controller.node).eq(expected) && status.invited.is_empty()
    };
    nodes.status_where(&format!("the voters are {expected:?}"), fits).await;
    nodes.ask(expected);
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("--recursive").args([from, to]).status().unwrap().success());
}

#[tokio::test]
async fn one_node_grows_to_three_and_a_majority_is_never_given_away() {
    let mut nodes = Cluster::waiting(&[1, 2, 3], "");
    nodes.initialise(&[1]).await;
    nodes.log_has(2, "`asterctl controller add 2=").await;

    for node in [2, 3] {
        let addition = Change::Add(add(&nodes, node));
        change(&mut nodes, addition.clone()).await.unwrap();
        change(&mut nodes, addition).await.expect("a retry does no harm");
        voters_are(&mut nodes, &(1..=node).collect::<Vec<_>>()).await;
    }

    let other_address = v1::AddMember { address: "127.0.0.1:1".into(), ..add(&nodes, 2) };
    let refused = change(&mut nodes, Change::Add(other_address)).await.unwrap_err();
    assert_eq!(refused.reason, "member_known", "{refused}");

    // With one of three dead, removing another is refused, with the numbers.
    nodes.kill(3);
    nodes
        .status_where("controller 3 is silent", |status| {
            let dead = status.controllers.iter().find(|controller| controller.node == 3);
            dead.is_some_and(|controller| {
                matches!(controller.status, Some(v1::controller::Status::Unreachable(_)))
            })
        })
        .await;
    let leader = nodes.leader().await;
    let follower = if leader == 1 { 2 } else { 1 };
    let refused = change(&mut nodes, Change::Remove(follower)).await.unwrap_err();
    assert_eq!(refused.reason, "quorum_at_risk", "{refused}");
    assert!(
        refused.message.contains("2 voters would be left, 1 of them answer now, and 2 are needed"),
        "{refused}"
    );

    // The dead one can be removed permanently.
    change(&mut nodes, Change::Remove(3)).await.unwrap();
    voters_are(&mut nodes, &[1, 2]).await;
    let retired = Change::Add(add(&nodes, 3));
    let refused = change(&mut nodes, retired).await.unwrap_err();
    assert_eq!(refused.reason, "node_retired", "{refused}");

    // A leader that is to go hands over first.
    let leader = nodes.leader().await;
    change(&mut nodes, Change::Demote(leader)).await.unwrap();
    assert_ne!(nodes.leader().await, leader);
    nodes.add_pool("p").await;
}

#[tokio::test]
async fn a_drained_leader_gives_leadership_away_and_does_not_get_it_back() {
    let mut nodes = Cluster::start(3, "").await;
    let drained = nodes.leader().await;
    change(&mut nodes, Change::Drain(drained)).await.unwrap();
    nodes.status_where("another leads", |status| status.leader.is_some_and(|leader| leader != drained)).await;
    let refused = nodes.call(v1::TransferLeadershipRequest { to: Some(drained) }).await.unwrap_err();
    assert!(refused.message.contains("it is drained"), "{refused}");
    let another = nodes.leader().await;
    let refused = change(&mut nodes, Change::Drain(another)).await.unwrap_err();
    assert_eq!(refused.reason, "all_drained", "{refused}");

    // Over a restart, too: of the two that are left it is the other one that leads.
    nodes.restart(drained);
    nodes.kill(another);
    let third = 6 - drained - another;
    nodes.status_where("the third leads", |status| status.leader == Some(third)).await;

    change(&mut nodes, Change::Undrain(drained)).await.unwrap();
    let taken = nodes.call(v1::TransferLeadershipRequest { to: Some(drained) }).await.unwrap();
    assert_eq!(taken.leader, drained);
}

#[tokio::test]
async fn a_snapshot_is_kept_restored_and_begins_new_controllers() {
    let mut nodes = Cluster::waiting(&[1, 4], "snapshots.every = \"200ms\"");
    nodes.initialise(&[1]).await;
    nodes.add_pool("kept").await;
    let file = nodes.call(v1::SaveBackupRequest::default()).await.unwrap().content;
    let backup = Backup::decode(&file).unwrap();
    assert_eq!((backup.head.pools, backup.head.members.len()), (1, 1));
    until_true("the controller keeps a snapshot by itself", || {
        let mut files = fs::read_dir(nodes.data_dir(1).join("backups")).into_iter().flatten();
        files.any(|file| file.unwrap().path().extension().is_some_and(|kind| kind == "snapshot"))
    })
    .await;

    nodes.add_pool("later").await;
    nodes.call(RestoreBackup(Arc::from(file.clone()))).await.unwrap();
    assert_eq!(nodes.pools().await, ["kept"]);
    let status =
        nodes.status_where("the node leads again", |status| epoch(status) > EPOCHS_PER_TIMELINE).await;
    assert_eq!(status.leader, Some(1));

    let mut damaged = file.clone();
    damaged[40] ^= 1;
    let refused = nodes.call(RestoreBackup(Arc::from(damaged))).await.unwrap_err();
    assert!(refused.message.contains("its checksum does not match"), "{refused}");

    // All is lost but the file.
    nodes.kill(1);
    nodes.ask(&[4]);
    nodes.initialise_as(&backup.head.cluster.id.to_string(), &[4]).await;
    nodes.call(RestoreBackup(Arc::from(file))).await.unwrap();
    assert_eq!(nodes.pools().await, ["kept"]);
    nodes.status_where("it leads the new timeline", |status| epoch(status) > EPOCHS_PER_TIMELINE).await;
    let lost = Change::Add(add(&nodes, 1));
    let refused = change(&mut nodes, lost).await;
    assert!(refused.is_ok(), "ids that the file does not know as used up are free: {refused:?}");
}

fn epoch(status: &v1::ClusterStatus) -> u64 {
    status.controllers.iter().filter_map(|controller| Some(controller.reachable()?.epoch)).max().unwrap_or(0)
}
