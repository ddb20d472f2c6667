//! Tests of the health checks on healthy and faulty clusters.

mod controllers;
mod disks;
mod leaders;
mod maintenance;
mod pools;
mod shared;

use asterism_api::v1::{self, controller, problem};
use expect_test::{Expect, expect};

use super::{fixture::*, *};
use asterism_client::{
    health::{Report, fixture::networks},
    output::{self, Format},
    view::{View, diagnosis::DiagnosisView, overview::OverviewView},
};

/// The status of a controller that answers.
fn status(facts: &mut Facts, node: usize) -> &mut v1::ControllerStatus {
    match &mut facts.cluster.controllers[node - 1].status {
        Some(controller::Status::Reachable(status)) => status,
        other => panic!("{other:?}"),
    }
}

fn lose(facts: &mut Facts, node: usize) {
    let why = "connection refused".to_owned();
    facts.cluster.controllers[node - 1].status = Some(controller::Status::Unreachable(why));
}

/// The diagnosis as a client gets it.
fn received(checks: &[Check], facts: &Facts) -> DiagnosisView {
    serde_json::from_str(&serde_json::to_string(&DiagnosisView::of(checks, examine(facts))).unwrap()).unwrap()
}

fn check(facts: &Facts, expected: Expect) {
    expected.assert_eq(&received(Check::ALL, facts).text_with_remedies());
}

fn faulty() -> Facts {
    let mut facts = healthy();
    lose(&mut facts, 3);
    facts.cluster.controllers[1].clock_ahead_ms = Some(-2500);
    let its = status(&mut facts, 2).vitals.as_mut().unwrap();
    its.disk = Some(v1::Disk { size_bytes: 20 << 30, free_bytes: 100 << 20, free_min_bytes: 512 << 20 });
    its.certificates[0].ends_ms = NOW_MS + 9 * DAY_MS;
    let problem = |kind: problem::Kind, severity: problem::Severity, host: &str, text: &str| v1::Problem {
        network: Some("blue".into()),
        host: Some(host.into()),
        kind: kind.into(),
        severity: severity.into(),
        text: text.into(),
        ..Default::default()
    };
    facts.seen = Ok(verification(vec![
        problem(problem::Kind::CutOff, problem::Severity::Broken, "p1/b", "p1/b has no way up in blue"),
        problem(problem::Kind::NoStandby, problem::Severity::Degraded, "p1/a", "p1 has no standby"),
    ]));
    facts
}

#[test]
fn problems_with_credential_files_are_found() {
    let mut facts = healthy();
    let files = v1::CredentialFiles { exposed: vec!["a".into()], not_loaded: Some("b".into()) };
    status(&mut facts, 1).vitals.as_mut().unwrap().credential_files = Some(files);
    let found = examine(&facts);
    let found =
        Vec::from_iter(found.iter().map(|symptom| (symptom.what.as_str(), symptom.remedy.is_empty())));
    assert_eq!(found, [("a", true), ("b", false)]);
}

