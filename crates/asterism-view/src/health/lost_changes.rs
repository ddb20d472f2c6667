//! The check for acknowledged changes that hosts have and the controllers have lost.

use asterism_api::v1::{self, replica::Status};

use super::{Check, Severity, Symptom};
use crate::view::time;

pub(super) fn examine(cluster: &v1::ClusterStatus) -> Option<Symptom> {
    let lost = of(cluster)?;
    let remedy = "to keep them, recover from a controller whose disk still has them, or restore a newer snapshot; to \
        continue without them, run `asterctl cluster accept-data-loss`; OPERATIONS: Acknowledged changes were lost";
    Some(Symptom::new(Check::LostChanges, Severity::Critical, "cluster", describe(lost)).remedy(remedy))
}

/// The lost changes that the leader reports, if any.
pub fn of(cluster: &v1::ClusterStatus) -> Option<&v1::LostChanges> {
    cluster.replicas.iter().find_map(|replica| match &replica.status {
        Some(Status::Reachable(status)) => status.lost_changes.as_ref(),
        Some(Status::Unreachable(_)) | None => None,
    })
}

pub fn describe(lost: &v1::LostChanges) -> String {
    let hosts = match lost.hosts.as_slice() {
        [host] => format!("host {host} was"),
        hosts => format!("{} hosts were", hosts.len()),
    };
    format!(
        "acknowledged changes are lost: {hosts} written from changes up to {} (revision {}), but the \
         cluster's state ends at {} (revision {}); hosts are left as they are, and nothing can be changed",
        time(lost.newest_at_ms),
        lost.newest_revision,
        time(lost.kept_at_ms),
        lost.kept_revision
    )
}
