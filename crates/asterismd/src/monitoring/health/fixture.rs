//! A healthy cluster for tests.

use asterism_api::v1::{self, problem};
pub use asterism_client::health::fixture::{DAY_MS, NOW_MS};
use asterism_client::health::fixture::{cluster, host};

use super::{Facts, Object};

/// Three healthy controllers and two hosts.
pub fn healthy() -> Facts {
    Facts {
        cluster: cluster(),
        pools: vec![v1::Pool { name: "p1".into(), ..Default::default() }],
        hosts: ["p1/a", "p1/b"].map(host).into(),
        seen: Ok(v1::Verification::default()),
        own: Some(v1::CallerCertificate { name: "admin".into(), ends_ms: NOW_MS + 20 * DAY_MS }),
    }
}

/// A verification with these problems. Each gets the harm that it has under VMs, and an id if it lacks one.
pub fn verification(mut problems: Vec<v1::Problem>) -> v1::Verification {
    for it in &mut problems {
        it.set_harm(match it.severity() {
            problem::Severity::Broken => problem::Harm::Loss,
            problem::Severity::Degraded => problem::Harm::Risk,
            problem::Severity::ComingUp | problem::Severity::Note | problem::Severity::Unspecified => {
                problem::Harm::None
            }
        });
        if it.id.is_empty() {
            let kind = it.kind().into();
            it.id =
                Object::of_place(kind, it.network.clone(), it.host.clone(), it.pools.clone()).alarm_id(kind);
        }
    }
    v1::Verification { problems, ..Default::default() }
}
