//! Declared maintenance, and faults that have one cause.

use super::*;

fn alarms(facts: &Facts) -> Vec<String> {
    examine(facts).into_iter().filter(|it| it.severity > Severity::Note).map(|it| it.id).collect()
}

#[test]
fn a_drained_controller_is_only_missing_redundancy_until_it_is_forgotten() {
    let mut facts = healthy();
    facts.cluster.controllers[2].is_drained = true;
    facts.hosts[0].set_standing(v1::Standing::Disabled);
    lose(&mut facts, 3);
    let lasting = |seconds| ["controller/3", "host/p1/a"].map(|key| (key.to_owned(), seconds)).into();
    facts.cluster.maintenance_seconds = lasting(12 * 3600 - 1);
    assert_eq!(alarms(&facts), ["quorum_at_risk:cluster"]);
    facts.cluster.maintenance_seconds = lasting(12 * 3600);
    assert_eq!(
        alarms(&facts)[1..],
        ["maintenance_forgotten:controller/3", "maintenance_forgotten:host/p1/a"]
    );
}

#[test]
fn a_silent_pool_explains_missing_bridges_and_follows_from_its_master() {
    let mut facts = healthy();
    facts.pools[0].xapi = Some(v1::XapiPool {
        master: "p1/a".into(),
        hosts: vec![v1::XapiPoolHost { name: "p1/b".into(), xapi: None }],
        status: Some(v1::PoolStatus { session: v1::Session::Lost.into(), ..Default::default() }),
        ..Default::default()
    });
    facts.seen = Ok(verification(vec![v1::Problem {
        kind: problem::Kind::Blocked.into(),
        severity: problem::Severity::Broken.into(),
        network: Some("blue".into()),
        host: Some("p1/b".into()),
        ..Default::default()
    }]));
    assert_eq!(alarms(&facts), ["xapi_unreachable:pool/p1"]);
    facts.hosts[0].status.as_mut().unwrap().set_session(v1::Session::Lost);
    assert_eq!(alarms(&facts), ["unreachable:host/p1/a"]);
    assert_eq!(DiagnosisView::of(&[Check::Pools], examine(&facts)).summary(), "1 critical");
    facts.hosts[0].set_standing(v1::Standing::Disabled);
    assert_eq!(alarms(&facts).len(), 1, "maintenance does not excuse harm");
    facts.seen.as_mut().unwrap().problems.clear();
    assert!(alarms(&facts).is_empty());
}
