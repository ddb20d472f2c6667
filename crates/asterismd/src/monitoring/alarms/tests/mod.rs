//! Facts over time, and the events that they leave in a real state.

mod renaming;

use asterism_api::v1::{
    self,
    controller::Status,
    problem::{Kind, Severity},
};
use asterism_model::{
    Command, Operation,
    alarms::{SILENCED, SilenceChange},
    history::Observation,
};
use asterism_testkit::model::{World, script};

use super::{present::MAX_OF_KIND, *};
use crate::monitoring::health::fixture::{NOW_MS, healthy, verification};

struct Leader {
    state: NetworkState,
    facts: Facts,
    tracker: Tracker,
    now: Tick,
}

impl Leader {
    fn new() -> Self {
        let script = "@1000 init lab\nclaim c1\nlevel 8\npool p1\nhost p1/a 10.0.0.1\nhost p1/b 10.0.0.2\n\
            network blue p1";
        Self { state: World::of(script).state, facts: healthy(), tracker: Tracker::default(), now: Tick(0) }
    }

    fn apply(&mut self, line: &str) {
        self.state.apply(&script::parse(line, &self.state));
    }

    /// Looks every two seconds, and returns the new events.
    fn run(&mut self, seconds: u64, problems: &[v1::Problem]) -> Vec<Observation> {
        self.facts.seen = Ok(verification(problems.into()));
        let mut events = Vec::new();
        for _ in 0..seconds / 2 {
            let look = Look {
                state: &self.state,
                facts: &self.facts,
                lanes: &[],
                now: self.now,
                wall: Timestamp(NOW_MS + self.now.0),
            };
            if let Some(report) = next_report(&mut self.tracker, &look) {
                events.extend(report.events.clone());
                let (at, operation) = (look.wall, Operation::RecordAlarms(report.into()));
                self.state.apply(&Command { caller: None, request: None, at, operation });
            }
            self.now.0 += 2000;
        }
        events
    }

    fn silence(&mut self, seconds: Option<u64>) {
        let until = seconds.map(|seconds| Timestamp(NOW_MS + self.now.0 + seconds * 1000));
        let change = SilenceChange { alarm: "gateway:network/1".into(), until, reason: "known".into() };
        self.state = self.state.after(&Operation::SilenceAlarm(change)).unwrap();
    }

    /// The first words of the events that webhooks get.
    fn posted(&mut self, seconds: u64, problems: &[v1::Problem]) -> String {
        let events = self.run(seconds, problems).into_iter().filter(|it| !it.fields.contains_key(SILENCED));
        Vec::from_iter(events.map(|it| it.text.split(':').next().unwrap().to_owned())).join("; ")
    }

    fn texts(&mut self, seconds: u64, problems: &[v1::Problem]) -> String {
        Vec::from_iter(self.run(seconds, problems).into_iter().map(|it| it.text)).join("\n")
    }
}

/// A gateway that is down for the VMs with these numbers.
fn gateway(numbers: impl IntoIterator<Item = u32>) -> [v1::Problem; 1] {
    let vm =
        |key| v1::AffectedVm { name: format!("v{key}"), network: "blue".into(), key, ..Default::default() };
    let vms = numbers.into_iter().map(vm).collect();
    [v1::Problem { id: "gateway:network/1".into(), vms, ..broken(Kind::Gateway) }]
}

fn broken(kind: Kind) -> v1::Problem {
    v1::Problem {
        kind: kind.into(),
        severity: Severity::Broken.into(),
        network: (kind != Kind::Unreachable).then(|| "blue".into()),
        host: Some("p1/a".into()),
        text: "fault".into(),
        remedy: "mend it".into(),
        ..Default::default()
    }
}

fn status(cluster: &mut v1::ClusterStatus, node: usize) -> &mut v1::ControllerStatus {
    let Some(Status::Reachable(status)) = &mut cluster.controllers[node - 1].status else { unreachable!() };
    status
}

fn vitals(cluster: &mut v1::ClusterStatus, node: usize) -> &mut v1::Vitals {
    status(cluster, node).vitals.as_mut().unwrap()
}

/// The fault lasts for 20 s, under two leaders.
fn check_start_and_end(mut leader: Leader, problems: &[v1::Problem], kind: &str) {
    let mut events = leader.run(10, problems);
    leader.tracker = Tracker::default();
    events.extend(leader.run(10, problems));
    leader.facts = healthy();
    events.extend(leader.run(10, &[]));
    events.retain(|event| event.fields["alarm"] == kind);
    let [began, ended] = &events[..] else { panic!("{kind}: {events:?}") };
    assert_eq!([&began.kind, &ended.kind, &ended.fields["seconds"]], ["alarm_began", "alarm_ended", "20"]);
    assert!(began.fields["id"] == ended.fields["id"] && leader.state.alarms().open.is_empty());
}

