//! A silent controller, the quorum's risk and a lost site are one alarm, and each check keeps its result.

use super::*;

const SITE: &str = "pool_unreachable:pool/p1";

fn ids(facts: &Facts) -> Vec<String> {
    examine(facts).into_iter().map(|it| it.id).collect()
}

fn lost_site() -> Facts {
    let mut facts = healthy();
    lose(&mut facts, 3);
    facts.cluster.lost_with.insert(3, SITE.into());
    let vm = |name: &str| v1::AffectedVm { name: name.into(), network: "blue".into(), ..Default::default() };
    facts.seen = Ok(verification(vec![v1::Problem {
        kind: problem::Kind::PoolUnreachable.into(),
        severity: problem::Severity::Broken.into(),
        pools: vec!["p1".into()],
        text: "pool p1 is unreachable: none of its 2 hosts reports (No route to host (os error 113))".into(),
        remedy: "check its link".into(),
        vms: ["a|b\nOK", "db", "mail", "web"].map(vm).into(),
        ..Default::default()
    }]));
    facts
}

#[test]
fn a_lost_site_stands_for_its_controller() {
    check(
        &lost_site(),
        expect![[r#"
        critical  affected VMs: a|b OK (blue), db (blue), mail (blue) and 1 more; pool p1 is unreachable: none of its 2 hosts reports (No route to host)
            VMs: a|b OK (blue), db (blue), mail (blue), web (blue)
            also: cluster: 2 of 3 voters answer: one more failure loses the quorum
            also: controller 3: does not answer at 10.0.0.3:7400: connection refused
            do: check its link
        1 critical
    "#]],
    );
    let mut facts = lost_site();
    facts.cluster.lost_with.clear();
    assert_eq!(ids(&facts), [SITE, "controller_down:controller/3"]);
}

#[test]
fn the_check_of_the_quorum_only_warns_of_a_lost_site() {
    let view = DiagnosisView::of(&[Check::QuorumCritical], examine(&lost_site()));
    assert_eq!(view.worst(), Some(Severity::Warning));
    expect![[r#"
        CHECK            RESULT   FOUND
        quorum-critical  warning  2

        SEVERITY  ABOUT         WHAT
        warning   controller 3  does not answer at 10.0.0.3:7400: connection refused; do: OPERATIONS: A controller is down
        warning   cluster       2 of 3 voters answer: one more failure loses the quorum; do: restart the controllers that don't answer
    "#]].assert_eq(&view.text());
    let view = DiagnosisView::of(&[Check::QuorumCritical, Check::Hosts, Check::Disk], examine(&lost_site()));
    assert_eq!(Vec::from_iter(view.checks.iter().map(|it| &*it.result)), ["warning", "critical", "ok"]);
    assert_eq!(view.summary(), "1 critical");
}

#[test]
fn the_risk_from_two_faults_is_an_alarm_of_its_own() {
    let mut facts = lost_site();
    for node in [4, 5] {
        facts.cluster.controllers.push(v1::Controller { node, ..facts.cluster.controllers[1].clone() });
    }
    lose(&mut facts, 4);
    assert_eq!(ids(&facts), [SITE, "quorum_at_risk:cluster", "controller_down:controller/4"]);
    facts.cluster.lost_with.insert(4, SITE.into());
    assert_eq!(ids(&facts), [SITE]);
}

#[test]
fn nagios_gets_the_worst_finding_in_its_first_line_and_no_bar() {
    let text = |checks, facts| DiagnosisView::of(checks, examine(&facts)).text_for_nagios();
    assert_eq!(text(Check::ALL, healthy()), "ASTERISM OK - nothing is wrong\n");
    let mut facts = lost_site();
    facts.cluster.controllers[1].clock_ahead_ms = Some(-2500);
    expect![[r#"
        ASTERISM CRITICAL - affected VMs: a¦b OK (blue), db (blue), mail (blue) and 1 more; pool p1 is unreachable: none of its 2 hosts reports (No route to host); also: cluster: 2 of 3 voters answer: one more failure loses the quorum; controller 3: does not answer at 10.0.0.3:7400; do: check its link (in all: 1 critical, 1 warning)
        warning: controller 2: its clock is 2500 ms behind the clock of the contacted controller; do: run chrony or another NTP client on every controller
    "#]].assert_eq(&text(Check::ALL, facts));
}

#[test]
fn the_page_needs_no_phrase_to_know_of_unknown_vms_and_blocked_ports() {
    let mut facts = lost_site();
    let mut problems = facts.seen.unwrap().problems;
    let on_host = |kind: problem::Kind| v1::Problem {
        kind: kind.into(),
        severity: problem::Severity::Broken.into(),
        host: Some("p1/a".into()),
        ..Default::default()
    };
    let port = v1::Problem { ports: vec!["tap1".into()], ..on_host(problem::Kind::FramesLost) };
    problems.extend([
        v1::Problem { cause: SITE.into(), has_unknown_vms: true, ..on_host(problem::Kind::Unreachable) },
        v1::Problem { is_local: true, text: "by the firewall".into(), ..port.clone() },
        v1::Problem { text: "by its MTU".into(), ..port },
    ]);
    facts.seen = Ok(verification(problems));
    let symptoms = received(&[Check::Hosts], &facts).symptoms;
    let flags = symptoms.iter().map(|it| (it.has_unknown_vms, it.is_blocked_by_firewall));
    assert_eq!(Vec::from_iter(flags), [(false, false), (false, true), (true, false)]);
}
