//! Describes the acknowledged changes that the cluster has lost, and that hosts or refused controllers have.

use asterism_api::v1;

use crate::view::{cluster::ClusterView, time};

/// The lost changes that the leader reports.
pub fn all(cluster: &v1::ClusterStatus) -> impl Iterator<Item = &v1::LostChanges> {
    let statuses = cluster.controllers.iter().filter_map(v1::Controller::reachable);
    statuses.flat_map(|status| status.lost_changes.iter().chain(&status.other_history))
}

/// Why changes may be lost although none are reported.
pub fn unknown(cluster: &v1::ClusterStatus) -> Option<String> {
    let leader = cluster.controllers.iter().find(|controller| Some(controller.node) == cluster.leader);
    let leader =
        leader.and_then(v1::Controller::reachable).filter(|status| status.role() == v1::Role::Leader);
    let why = match leader.filter(|_| ClusterView::has_quorum(cluster) == Some(true)) {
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
    let hosts = match (lost.hosts.as_slice(), lost.controllers.as_slice()) {
        ([], controllers) => {
            let names = controllers.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
            let have = if controllers.len() == 1 {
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
