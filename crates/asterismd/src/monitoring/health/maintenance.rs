//! Warns about maintenance that was declared and never ended. It would keep a real failure quiet.

use std::time::Duration;

use asterism_api::v1;

use super::{Check, Facts, Harm, Kind, Object, Symptom};

/// Longer than a working day.
const LONGEST: Duration = Duration::from_secs(12 * 3600);

pub(super) fn examine(facts: &Facts) -> Vec<Symptom> {
    let cluster = &facts.cluster;
    let forgotten = |check, object: Object, remedy: String| {
        let seconds =
            cluster.maintenance_seconds.get(&object.key()).filter(|it| **it >= LONGEST.as_secs())?;
        let what = format!("its maintenance has lasted {} hours", seconds / 3600);
        Some(Symptom { check, remedy, ..Symptom::new(Kind::MaintenanceForgotten, object, Harm::Risk, what) })
    };
    let hosts = facts.hosts.iter().filter(|host| is_declared(host)).filter_map(|host| {
        let remedy = match host.standing() == v1::Standing::Disabled {
            true => format!("run `asterctl host undrain {}`, or remove the host", host.name),
            false => "enable it in its pool with `xe host-enable`, or remove it there".to_owned(),
        };
        forgotten(Check::Hosts, Object::Host(host.name.clone()), remedy)
    });
    let of_controller = |node: u64, step: String| {
        let remedy = format!("{step}, or run `asterctl controller remove {node}`");
        forgotten(Check::QuorumCritical, Object::Controller(node), remedy)
    };
    let drained = cluster.controllers.iter().filter(|controller| controller.is_drained);
    let drained = drained
        .filter_map(|it| of_controller(it.node, format!("run `asterctl controller undrain {}`", it.node)));
    let invited = cluster.invited.iter().filter_map(|it| of_controller(it.node, "start it".into()));
    hosts.chain(drained).chain(invited).collect()
}

/// As [`asterism_model::Host::is_in_maintenance`].
pub(super) fn is_declared(host: &v1::Host) -> bool {
    host.standing() == v1::Standing::Disabled
        || host.xapi.as_ref().is_some_and(|it| !it.is_enabled || !it.is_listed)
}

/// The harm of an absence that affects no VM.
pub(super) fn risk_unless(is_declared: bool) -> Harm {
    if is_declared { Harm::None } else { Harm::Risk }
}
