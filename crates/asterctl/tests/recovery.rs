//! Three controllers with reverted, refused and copied data directories. Each test does what `doctor` prints.

use std::{fs, path::PathBuf, process::Command};

use asterism_rig::{Cluster, ports, until};

use crate::setup::Setup;

struct Three(Setup);

impl Three {
    /// Controller 1 leads. Node 4 is prepared.
    async fn start() -> Self {
        let mut cluster = Cluster::prepare(&[1, 2, 3, 4], "");
        (1..=3).for_each(|node| cluster.spawn(node));
        cluster.initialise(&[1, 2, 3]).await;
        let three = Self(Setup::of(cluster));
        three.shows("leader transfer 1", 0, "").await;
        three.are_well().await;
        three
    }

    /// Repeats a command until it has this exit code and prints this text. Returns all that it printed.
    async fn shows(&self, words: &str, code: i32, text: &str) -> String {
        let endpoints = Vec::from_iter(self.0.cluster.addresses.values().map(ToString::to_string)).join(",");
        until(&format!("`{words}` prints `{text}`"), async || {
            let output = self.0.run(&format!("{words} --endpoints {endpoints}"));
            let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            if output.status.code() == Some(code) && printed.contains(text) {
                Ok(printed)
            } else {
                Err(printed)
            }
        })
        .await
    }

    /// Three voters are at the same entry, and have met one another's last start.
    async fn are_well(&self) {
        self.shows("status", 0, "3 of 3 voters answer").await;
        self.shows("check quorum-critical lost-changes digest", 0, "").await;
    }

    async fn add_pool(&self, name: &str) {
        self.shows(&format!("pool add {name} --wait committed --timeout 40s"), 0, "").await;
    }

    async fn pools(&self) -> Vec<String> {
        let list = self.shows("pool list", 0, "").await;
        list.lines().skip(1).filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
    }

    /// Waits until the controller has applied a pool, and has stored that it is committed.
    async fn has_applied(&self, node: u64, pool: &str) {
        let words = format!("pool show {pool} --stale --endpoints {}", self.0.cluster.addresses[&node]);
        until(&words, async || self.0.run(&words).status.success().then_some(()).ok_or("not yet")).await;
    }

    async fn stop(&mut self, nodes: &[u64]) {
        for node in nodes {
            self.0.cluster.terminate(*node).await;
        }
    }

    async fn start_again(&mut self, nodes: &[u64]) {
        for node in nodes {
            self.0.cluster.spawn(*node);
            let words = format!("controller status --local --endpoints {}", self.0.cluster.addresses[node]);
            until(&words, async || self.0.run(&words).status.success().then_some(()).ok_or("silent")).await;
        }
    }

    fn dir(&self, process: u64) -> PathBuf {
        self.0.cluster.data_dir(process)
    }

    /// Replaces one data directory with a copy of another.
    fn copy(&self, from: u64, to: u64) {
        drop(fs::remove_dir_all(self.dir(to)));
        assert!(
            Command::new("cp").arg("-a").args([self.dir(from), self.dir(to)]).status().unwrap().success()
        );
    }

    /// A snapshot of a running machine.
    fn copy_running(&self, from: u64, to: u64) {
        self.0.cluster.pause(from, || self.copy(from, to));
    }

