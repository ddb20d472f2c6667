//! Checks of the controllers: quorum, failure tolerance, versions and equal states.

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::v1::{self, controller::Status};

use asterism_model::{apply::timeline::EPOCHS_PER_TIMELINE, problem::hung_disks};

use super::{Check, Harm, Kind, Object, Symptom, maintenance, voters_text};

/// The lag, in entries, above which a controller gets a warning: it will soon need a snapshot.
const LAG: u64 = 1000;

/// A minority can't tell a cut from the failure of the others.
const CUT_OFF: &str = "behind a cut they may be working, and a recovery here would make two clusters that \
    rewrite the same hosts and never merge";

const HUNG_DISK: &str = "repair the storage of that machine; OPERATIONS: A controller's disk hangs";

pub(super) fn examine(cluster: &v1::ClusterStatus) -> Vec<Symptom> {
    let mut found = quorum(cluster);
    found.extend(digests(cluster));
    found
}

/// The number of voters that fulfil a condition.
fn count_voters(cluster: &v1::ClusterStatus, fulfils: fn(&v1::Controller) -> bool) -> usize {
    cluster.controllers.iter().filter(|controller| controller.is_voter && fulfils(controller)).count()
}

/// What stops one controller only takes redundancy. It stops the cluster if no majority is left without
/// those.
pub(super) fn judge_standstill(cluster: &v1::ClusterStatus, found: &mut [Symptom]) {
    let is_stopping =
        |node| found.iter().any(|it| it.stops_controller && it.object == Object::Controller(node));
    let sound =
        cluster.controllers.iter().filter(|it| it.is_voter && it.takes_part() && !is_stopping(it.node));
    if sound.count() <= count_voters(cluster, |_| true) / 2 {
        found
            .iter_mut()
            .filter(|it| it.stops_controller)
            .for_each(|it| it.severity = Harm::Standstill.severity());
    }
}

/// The last resort, with the controller that loses the least.
fn recovery(cluster: &v1::ClusterStatus) -> String {
    let ranked = cluster.controllers.iter().filter_map(|controller| {
        let status = controller.reachable()?;
        Some(((status.epoch / EPOCHS_PER_TIMELINE, status.revision, status.last_log_index), controller.node))
    });
    let best = ranked.max().map_or(cluster.node, |(_, node)| node);
    format!(
        "stop all controllers and run `asterismd recover` on controller {best}, which has the most changes among those that \
        answer; OPERATIONS: A majority is lost for good"
    )
}

fn quorum(cluster: &v1::ClusterStatus) -> Vec<Symptom> {
    if cluster.cluster_id.is_none() {
        let what = "it is not initialised".to_owned();
        return vec![
            Symptom::new(Kind::NotInitialised, Object::Cluster, Harm::Standstill, what)
                .remedy("`asterctl cluster init`, once"),
        ];
    }
    let (all, left) = (count_voters(cluster, |_| true), count_voters(cluster, v1::Controller::takes_part));
    let majority = all / 2 + 1;
    let hung = cluster.controllers.iter().filter(|it| it.is_voter && it.hung_disk().is_some());
    let hung = Vec::from_iter(hung.map(|controller| controller.node));
    let voters = voters_text(left, all, hung_disks(hung.iter().copied()).as_deref());
    let mut found = Vec::new();
    if left < majority {
        let what = format!(
            "no quorum: {voters}, and {majority} are needed; nothing can be changed, networks keep working"
        );
        let remedy = if left + hung.len() >= majority {
            HUNG_DISK.to_owned()
        } else if count_voters(cluster, |controller| controller.refused.is_empty()) >= majority {
            format!(
                "start the controllers that don't answer, or repair the network to them; {CUT_OFF}; only if they are \
                lost for good, {}",
                recovery(cluster)
            )
        } else {
            recovery(cluster)
        };
        found.push(Symptom::new(Kind::NoQuorum, Object::Cluster, Harm::Standstill, what).remedy(remedy));
    } else if cluster.leader.is_none() {
        let what = format!("no controller leads, although {voters}");
        let check =
            "check again in a few seconds; then check the controllers' logs and the network between them";
        let remedy = if left == all {
            format!("{check}; remove `[raft]` election timeouts that are too short for the round trips")
        } else {
            format!("{check}, and start those that don't answer; as a last resort, {}", recovery(cluster))
        };
        found.push(Symptom::new(Kind::NoLeader, Object::Cluster, Harm::Standstill, what).remedy(remedy));
    } else if left < all && left == majority {
        let what = format!("{voters}: one more failure loses the quorum");
        found.push(
            Symptom::new(Kind::QuorumAtRisk, Object::Cluster, Harm::Risk, what)
                .remedy("restart the controllers that don't answer"),
        );
    } else if all % 2 == 0 {
        let tolerated = (all - 1) / 2;
        let what = format!("{all} voters tolerate no more failures than {}: {tolerated}", all - 1);
        found.push(
            Symptom::new(Kind::EvenVoters, Object::Cluster, Harm::None, what)
                .remedy("run an odd number of controllers"),
        );
    } else if all == 1 {
        let what = "one voter tolerates no failure".to_owned();
        found.push(
            Symptom::new(Kind::OneVoter, Object::Cluster, Harm::None, what).remedy("run three controllers"),
        );
    }
    for controller in &cluster.controllers {
        let about = Object::Controller(controller.node);
        if !controller.refused.is_empty() {
            let what = format!("is refused by the others: {}", controller.refused);
            let symptom = Symptom::new(Kind::ControllerRefused, about.clone(), Harm::Risk, what);
            found.push(Symptom {
                stops_controller: true,
                ..symptom.remedy("OPERATIONS: A controller lost data")
            });
        }
        if let Some(dir) = controller.hung_disk() {
            let what = format!("can store no change: its disk hangs ({dir})");
            let symptom = Symptom::new(Kind::DiskHangs, about, Harm::Risk, what);
            found.push(Symptom { stops_controller: true, ..symptom.remedy(HUNG_DISK) });
            continue;
        }
        match &controller.status {
            Some(Status::Unreachable(why)) => found.push(
                Symptom::new(
                    Kind::ControllerDown,
                    about,
                    maintenance::risk_unless(controller.is_drained),
                    format!("does not answer at {}: {why}", controller.address),
                )
                .remedy("OPERATIONS: A controller is down"),
            ),
            Some(Status::Reachable(status)) => {
                if let Some(lag) = status.lag.filter(|lag| *lag > LAG) {
                    let what = format!("is {lag} entries behind the leader");
                    found.push(
                        Symptom::new(Kind::ControllerBehind, about, Harm::Risk, what)
                            .remedy("check its disk and its network"),
                    );
                }
            }
            None => {}
        }
    }
    let statuses = cluster.controllers.iter().filter_map(v1::Controller::reachable);
    for node in statuses.flat_map(|status| &status.duplicates).collect::<BTreeSet<_>>() {
        let what =
            format!("two processes run as controller {node}, each with its own copy of the data directory");
        found.push(
            Symptom::new(Kind::ControllerCopied, Object::Controller(*node), Harm::Risk, what)
                .remedy("stop the copy"),
        );
    }
    for invited in cluster.invited.iter().filter(|invited| invited.is_silent) {
        // A replacement is maintenance. If the old controller is down, that has its own alarm.
        let harm = maintenance::risk_unless(invited.replaces.is_some());
        let what = format!("is to join at {}, and waits for {}", invited.address, invited.waiting_for);
        let remedy = format!(
            "start it, or run `asterctl controller remove {}`. If it runs, check its firewall and its clock. For a new token, repeat the command that invited it",
            invited.node
        );
        found.push(
            Symptom::new(Kind::ControllerNotStarted, Object::Controller(invited.node), harm, what)
                .remedy(remedy),
        );
    }
    found.extend(versions(cluster));
    let is_read_only = |it: &v1::Settings| it.mode() == v1::Mode::ReadOnly;
    if cluster.settings.as_ref().is_some_and(is_read_only) {
        let what = "read-only mode: the leader changes nothing".to_owned();
        found.push(
            Symptom::new(Kind::ReadOnly, Object::Cluster, Harm::None, what)
                .remedy("`asterctl settings --mode active` when you are ready"),
        );
    }
    found
}

