//! The check for acknowledged changes that the cluster has lost, and that hosts or refused replicas have.

use asterism_api::v1;

use super::{Harm, Kind, Object, Symptom};
use crate::view::time;

pub(super) fn examine(cluster: &v1::ClusterStatus) -> Vec<Symptom> {
    let found = all(cluster).map(|lost| {
        let source = match lost.replicas.first() {
            Some(node) => format!(
                "stop all controllers and run `asterismd recover` on controller {node}, which loses the others' later changes"
            ),
            None if lost.backup_at_ms.is_some() => "restore a newer backup".to_owned(),
            None => "recover from a controller whose disk still has them, or restore a newer backup".to_owned(),
        };
        Symptom::new(Kind::LostChanges, Object::Cluster, Harm::Standstill, describe(lost)).remedy(format!(
            "to keep them, {source}; to continue without them, run `asterctl cluster accept-data-loss`; \
            OPERATIONS: Acknowledged changes were lost"
        ))
    });
    let found: Vec<Symptom> = found.collect();
    match unknown(cluster).filter(|_| found.is_empty() && cluster.cluster_id.is_some()) {
        Some(why) => vec![Symptom::undecided(Kind::LostChanges, Object::Cluster, why)],
        None => found,
    }
}

/// The lost changes that the leader reports.
pub fn all(cluster: &v1::ClusterStatus) -> impl Iterator<Item = &v1::LostChanges> {
    let statuses = cluster.replicas.iter().filter_map(v1::Replica::reachable);
    statuses.flat_map(|status| status.lost_changes.iter().chain(&status.other_history))
}

/// Why changes may be lost although none are reported.
pub fn unknown(cluster: &v1::ClusterStatus) -> Option<String> {
    let leader = cluster.replicas.iter().find(|replica| Some(replica.node) == cluster.leader);
    let leader = leader.and_then(v1::Replica::reachable).filter(|status| status.role() == v1::Role::Leader);
    let why = match leader.filter(|_| super::replicas::has_quorum(cluster)) {
        Some(leader) => Some(leader.loss_unknown.as_str()).filter(|why| !why.is_empty())?,
        None => "no controller leads a majority",
    };
    Some(format!("it is unknown whether changes were lost: {why}"))
}

pub fn describe(lost: &v1::LostChanges) -> String {
    if let Some(at) = lost.backup_at_ms {
        return format!(
            "the restored backup of {} may lack later changes, and hosts were written until {}; hosts are left as they \
            are, and nothing can be changed",
            time(at),
            time(lost.newest_at_ms)
        );
    }
    let newest = format!("changes up to {} (revision {})", time(lost.newest_at_ms), lost.newest_revision);
    let kept = format!("{} (revision {})", time(lost.kept_at_ms), lost.kept_revision);
    let hosts = match (lost.hosts.as_slice(), lost.replicas.as_slice()) {
        ([], replicas) => {
            let names = replicas.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
            let have = if replicas.len() == 1 {
                format!("controller {names} has")
            } else {
                format!("controllers {names} have")
            };
            return format!(
                "two histories: {have} acknowledged {newest} that the other controllers lack; their own changes end at {kept}"
            );
        }
        ([host], _) => format!("host {host} was"),
        (hosts, _) => format!("{} hosts were", hosts.len()),
    };
    format!(
        "acknowledged changes are lost: {hosts} written from {newest}, but the cluster's state ends at {kept}; hosts \
        are left as they are, and nothing can be changed"
    )
}
