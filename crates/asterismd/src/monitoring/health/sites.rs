//! Lists a silent controller under its lost site, and the quorum's risk under the one fault that causes it.
//!
//! No setting says where a controller stands. The leader concludes that from the time of the failures, and
//! reports it in `lost_with`.

use std::collections::BTreeMap;

use asterism_api::v1;

use super::{Kind, Object, Severity, Symptom, causes::absorb};

/// `lost_with` has the id of a site's alarm for each controller that fell silent together with that site.
/// `found` are symptoms without a cause, and keep their order. A second call may add further controllers.
pub fn fold_controllers(
    cluster: &v1::ClusterStatus,
    lost_with: &BTreeMap<u64, String>,
    found: &mut Vec<Symptom>,
) {
    for (node, site) in lost_with {
        fold(found, &Object::Controller(*node).alarm_id(Kind::ControllerDown), site);
    }
    let is_absent_voter = |symptom: &Symptom| {
        matches!(symptom.alarm, Kind::ControllerDown | Kind::ControllerRefused | Kind::DiskHangs)
            && cluster
                .controllers
                .iter()
                .any(|it| it.is_voter && symptom.object == Object::Controller(it.node))
    };
    let causes = found.iter().filter(|it| is_absent_voter(it) || it.controllers.iter().any(is_absent_voter));
    // After a second fault, the risk is news that the alarm of the first would not tell.
    if let [cause] = Vec::from_iter(causes.map(|it| it.id.clone())).as_slice() {
        fold(found, &Object::Cluster.alarm_id(Kind::QuorumAtRisk), cause);
    }
}

/// A note is no alarm. So it neither takes an effect, nor needs a cause.
fn fold(found: &mut Vec<Symptom>, effect: &str, cause: &str) {
    let find = |id: &str| found.iter().position(|it| it.id == id && it.severity > Severity::Note);
    let Some((effect_at, cause_at)) = find(effect).zip(find(cause)).filter(|(one, other)| one != other)
    else {
        return;
    };
    let effect = found.remove(effect_at);
    let cause = &mut found[cause_at - usize::from(effect_at < cause_at)];
    if cause.check != effect.check {
        cause.controllers.push(effect.clone());
    }
    cause.effects.extend(effect.effects.clone());
    absorb(cause, effect);
}