/// Reports an upgrade that is in progress or can be finalized.
fn versions(cluster: &v1::ClusterStatus) -> Option<Symptom> {
    let known = cluster.controllers.iter().filter_map(v1::Controller::reachable);
    let known: BTreeSet<(u32, &str)> =
        known.map(|status| (status.feature_level, status.version.as_str())).collect();
    let (what, remedy) = if known.len() > 1 {
        let versions = known.iter().map(|(level, version)| format!("{version} (level {level})"));
        let versions = versions.collect::<Vec<_>>().join(", ");
        (format!("controllers run different versions: {versions}"), "finish the upgrade; OPERATIONS: Upgrade")
    } else {
        let (newest, _) = known.first()?;
        let is_finalized = cluster.feature_level >= *newest;
        let what = format!("features of level {newest} are disabled until the upgrade is finalized");
        let remedy = "run `asterctl upgrade finalize` once no controller needs the older version";
        (!is_finalized).then_some((what, remedy))?
    };
    Some(Symptom::new(Kind::Upgrade, Object::Cluster, Harm::None, what).remedy(remedy))
}

/// Compares the controllers' digests, and reports the last entry at which they differ.
fn digests(cluster: &v1::ClusterStatus) -> Vec<Symptom> {
    let mut at: BTreeMap<u64, BTreeMap<&str, BTreeSet<u64>>> = BTreeMap::new();
    let answering: Vec<(u64, &v1::ControllerStatus)> =
        cluster.controllers.iter().filter_map(|it| Some((it.node, it.reachable()?))).collect();
    // A refused controller may have another history, which has its own symptom.
    for (node, status) in answering.iter().filter(|(_, status)| status.refusal.is_empty()) {
        let now = (status.applied_index, status.digest.as_str());
        let late = status.digests.iter().map(|it| (it.index, it.digest.as_str()));
        for (index, digest) in late.chain([now]).filter(|(_, digest)| !digest.is_empty()) {
            at.entry(index).or_default().entry(digest).or_default().insert(*node);
        }
    }
    if let Some((index, groups)) = at.iter().rev().find(|(_, groups)| groups.len() > 1) {
        let groups: Vec<String> = groups.values().map(listed).collect();
        let what =
            format!("the states of controllers differ after entry {index}: {}", groups.join(" against "));
        let remedy = "stop the controller in the minority, keep its data directory for analysis, and replace it with a \
            new one; OPERATIONS: A controller's state differs";
        return vec![
            Symptom::new(Kind::StatesDiffer, Object::Cluster, Harm::Standstill, what).remedy(remedy),
        ];
    }
    let is_compared = at.values().flat_map(BTreeMap::values).any(|nodes| nodes.len() > 1);
    if cluster.controllers.len() > 1 && !is_compared {
        let what = match answering.len() {
            ..2 => "no second controller answers, so there is nothing to compare",
            _ => "the controllers have no common entry yet at which their states can be compared",
        };
        let checks = [Check::Digest].into_iter().chain((answering.len() < 2).then_some(Check::Clock));
        return checks.map(|check| Symptom::unchecked(check, what)).collect();
    }
    Vec::new()
}

fn listed(nodes: &BTreeSet<u64>) -> String {
    nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}