#[test]
fn a_healthy_cluster_has_no_symptoms() {
    check(
        &healthy(),
        expect![[r#"
        nothing is wrong
    "#]],
    );
}

#[test]
fn symptoms_have_remedies_and_the_worst_comes_first() {
    check(
        &faulty(),
        expect![[r#"
            critical  controller 2: 100 MiB free under its data_dir, of 20 GiB; the alarm is at 512 MiB
                do: free disk space there; a full disk stops the controller
            critical  network blue: p1/b has no way up in blue
                do: check the transport network and its firewall; `asterctl topology blue`
            warning  controller 3: does not answer at 10.0.0.3:7400: connection refused
                also: cluster: 2 of 3 voters answer: one more failure loses the quorum
                do: OPERATIONS: A controller is down
            warning  controller 2: the certificate `tls.cert` expires in 9 days
                do: run `asterctl pki extend`, or `asterctl pki renew` and copy the files; OPERATIONS: Certificates and roles
            warning  controller 2: its clock is 2500 ms behind the clock of the contacted controller
                do: run chrony or another NTP client on every controller
            warning  network blue: p1 has no standby
                do: add a host to the pool, or undrain one
            2 critical, 4 warnings
        "#]],
    );
}

#[test]
fn backups_that_fail_are_an_alarm_with_the_time_of_the_last_one() {
    let mut facts = healthy();
    for (node, last_ms) in [(1, 0), (3, NOW_MS - 2 * DAY_MS)] {
        let backups = v1::Backups { last_ms, overdue: "writing /mnt/x: Read-only file system".into() };
        status(&mut facts, node).vitals.as_mut().unwrap().backups = Some(backups);
    }
    check(
        &facts,
        expect![[r#"
            warning  controller 1: it has no backup of the state: writing /mnt/x: Read-only file system
                do: fix `snapshots.dir` in its configuration; until then, run `asterctl backup save`
            warning  controller 3: its last backup of the state is from 2026-02-23T06:13:20.000Z: writing /mnt/x: Read-only file system
                do: fix `snapshots.dir` in its configuration; until then, run `asterctl backup save`
            2 warnings
        "#]],
    );
}

#[test]
fn expiring_client_certificates_are_named() {
    let mut facts = healthy();
    facts.own = Some(v1::CallerCertificate { name: "admin".into(), ends_ms: NOW_MS + 2 * DAY_MS });
    for (node, name, days) in [(1, "alice", 5), (2, "alice", 9), (2, "admin", 2), (3, "bob", 40)] {
        let caller = v1::CallerCertificate { name: name.into(), ends_ms: NOW_MS + days * DAY_MS };
        status(&mut facts, node).vitals.as_mut().unwrap().callers.push(caller);
    }
    check(
        &facts,
        expect![[r#"
            warning  certificate admin: your certificate, `admin`, expires in 2 days
                do: `asterctl pki renew admin` on the machine with the CA's key; with `--token` if that is another one
            warning  certificate alice: the certificate of `alice` expires in 9 days
                do: `asterctl pki renew alice --token`; a program needs the new files instead
            2 warnings
        "#]],
    );
}

#[test]
fn every_controller_names_the_same_wrong_clock() {
    const FAR: i64 = 20 * DAY_MS as i64;
    for (asked, ahead) in [(1, [0, FAR, 0]), (2, [-FAR, 0, -FAR])] {
        let mut facts = healthy();
        facts.cluster.node = asked;
        for (controller, ahead) in facts.cluster.controllers.iter_mut().zip(ahead) {
            controller.clock_ahead_ms = Some(ahead);
        }
        check(
            &facts,
            expect![[r#"
                warning  controller 2: its clock is 20 days ahead of the majority's: it leads only if no other controller can
                    do: run chrony or another NTP client on every controller
                1 warning
            "#]],
        );
    }
    let mut facts = healthy();
    facts.cluster.clock_ms = NOW_MS + 3 * DAY_MS;
    check(
        &facts,
        expect![[r#"
            warning  cluster: timestamps of events are 3 days ahead: a leader's clock was wrong
                do: it is corrected within a minute once most clocks are right and the upgrade is finalized: `asterctl upgrade status`
            1 warning
        "#]],
    );
}

#[test]
fn lost_changes_are_reported_with_time_and_remedies() {
    let mut facts = healthy();
    status(&mut facts, 1).lost_changes = Some(v1::LostChanges {
        backup_at_ms: None,
        hosts: ["p1/a", "p1/b"].map(str::to_owned).into(),
        newest_at_ms: NOW_MS,
        newest_revision: 812,
        kept_at_ms: NOW_MS - DAY_MS,
        kept_revision: 790,
        controllers: Vec::new(),
    });
    check(
        &facts,
        expect![[r#"
            critical  cluster: acknowledged changes are lost: 2 hosts were written from changes up to 2026-02-25T06:13:20.000Z (revision 812), but the cluster's state ends at 2026-02-24T06:13:20.000Z (revision 790); hosts are left as they are, and nothing can be changed
                do: to keep them, recover from a controller whose disk still has them, or restore a newer backup; to continue without them, run `asterctl cluster accept-data-loss`; OPERATIONS: Acknowledged changes were lost
            1 critical
        "#]],
    );
}

#[test]
fn checks_that_need_a_leader_are_unknown_without_a_quorum() {
    let mut facts = healthy();
    lose(&mut facts, 2);
    lose(&mut facts, 3);
    facts.seen = Err("no majority of the voters answers".into());
    check(
        &facts,
        expect![[r#"
            critical  cluster: no quorum: 1 of 3 voters answers, and 2 are needed; nothing can be changed, networks keep working
                do: start the controllers that don't answer, or repair the network to them; behind a cut they may be working, and a recovery here would make two clusters that rewrite the same hosts and never merge; only if they are lost for good, stop all controllers and run `asterismd recover` on controller 1, which has the most changes among those that answer; OPERATIONS: A majority is lost for good
            unknown  digest: no second controller answers, so there is nothing to compare
            unknown  cluster: it is unknown whether changes were lost: no controller leads a majority
            unknown  clock: no second controller answers, so there is nothing to compare
            unknown  hosts: unknown without a leader: no majority of the voters answers
                do: restore the quorum first
            unknown  pools: unknown without a leader: no majority of the voters answers
                do: restore the quorum first
            unknown  networks: unknown without a leader: no majority of the voters answers
                do: restore the quorum first
            warning  controller 2: does not answer at 10.0.0.2:7400: connection refused
                do: OPERATIONS: A controller is down
            warning  controller 3: does not answer at 10.0.0.3:7400: connection refused
                do: OPERATIONS: A controller is down
            1 critical, 6 unknown, 2 warnings
        "#]],
    );
}

#[test]
fn different_digests_are_critical_even_if_controllers_lag() {
    let mut facts = healthy();
    status(&mut facts, 3).digest = "bb".into();
    check(
        &facts,
        expect![[r#"
            critical  cluster: the states of controllers differ after entry 120: 1, 2 against 3
                do: stop the controller in the minority, keep its data directory for analysis, and replace it with a new one; OPERATIONS: A controller's state differs
            1 critical
        "#]],
    );
    let mut facts = healthy();
    for (node, digest) in [(1, "aa"), (2, "bb"), (3, "aa")] {
        let status = status(&mut facts, node);
        status.applied_index += node as u64;
        status.digests = vec![v1::StateDigest { index: 64, digest: digest.into() }];
    }
    check(
        &facts,
        expect![[r#"
            critical  cluster: the states of controllers differ after entry 64: 1, 3 against 2
                do: stop the controller in the minority, keep its data directory for analysis, and replace it with a new one; OPERATIONS: A controller's state differs
            1 critical
        "#]],
    );
}

#[test]
fn severities_change_at_their_thresholds() {
    let of = |change: &dyn Fn(&mut Facts)| {
        let mut facts = healthy();
        change(&mut facts);
        let found = examine(&facts);
        found
            .first()
            .map_or("ok".to_owned(), |it| format!("{} {}", it.check.into_str(), it.severity.into_str()))
    };
    let ends = |days: i64| {
        of(&|facts| {
            let ends_ms = NOW_MS.saturating_add_signed(days * DAY_MS as i64);
            for node in [1, 2] {
                status(facts, node).vitals.as_mut().unwrap().certificates[0].ends_ms = ends_ms;
            }
        })
    };
    assert_eq!([ends(14), ends(13), ends(3)], ["ok", "certs warning", "certs warning"]);
    assert_eq!([ends(2), ends(-1)], ["certs critical", "certs critical"]);
    let ahead = |ms: i64, trip: u32| {
        of(&|facts| {
            facts.cluster.controllers[2].clock_ahead_ms = Some(ms);
            facts.cluster.controllers[2].round_trip_ms = Some(trip);
        })
    };
    assert_eq!([ahead(499, 0), ahead(-500, 0), ahead(900, 1000)], ["ok", "clock warning", "ok"]);
    assert_eq!(ahead(-70_000, 10), "clock warning", "the other two are a majority");
    let free = |mib: u64| {
        of(&|facts| {
            let disk = v1::Disk { size_bytes: 1 << 40, free_bytes: mib << 20, free_min_bytes: 512 << 20 };
            [1, 2]
                .into_iter()
                .for_each(|node| status(facts, node).vitals.as_mut().unwrap().disk = Some(disk));
        })
    };
    assert_eq!([free(1024), free(1023), free(511)], ["ok", "disk warning", "disk critical"]);
    assert_eq!(of(&|facts| status(facts, 2).lag = Some(1001)), "quorum-critical warning");
    assert_eq!(of(&|facts| facts.cluster.leader = None), "quorum-critical critical");
    assert_eq!(of(&|facts| facts.cluster.controllers.truncate(2)), "quorum-critical note");
}

#[test]
fn checks_are_a_table_and_a_document() {
    let view = DiagnosisView::of(&[Check::Disk, Check::Clock, Check::Pools], examine(&faulty()));
    expect![[r#"
        CHECK  RESULT    FOUND
        disk   critical  1
        clock  warning   1
        pools  ok        -

        SEVERITY  ABOUT         WHAT
        critical  controller 2  100 MiB free under its data_dir, of 20 GiB; the alarm is at 512 MiB; do: free disk space there; a full disk stops the controller
        warning   controller 2  its clock is 2500 ms behind the clock of the contacted controller; do: run chrony or another NTP client on every controller
    "#]]
    .assert_eq(&view.text());
    expect![[r#"
        {
          "api": "asterism/v1",
          "kind": "Diagnosis",
          "result": "critical",
          "checks": [
            {
              "check": "disk",
              "result": "critical",
              "found": 1
            },
            {
              "check": "clock",
              "result": "warning",
              "found": 1
            },
            {
              "check": "pools",
              "result": "ok",
              "found": 0
            }
          ],
          "symptoms": [
            {
              "severity": "critical",
              "check": "disk",
              "about": "replica 2",
              "what": "100 MiB free under its data_dir, of 20 GiB; the alarm is at 512 MiB",
              "alarm": "disk_full",
              "remedy": "free disk space there; a full disk stops the controller",
              "id": "disk_full:controller/2",
              "object": {
                "type": "controller",
                "name": 2
              }
            },
            {
              "severity": "warning",
              "check": "clock",
              "about": "replica 2",
              "what": "its clock is 2500 ms behind the clock of the contacted controller",
              "alarm": "wrong_clock",
              "remedy": "run chrony or another NTP client on every controller",
              "id": "wrong_clock:controller/2",
              "object": {
                "type": "controller",
                "name": 2
              }
            }
          ]
        }
    "#]]
    .assert_eq(&output::item(Format::Json, None, &view).unwrap());
}

#[test]
fn a_cluster_fits_on_a_screen() {
    let show = |facts: Facts| {
        let diagnosis = received(Check::ALL, &facts);
        let Facts { cluster, pools, hosts, seen, .. } = facts;
        OverviewView::of(Report { diagnosis, cluster, pools, hosts, stale: seen.err() }, networks()).text()
    };
    expect![[r#"
        cluster:   prod
        leader:    controller 1
        quorum:    3 of 3 voters answer
        pools:     1
        hosts:     2: 2 answer, 2 match their target
        networks:  1

        CONTROLLER  ROLE      APPLIED  LAG  ADDRESS
        1           leader    120      0    10.0.0.1:7400
        2           follower  120      0    10.0.0.2:7400
        3           follower  120      0    10.0.0.3:7400

        NETWORK  TYPE   HOSTS  LINKS UP  ROOT  CENTERS  ISOLATED
        blue     vxlan  2/2    1/1       p1/a  p1/a     yes

        no alarms
    "#]]
    .assert_eq(&show(healthy()));
    expect![[r#"
        cluster:   prod
        leader:    controller 1
        quorum:    2 of 3 voters answer
        pools:     1
        hosts:     2: 2 answer, 2 match their target
        networks:  1

        CONTROLLER  ROLE         APPLIED  LAG  ADDRESS
        1           leader       120      0    10.0.0.1:7400
        2           follower     120      0    10.0.0.2:7400
        3           unreachable  -        -    10.0.0.3:7400

        NETWORK  TYPE   HOSTS  LINKS UP  ROOT  CENTERS  ISOLATED
        blue     vxlan  2/2    1/1       p1/a  p1/a     yes

        6 alarms:
        SEVERITY  ABOUT         WHAT
        critical  controller 2  100 MiB free under its data_dir, of 20 GiB; the alarm is at 512 MiB
        critical  network blue  p1/b has no way up in blue
        warning   controller 3  does not answer at 10.0.0.3:7400: connection refused; also: cluster: 2 of 3 voters answer: one more failure loses the quorum
        warning   controller 2  the certificate `tls.cert` expires in 9 days
        warning   controller 2  its clock is 2500 ms behind the clock of the contacted controller
        warning   network blue  p1 has no standby
    "#]]
    .assert_eq(&show(faulty()));
    let mut minority = healthy();
    lose(&mut minority, 2);
    lose(&mut minority, 3);
    minority.seen = Err("no majority of the voters answers".into());
    expect![[r#"
        cluster:   prod
        leader:    controller 1
        quorum:    1 of 3 voters answer
        pools:     1
        hosts:     2: 2 answer, 2 match their target
        networks:  1

        CONTROLLER  ROLE         APPLIED  LAG  ADDRESS
        1           leader       120      0    10.0.0.1:7400
        2           unreachable  -        -    10.0.0.2:7400
        3           unreachable  -        -    10.0.0.3:7400

        NETWORK  TYPE   HOSTS  LINKS UP  ROOT  CENTERS  ISOLATED
        blue     vxlan  2/2    1/1       p1/a  p1/a     yes

        Stale data, without the observations of a leader: no majority of the voters answers.

        9 alarms:
        SEVERITY  ABOUT         WHAT
        critical  cluster       no quorum: 1 of 3 voters answers, and 2 are needed; nothing can be changed, networks keep working
        unknown   digest        no second controller answers, so there is nothing to compare
        unknown   cluster       it is unknown whether changes were lost: no controller leads a majority
        unknown   clock         no second controller answers, so there is nothing to compare
        unknown   hosts         unknown without a leader: no majority of the voters answers
        unknown   pools         unknown without a leader: no majority of the voters answers
        unknown   networks      unknown without a leader: no majority of the voters answers
        warning   controller 2  does not answer at 10.0.0.2:7400: connection refused
        warning   controller 3  does not answer at 10.0.0.3:7400: connection refused
    "#]].assert_eq(&show(minority));
}