#[test]
fn each_kind_of_problem_has_one_start_and_one_end() {
    for kind in (1..100).filter_map(|number| Kind::try_from(number).ok()) {
        let problem = v1::Problem { ports: vec!["web".into()], ..broken(kind) };
        check_start_and_end(Leader::new(), &[problem], &kind.as_str_name()["KIND_".len()..].to_lowercase());
    }
}

/// Tests with processes cause the other faults of controllers.
#[test]
fn faults_of_controllers_have_one_start_and_one_end() {
    type Fault = fn(&mut v1::ClusterStatus);
    let faults: [(&str, Fault); 9] = [
        ("disk_hangs", |it| vitals(it, 2).hung_disk = "/var/lib/asterism".into()),
        ("leader_overloaded", |it| vitals(it, 1).backlog_seconds = 30),
        ("frequent_elections", |it| it.recent_leaders = 10),
        ("wrong_clock", |it| it.controllers[1].clock_ahead_ms = Some(900)),
        ("controller_refused", |it| it.controllers[1].refused = "it lost data".into()),
        ("controller_behind", |it| status(it, 2).lag = Some(5000)),
        ("controller_copied", |it| status(it, 1).duplicates = vec![2]),
        ("states_differ", |it| status(it, 2).digest = "bb".into()),
        ("lost_changes", |it| status(it, 1).lost_changes = Some(Default::default())),
    ];
    for (kind, fault) in faults {
        let mut leader = Leader::new();
        fault(&mut leader.facts.cluster);
        check_start_and_end(leader, &[], kind);
    }
}

#[test]
fn an_alarm_outlasts_its_text_its_severity_and_the_name_of_its_network() {
    let (mut leader, [mut problem]) = (Leader::new(), gateway([1, 2]));
    assert_eq!(leader.texts(4, &[problem.clone()]) + &leader.texts(10, &[]), "");
    assert_eq!(
        leader.texts(10, &[problem.clone()]),
        "critical: affected VMs: v1 (blue), v2 (blue); network blue: fault; do: mend it"
    );
    leader.apply("rename blue azure");
    (problem.network, problem.text) = (Some("azure".into()), "other".into());
    assert_eq!(leader.texts(100, &[problem.clone()]), "");
    problem.set_severity(Severity::Degraded);
    problem.vms.clear();
    assert_eq!(leader.texts(10, &[problem]), "now warning: network azure: other; do: mend it");
    assert_eq!(leader.texts(20, &[]), "resolved after 2m: network azure: other");
}

#[test]
fn an_alarm_is_told_again_for_each_new_victim_under_any_leader() {
    let mut leader = Leader::new();
    assert_eq!(leader.posted(10, &gateway([1, 2])), "critical");
    leader.tracker = Tracker::default();
    assert_eq!(leader.posted(30, &gateway([1, 2])), "");
    assert_eq!(
        leader.texts(10, &gateway([1, 3])),
        "critical, for more VMs: affected VMs: v3 (blue), v1 (blue); network blue: fault; do: mend it"
    );
    for (vms, is_told) in [(1..2, false), (1..3, true), (1..5000, true), (9..5000, false), (9..5001, true)] {
        assert_eq!(leader.run(10, &gateway(vms.clone())).len(), usize::from(is_told), "{vms:?}");
    }
}

#[test]
fn brief_outages_add_up_to_one_alarm() {
    let mut leader = Leader::new();
    let mut flap = |pause| leader.posted(2, &gateway([1])) + &leader.posted(pause, &[]);
    assert_eq!(String::from_iter([20; 10].map(&mut flap)), "");
    assert_eq!(String::from_iter([8; 20].map(&mut flap)), "critical");
    assert!(leader.posted(30, &[]).starts_with("resolved"));
}

#[test]
fn a_silence_holds_while_its_alarm_flaps_and_ends_with_its_time() {
    let mut leader = Leader::new();
    leader.run(10, &gateway([1, 2]));
    leader.silence(Some(200));
    assert_eq!(leader.posted(20, &[]), "resolved after 10s");
    assert_eq!(
        leader.posted(20, &gateway([2])) + &leader.posted(20, &[]) + &leader.posted(20, &gateway([1])),
        ""
    );
    assert_eq!(leader.state.alarms().events.len(), 5);
    assert_eq!(leader.posted(200, &gateway([1])), "critical");
    leader.silence(Some(10));
    assert_eq!(leader.posted(20, &gateway([1])), "still critical");
    assert!(leader.state.alarms().silences.is_empty());
}