    fn recover(&self, node: u64, options: &[&str]) -> String {
        let output = self.0.cluster.command(node).arg("recover").args(options).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    /// Follows the remedy that names `asterismd recover`, and adds node 4. Returns the report of the
    /// recovery.
    async fn recover_as_advised(&mut self, symptom: &str, running: &[u64]) -> String {
        const ADVICE: &str = "stop all controllers and run `asterismd recover` on controller ";
        let advice = self.shows("doctor", 9, symptom).await;
        let (_, rest) = advice.split_once(ADVICE).expect(&advice);
        let node = rest[..1].parse().unwrap();
        self.stop(running).await;
        let report = self.recover(node, &["--yes"]);
        self.start_again(&[node, 4]).await;
        self.shows(&format!("controller add 4={} --wait-timeout 40s", self.0.cluster.addresses[&4]), 0, "")
            .await;
        self.add_pool("recovered").await;
        report
    }

    /// Controller 1 has the pool `kept`. Controllers 2 and 3 have continued without it, and have the pool
    /// `new`.
    async fn with_two_histories() -> Self {
        let mut three = Self::start().await;
        three.copy_running(3, 13);
        three.stop(&[2]).await;
        three.add_pool("kept").await;
        three.stop(&[3, 1]).await;
        three.copy(13, 3);
        three.start_again(&[2, 3]).await;
        three.add_pool("new").await;
        three.start_again(&[1]).await;
        three
    }
}

const TWO_HISTORIES: &str = "two histories: controller 1 has acknowledged changes";

#[tokio::test]
async fn of_two_histories_the_one_that_was_lost_can_be_kept() {
    let mut three = Three::with_two_histories().await;
    three.shows("check lost-changes", 9, TWO_HISTORIES).await;
    three.shows("status", 0, "leader:    controller").await;
    three.add_pool("meanwhile").await;
    let report = three.recover_as_advised(TWO_HISTORIES, &[1, 2, 3]).await;
    assert!(report.contains("This copy could not take part: two histories"), "{report}");
    assert_eq!(three.pools().await, ["kept", "recovered"]);
}

#[tokio::test]
async fn of_two_histories_the_one_of_the_majority_can_be_kept_and_the_other_stays_on_its_disk() {
    let mut three = Three::with_two_histories().await;
    three.shows("cluster accept-data-loss", 2, TWO_HISTORIES).await;
    three.shows("cluster accept-data-loss --yes", 0, "").await;
    three.0.cluster.log_has(1, "starts with an empty directory").await;
    three.are_well().await;
    three.has_applied(1, "new").await;

    three.stop(&[1, 2, 3]).await;
    let report = three.recover(1, &[]);
    assert!(report.contains("has changes that will be lost") && report.contains("pool kept"), "{report}");
    three.recover(1, &["--yes", "--from", three.dir(1).join("set-aside").to_str().unwrap()]);
    three.start_again(&[1]).await;
    assert_eq!(three.pools().await, ["kept"]);
    assert!(three.dir(1).join("set-aside.1/log").exists(), "the earlier copy is kept too");
}

#[tokio::test]
async fn the_only_newer_copy_is_not_emptied() {
    let mut three = Three::start().await;
    three.stop(&[1, 2, 3]).await;
    (1..=3).for_each(|node| three.copy(node, 10 + node));
    three.start_again(&[1, 2, 3]).await;
    three.add_pool("kept").await;
    three.has_applied(1, "kept").await;
    three.stop(&[1, 2, 3]).await;
    three.copy(1, 21);
    (1..=3).for_each(|node| three.copy(10 + node, node));
    three.start_again(&[1, 2, 3]).await;
    three.are_well().await;

    three.stop(&[1]).await;
    three.copy(21, 1);
    three.start_again(&[1]).await;
    three.recover_as_advised(TWO_HISTORIES, &[1, 2, 3]).await;
    assert_eq!(three.pools().await, ["kept", "recovered"]);
}

#[tokio::test]
async fn a_refused_survivor_beside_an_emptied_controller_is_recovered() {
    let mut three = Three::start().await;
    three.add_pool("kept").await;
    three.has_applied(3, "kept").await;
    three.stop(&[3]).await;
    three.copy(3, 13);
    three.start_again(&[3]).await;
    three.stop(&[2, 3]).await;
    three.copy(13, 3);
    three.start_again(&[3]).await;
    three.0.cluster.log_has(3, "has lost data").await;
    three.stop(&[1]).await;
    fs::remove_dir_all(three.dir(1)).unwrap();
    three.start_again(&[1]).await;

    three.shows("check lost-changes", 5, "it is unknown whether changes were lost").await;
    three.shows("cluster accept-data-loss", 5, "it is unknown").await;
    three.recover_as_advised("0 of 3 voters answer", &[1, 3]).await;
    assert_eq!(three.pools().await, ["kept", "recovered"]);
}

#[tokio::test]
async fn copies_of_all_controllers_do_not_disturb_the_originals() {
    let mut three = Three::start().await;
    for (node, address) in (1..=3).zip(ports::free(3)) {
        three.copy_running(node, 10 + node);
        three.0.cluster.configure(10 + node, node, address, "");
    }
    (11..=13).for_each(|copy| three.0.cluster.spawn(copy));
    for copy in 11..=13 {
        three.0.cluster.log_has(copy, "has lost data, or is a copy").await;
    }
    three.shows("doctor", 8, "two processes run as controller 2").await;
    three.add_pool("p").await;
    (11..=13).for_each(|copy| three.0.cluster.kill(copy));
    three.shows("status", 0, "3 of 3 voters answer").await;
    assert!((1..=3).all(|node| !three.0.cluster.log(node).contains("takes no part")));
}

#[tokio::test]
async fn a_rebuilt_machine_rejoins_at_another_address_and_a_missing_one_is_named() {
    let mut three = Three::start().await;
    three.stop(&[3]).await;
    fs::remove_dir_all(three.dir(3)).unwrap();
    let address = ports::free(1)[0];
    three.0.cluster.configure(3, 3, address, "");
    three.0.cluster.addresses.insert(3, address);
    three.start_again(&[3]).await;
    three.shows(&format!("controller add 3={address} --wait-timeout 40s"), 0, "").await;
    three.are_well().await;

    let add = format!("controller add 4={}", three.0.cluster.addresses[&4]);
    assert!(three.shows(&add, 0, "\n[secrets]\n").await.contains("\n[ovsdb.tls]\n"));
    three.shows("doctor", 8, "start it, or run `asterctl controller remove 4`").await;
}
