//! The check for acknowledged changes that the cluster has lost.

use asterism_api::v1;
use asterism_client::health::lost_changes::{all, describe, unknown};

use super::{Harm, Kind, Object, Symptom};

pub(super) fn examine(cluster: &v1::ClusterStatus) -> Vec<Symptom> {
    let found = all(cluster).map(|lost| {
        let source = match lost.controllers.first() {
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