#[test]
fn a_silence_ends_when_its_alarm_gets_worse_or_an_operator_ends_it() {
    let (mut leader, mut warning) = (Leader::new(), gateway([]));
    warning[0].set_severity(Severity::Degraded);
    leader.run(10, &warning);
    for (worse, told) in [(gateway([]), "now critical"), (gateway([1]), "critical, for more VMs")] {
        leader.silence(Some(3600));
        assert_eq!(leader.posted(10, &worse), told);
        assert!(leader.state.alarms().silences.is_empty());
    }
    [Some(3600), None].into_iter().for_each(|seconds| leader.silence(seconds));
    assert_eq!(leader.posted(10, &gateway([1])), "still critical");
}

#[test]
fn effects_are_listed_under_their_cause_which_is_told_first() {
    let effect = v1::Problem { cause: "unreachable:host/p1/a".into(), ..broken(Kind::FirewallOutdated) };
    let warning = v1::Problem { severity: Severity::Degraded.into(), ..broken(Kind::Drift) };
    assert_eq!(
        Leader::new().texts(10, &[vec![effect; 100], vec![warning, broken(Kind::Unreachable)]].concat()),
        "critical: host p1/a: fault; also: network blue: fault (and 99 more); do: mend it\n\
         warning: host p1/a: fault; do: mend it"
    );
}

#[test]
fn maintenance_ends_the_alarm_of_a_dead_host_and_keeps_its_start_under_a_new_leader() {
    let mut leader = Leader::new();
    leader.run(10, &[broken(Kind::Unreachable)]);
    leader.apply("disable p1/a");
    let note =
        [v1::Problem { severity: Severity::Note.into(), text: "off".into(), ..broken(Kind::Unreachable) }];
    assert_eq!(leader.texts(10, &note), "resolved after 10s: host p1/a: off; this lasts, but harms no VM");
    leader.tracker = Tracker::default();
    leader.run(100, &note);
    assert_eq!(leader.state.alarms().absences.maintenance["host/#1"], Timestamp(NOW_MS + 10_000));
    leader.apply("enable p1/a");
    leader.run(2, &[]);
    assert!(leader.state.alarms().absences.maintenance.is_empty());
}

#[test]
fn an_alarm_does_not_end_while_nobody_could_see_it() {
    let mut leader = Leader::new();
    vitals(&mut leader.facts.cluster, 3).disk.as_mut().unwrap().free_bytes = 0;
    assert_eq!(leader.run(10, &[broken(Kind::Drift), broken(Kind::CutOff)]).len(), 3);
    (leader.tracker, leader.facts) = (Tracker::default(), healthy());
    assert_eq!(leader.texts(16, &[]), "");
    leader.facts.cluster.controllers[2].status = Some(Status::Unreachable("refused".into()));
    assert!(leader.run(100, &[broken(Kind::Unreachable)]).iter().all(|it| it.kind == "alarm_began"));
    leader.facts = healthy();
    assert_eq!(leader.run(10, &[]).len(), 5);
}

#[test]
fn a_flapping_alarm_becomes_one() {
    let mut leader = Leader::new();
    let flaps = (0..100).map(|_| leader.run(10, &[broken(Kind::LinkDown)]).len() + leader.run(10, &[]).len());
    assert!((3..25).contains(&flaps.sum::<usize>()));
    leader.run(140, &[]);
    assert!(leader.state.alarms().open.is_empty());
}

#[test]
fn many_alarms_of_one_kind_leave_room_for_another() {
    let many = (0..500).map(|host| v1::Problem { host: Some(format!("p1/h{host}")), ..broken(Kind::Dead) });
    let events = Leader::new().run(20, &Vec::from_iter(many.chain([broken(Kind::Gateway)])));
    assert_eq!(events.len(), MAX_OF_KIND + 2);
    assert!(events[MAX_OF_KIND].text.contains("(and 449 more)"));
}

