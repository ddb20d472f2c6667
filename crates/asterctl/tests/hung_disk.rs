//! A controller whose disk hangs does not count.

use std::fs;

use asterism_api::v1;
use asterism_rig::{Cluster, Receiver, until};

use crate::setup::Setup;

/// Repeats a command at one controller until it exits with `code` and prints `text`.
async fn prints(setup: &Setup, node: u64, words: &str, code: i32, text: &str) {
    let words = format!("{words} --endpoints {}", setup.cluster.addresses[&node]);
    until(&words, async || {
        let output = setup.run(&words);
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let fits = output.status.code() == Some(code) && printed.contains(text);
        fits.then_some(()).ok_or(format!("{}: {printed}", output.status))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn slow_a_leader_whose_disk_hangs_hands_over_and_does_not_count() {
    let (mut setup, receiver) = (Setup::of(Cluster::start_with_faulty_disks(3).await), Receiver::start());
    let told = async |kind, id| until(kind, async || receiver.find(kind, &[id])).await.remove(0);
    prints(&setup, 1, "leader transfer 1", 0, "").await;
    fs::write(setup.path("url"), &receiver.url).unwrap();
    prints(&setup, 1, "webhook set chat --url-file $DIR/url", 0, "").await;

    // The cluster is idle. The controller with the hung disk answers all questions itself.
    setup.cluster.hang_disk(1);
    setup.cluster.ask(&[1]);
    let has_handed_over = |status: &v1::ClusterStatus| status.leader.is_some_and(|leader| leader != 1);
    let leader = setup.cluster.status_where("another leads", has_handed_over).await.leader.unwrap();
    let (follower, cause) = (5 - leader, "the disk of controller 1 hangs");
    prints(&setup, 1, "pool add during --wait committed", 0, "").await;
    for check in ["disk", "quorum-critical"] {
        prints(&setup, 1, &format!("check {check}"), 8, "data1").await;
    }
    for verb in ["drain", "demote", "remove"] {
        let refusal = setup.run(&format!("controller {verb} {follower}"));
        assert!(String::from_utf8_lossy(&refusal.stderr).contains(cause), "{refusal:?}");
    }
    let refusal = setup.run("leader transfer 1");
    assert!(String::from_utf8_lossy(&refusal.stderr).contains("its disk hangs"), "{refusal:?}");
    assert_eq!(told("alarm_began", "disk_hangs:controller/1").await["fields"]["severity"], "warning");
    assert_eq!(receiver.events().len(), 1, "{:?}", receiver.events());

    setup.cluster.kill(follower);
    prints(&setup, leader, "doctor", 9, cause).await;
    let alarm = told("alarm_began", "no_quorum:controller/").await;
    assert!(alarm["text"].as_str().unwrap().contains(cause), "{alarm}");
    assert!(receiver.find("alarm_ended", &["disk_hangs"]).is_err());

    setup.cluster.repair_disk(1);
    told("alarm_ended", "disk_hangs:controller/1").await;
    prints(&setup, 1, "pool add after --wait committed", 0, "").await;
}
