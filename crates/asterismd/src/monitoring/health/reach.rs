//! Checks of the controllers' ways to hosts and pools.

use asterism_api::v1::{self, reach_target::Kind as Target};

use super::{Check, Facts, Harm, Kind, Object, Severity, Symptom};

const RUNBOOK: &str = "OPERATIONS: A controller does not reach the hosts";

/// Warns about controllers that would lack, as the next leader, what the current one has.
pub(super) fn examine(cluster: &v1::ClusterStatus) -> Vec<Symptom> {
    let status = |node| cluster.controllers.iter().find(|controller| controller.node == node)?.reachable();
    let reach = cluster.leader.and_then(|leader| status(leader)?.vitals.as_ref()?.reach.as_ref());
    let unreached = reach.into_iter().flat_map(|reach| &reach.unreached);
    unreached.filter(|it| status(it.node).is_some()).filter_map(|it| warning(cluster, it)).collect()
}

fn warning(cluster: &v1::ClusterStatus, unreached: &v1::Unreached) -> Option<Symptom> {
    let v1::Unreached { node, first, name, error, more } = unreached;
    let more = if *more > 0 { format!(" and {more} more") } else { String::new() };
    let (check, task, suspects) = match first.as_ref()?.kind? {
        Target::Host(_) => {
            (Check::Hosts, format!("connect to host {name}{more}"), "routes, firewalls and `[ovsdb.tls]`")
        }
        Target::Pool(_) => {
            (Check::Pools, format!("connect to pool {name}{more}"), "routes, firewalls and `[secrets] key`")
        }
        Target::TunnelSecret(_) => {
            (Check::Networks, "set up encrypted networks".to_owned(), "`[secrets] key`")
        }
    };
    let what = if cluster.leader == Some(*node) {
        format!("its sessions work, but it could not {task} again: {error}")
    } else {
        format!("as leader it could not {task}: {error}")
    };
    let symptom =
        Symptom { check, ..Symptom::new(Kind::CannotLead, Object::Controller(*node), Harm::Risk, what) };
    Some(symptom.remedy(format!("check its {suspects}; {RUNBOOK}")))
}

/// If the leader reaches none of several hosts, one alarm replaces those about hosts and networks: the leader
/// knows nothing about them.
pub(super) fn blame_leader(facts: &Facts, mut found: Vec<Symptom>) -> Vec<Symptom> {
    let has_failed = |host: &v1::Host| {
        host.status
            .as_ref()
            .is_some_and(|it| it.session() != v1::Session::Connected && !it.last_error.is_empty())
    };
    let is_replaced =
        |it: &Symptom| matches!(it.check, Check::Hosts | Check::Networks) && !it.alarm.breaks_isolation();
    // Hosts of an XCP-ng pool without networks do not listen, and have no alarm.
    let worst = found.iter().filter(|it| it.check == Check::Hosts).map(|it| it.severity).max();
    let (Some(Severity::Warning | Severity::Unknown | Severity::Critical), Some(leader), [first, _, ..]) =
        (worst, facts.cluster.leader, facts.hosts.as_slice())
    else {
        return found;
    };
    let is_new = |host: &v1::Host| host.status.as_ref().is_some_and(v1::HostStatus::has_never_answered);
    // The hosts of an XCP-ng pool are being made to listen.
    let is_early = found.iter().any(|it| it.alarm == Kind::Unreachable && it.severity == Severity::Unknown);
    if is_early
        || facts.seen.is_err()
        || !facts.hosts.iter().all(has_failed)
        || facts.hosts.iter().all(is_new)
    {
        return found;
    }
    found.retain(|symptom| !is_replaced(symptom));
    for silent_pool in found.iter_mut().filter(|it| it.cause.is_some()) {
        silent_pool.cause = Some(Object::Controller(leader).alarm_id(Kind::LeaderCutOff));
    }
    let has_networks = facts.seen.as_ref().is_ok_and(|seen| seen.networks > 0);
    let harm = if has_networks { Harm::Standstill } else { Harm::Risk };
    let error = first.status.as_ref().map_or("", |status| &status.last_error);
    let what = format!(
        "it leads and reaches none of the {} hosts, so nothing is repaired; {}: {error}",
        facts.hosts.len(),
        first.name
    );
    let remedy = format!("check its routes, firewalls and `[ovsdb.tls]`, then the hosts; {RUNBOOK}");
    found.push(Symptom::new(Kind::LeaderCutOff, Object::Controller(leader), harm, what).remedy(remedy));
    if has_networks {
        let what = "unknown while no host answers the leader";
        found.push(Symptom::unchecked(Check::Networks, what));
    }
    found
}