#[test]
fn a_quorum_counts_as_lost_only_if_no_majority_worked() {
    // In seconds before now.
    let cut = |since: u64, until: u64| v1::Isolation {
        since_ms: NOW_MS - since * 1000,
        until_ms: Some(NOW_MS - until * 1000),
        ..Default::default()
    };
    let started = |since, until| v1::Isolation { is_since_start: true, ..cut(since, until) };
    let (calm, led) = (started(9000, 8999), v1::Isolation { led_epoch: Some(1), ..cut(30, 2) });
    for (case, voters, claimed, seconds) in [
        ("one was cut off", [cut(30, 2), calm, calm], 2, None),
        ("the leader was replaced", [led, calm, calm], 29, None),
        ("a rolling restart", [started(30, 29), started(20, 19), started(3, 2)], 2, None),
        ("two restarted quickly", [calm, started(3, 2), started(3, 2)], 2, None),
        ("two were down", [cut(30, 2), started(3, 2), started(1, 0)], 2, Some("28")),
        ("one after the other was cut off", [cut(600, 2), cut(20, 2), cut(20, 1)], 2, Some("18")),
        ("only the leader noticed", [led, calm, calm], 2, Some("28")),
        ("all were down", [started(12, 2), started(3, 2), started(1, 0)], 2, Some("10")),
    ] {
        let mut leader = Leader::new();
        leader.apply(&format!("@{} claim c2", NOW_MS - claimed * 1000));
        for (isolation, node) in voters.into_iter().zip(1..) {
            vitals(&mut leader.facts.cluster, node).isolation = Some(isolation);
        }
        let ends = leader.run(20, &[]).into_iter().filter_map(|mut event| event.fields.remove("seconds"));
        assert_eq!(Vec::from_iter(ends), Vec::from_iter(seconds), "{case}");
    }
}

#[test]
fn a_silence_ends_with_a_lasting_repair_under_any_leader() {
    let mut leader = Leader::new();
    leader.run(10, &gateway([1]));
    leader.silence(Some(2 * 86_400));
    assert_eq!(leader.posted(590, &[]), "resolved after 10s");
    assert_eq!(leader.posted(700, &gateway([1])) + &leader.posted(400, &[]), "");
    leader.tracker = Tracker::default();
    assert_eq!(leader.posted(220, &[]), "");
    assert!(leader.state.alarms().silences.is_empty());
    assert_eq!(leader.posted(10, &gateway([1])), "critical");
}

#[test]
fn a_duplicate_address_does_not_end_while_either_of_its_hosts_is_silent() {
    let on = |kind, host: &str| v1::Problem { host: Some(host.into()), ..broken(kind) };
    for silent in ["p1/a", "p1/b"] {
        let mut leader = Leader::new();
        leader.run(10, &[on(Kind::DuplicateMac, "p1/a"), on(Kind::DuplicateMac, "p1/b")]);
        leader.tracker = Tracker::default();
        assert_eq!(leader.posted(100, &[on(Kind::Unreachable, silent)]), "critical");
        assert_eq!(leader.run(10, &[]).len(), 2);
    }
}

fn lost_site() -> [v1::Problem; 1] {
    let (pools, text) = (vec!["p1".into()], "pool p1 is unreachable: none of its 2 hosts reports".into());
    let [with_vms] = gateway(1..6);
    [v1::Problem {
        network: None,
        host: None,
        pools,
        text,
        vms: with_vms.vms,
        ..broken(Kind::PoolUnreachable)
    }]
}

fn lose_controller(leader: &mut Leader) {
    leader.facts.cluster.controllers[2].status = Some(Status::Unreachable("no answer within 2s".into()));
}

#[test]
fn a_controller_that_is_lost_with_a_site_is_listed_under_it_by_each_leader() {
    let untried = [v1::Problem { severity: Severity::ComingUp.into(), ..broken(Kind::Unreachable) }];
    let mut leader = Leader::new();
    lose_controller(&mut leader);
    let mut texts = leader.texts(10, &untried) + &leader.texts(10, &lost_site());
    leader.tracker = Tracker::default();
    texts += &(leader.texts(10, &untried) + &leader.texts(100, &lost_site()));
    assert_eq!(
        texts,
        "critical: affected VMs: v1 (blue), v2 (blue), v3 (blue) and 2 more; pool p1 is unreachable: none of its \
         2 hosts reports; also: cluster: 2 of 3 voters answer: one more failure loses the quorum; controller 3: \
         does not answer at 10.0.0.3:7400; do: mend it"
    );
    assert_eq!(sites::lost_with(&leader.state), [(3, "pool_unreachable:pool/p1".into())].into());
    // The site returns without its controller.
    assert_eq!(leader.posted(10, &[]), "warning; resolved after 2m");
}

#[test]
fn a_controller_that_fails_before_or_after_a_site_has_its_own_alarm() {
    let mut leader = Leader::new();
    lose_controller(&mut leader);
    assert_eq!(leader.posted(10, &[]), "warning");
    assert!(!leader.texts(10, &lost_site()).contains("controller"));

    let mut leader = Leader::new();
    lose_controller(&mut leader);
    assert_eq!(leader.posted(10, &lost_site()), "critical");
    leader.facts = healthy();
    assert_eq!(leader.posted(10, &lost_site()), "");
    lose_controller(&mut leader);
    assert_eq!(leader.posted(10, &lost_site()), "warning");
}
