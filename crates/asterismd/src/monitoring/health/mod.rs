//! Health checks: a cluster's problems and their remedies.
//!
//! The same pure functions evaluate the [`Facts`] for `status`, `check`, `doctor` and the history of alarms,
//! so that all agree. Each threshold is defined beside its check.
//!
//! A check states the [`Harm`], never a severity. If it also states a cause, its symptom is listed under
//! that.

mod causes;
mod client_certificates;
mod controllers;
mod elections;
#[cfg(test)]
pub mod fixture;
mod host_access;
mod hosts;
mod lost_changes;
mod machines;
mod maintenance;
mod networks;
mod plain_tcp;
mod pools;
mod reach;
mod sites;
#[cfg(test)]
mod tests;
mod webhooks;

use asterism_api::v1;
use asterism_client::health::{
    Check, Effect, Harm, Kind, Message, Object, Place, Severity, Silence, Symptom, Vm,
};
pub use sites::fold_controllers;

/// The input of all health checks.
#[derive(Debug)]
pub struct Facts {
    pub cluster: v1::ClusterStatus,
    pub pools: Vec<v1::Pool>,
    pub hosts: Vec<v1::Host>,
    /// The leader's problems, or why they are unavailable. Without them, pools and hosts may be stale.
    pub seen: Result<v1::Verification, String>,
    /// The certificate of the caller.
    pub own: Option<v1::CallerCertificate>,
}

/// Runs all checks, and returns the symptoms in the order for people: worst first, then by check and name.
pub fn examine(facts: &Facts) -> Vec<Symptom> {
    let mut found = find(facts);
    found.sort_by(|a, b| {
        b.severity.cmp(&a.severity).then_with(|| (a.check, &a.object, a).cmp(&(b.check, &b.object, b)))
    });
    found
}

/// The symptoms, worst first, and else in the order of the facts. The first of several symptoms stands for
/// their alarm, so no name may decide this order.
pub fn find(facts: &Facts) -> Vec<Symptom> {
    let mut found = controllers::examine(&facts.cluster);
    found.extend(elections::examine(&facts.cluster));
    found.extend(lost_changes::examine(&facts.cluster));
    found.extend(machines::examine(&facts.cluster));
    found.extend(client_certificates::examine(facts));
    found.extend(webhooks::examine(&facts.cluster));
    found.extend(host_access::examine(&facts.cluster));
    found.extend(plain_tcp::examine(facts));
    found.extend(reach::examine(&facts.cluster));
    found.extend(reach::blame_leader(facts, networks::examine(facts)));
    found.extend(maintenance::examine(facts));
    controllers::judge_standstill(&facts.cluster, &mut found);
    let mut found = causes::fold(found);
    fold_controllers(&facts.cluster, &facts.cluster.lost_with, &mut found);
    for symptom in &mut found {
        symptom.silence = facts.cluster.silences.get(&symptom.id).map(Silence::from);
    }
    found.sort_by_key(|symptom| (std::cmp::Reverse(symptom.severity), symptom.check));
    found
}

/// `1 of 3 voters answers`, `2 of 3 voters work (the disk of controller 1 hangs)`
fn voters_text(count: usize, of: usize, hung_disks: Option<&str>) -> String {
    let ending = if count == 1 { "s" } else { "" };
    match hung_disks {
        None => format!("{count} of {of} voters answer{ending}"),
        Some(disks) => format!("{count} of {of} voters work{ending} ({disks})"),
    }
}
