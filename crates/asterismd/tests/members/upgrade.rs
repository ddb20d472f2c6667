//! Controllers on the data of earlier versions. Each folder of `releases/` has a data directory as that
//! commit's program left it, and the last index and digest that it reported.
//! `chaos-tests/releases/record-data.sh` adds one.

use std::{env, fs, path::Path, process::Command, sync::Arc, thread};

use asterism_api::v1::{self, change_members_request::Change};
use asterism_model::{FeatureLevel, stored};
use asterism_raft::Replica;
use asterism_rig::{Cluster, until_true};
use asterismd::{Config, commands::startup::Startup};

use super::{add, change, voters_are};

const RELEASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/members/releases");
pub const LAST_RELEASE: &str = "9bd5b8d";

#[tokio::test(flavor = "multi_thread")]
async fn the_data_of_each_release_opens_and_a_new_controller_joins_it() {
    if !is_isolated() {
        return;
    }
    for release in fs::read_dir(RELEASES).unwrap().map(|entry| entry.unwrap().path()) {
        eprintln!("opening {}", release.display());
        let mut nodes = with_data_of(&release, &[1, 2], "");
        // The digest of the oldest data is not known.
        if !release.ends_with("before-levels") {
            check_digest(&nodes, &fs::read_to_string(release.join("digest")).unwrap()).await;
        }
        grow_and_finalize(&mut nodes).await;
    }
}

/// Whether the test runs in a network namespace of its own. If not, this runs it again in one. The data of
/// the releases names hosts, and a leader must send nothing to their addresses.
pub fn is_isolated() -> bool {
    if env::var_os("IS_ISOLATED").is_some() {
        return true;
    }
    let mut again = Command::new("unshare");
    again.args(["--map-root-user", "--net", "sh", "-c", r#"ip link set lo up && exec "$@""#, "-"]);
    again.arg(env::current_exe().unwrap()).arg(thread::current().name().unwrap()).env("IS_ISOLATED", "1");
    let output = again.output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(said.contains("ok. 1 passed"), "{said}");
    false
}

/// As [`Cluster::prepare`], with the data of a release for controller 1.
pub fn with_data_of(release: impl AsRef<Path>, nodes: &[u64], more: &str) -> Cluster {
    let cluster = Cluster::prepare(nodes, more);
    let (archive, dir) = (Path::new(RELEASES).join(release).join("data.tar.gz"), cluster.data_dir(1));
    fs::create_dir(&dir).unwrap();
    assert!(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(dir).status().unwrap().success());
    cluster
}

/// Replays the log without the rest of the controller, which would add entries.
async fn check_digest(nodes: &Cluster, reported: &str) {
    let (index, digest) = reported.trim().split_once(' ').unwrap();
    let config = Config::load(&nodes.config(1)).unwrap();
    let peers = Startup::prepare(&config).unwrap().credentials.peers().unwrap();
    let replica = Replica::start(config.replica(), Arc::new(peers)).await.unwrap();
    until_true("the log is applied", || replica.read_stale().index >= index.parse().unwrap()).await;
    assert_eq!(stored::digest(&replica.read_stale().state), digest);
    replica.shutdown().await;
}

async fn grow_and_finalize(nodes: &mut Cluster) {
    nodes.spawn(1);
    nodes.spawn(2);
    nodes.ask(&[1]);
    nodes
        .status_where("it is at the floor", |status| status.feature_level == FeatureLevel::FLOOR.number())
        .await;
    assert_eq!(nodes.pools().await, ["p1", "p2"]);
    let networks = nodes.call(v1::ListNetworksRequest::default()).await.unwrap().networks;
    assert!(networks.iter().any(|network| network.name == "blue"), "{networks:?}");
    nodes.log_has(1, "leading").await;

    let addition = Change::Add(add(nodes, 2));
    change(nodes, addition).await.unwrap();
    voters_are(nodes, &[1, 2]).await;
    agree_at(nodes, FeatureLevel::FLOOR).await;
    let finalized = nodes.call(v1::FinalizeUpgradeRequest {}).await.unwrap();
    assert!(!finalized.opened.is_empty(), "{finalized:?}");
    nodes.restart(1);
    agree_at(nodes, FeatureLevel::HIGHEST).await;
}

async fn agree_at(nodes: &mut Cluster, level: FeatureLevel) {
    let agree = |status: &v1::ClusterStatus| {
        let digests = status.controllers.iter().filter_map(|replica| match replica.status.as_ref()? {
            v1::controller::Status::Reachable(known) => Some(&known.digest),
            v1::controller::Status::Unreachable(_) => None,
        });
        status.feature_level == level.number()
            && matches!(Vec::from_iter(digests)[..], [one, other] if one == other)
    };
    nodes.status_where("both have the same state", agree).await;
}
