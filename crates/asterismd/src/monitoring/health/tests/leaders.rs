//! Health around changes of the leader.

use super::*;

#[test]
fn what_a_new_leader_has_not_seen_is_unknown() {
    let mut facts = healthy();
    status(&mut facts, 1).loss_unknown = "the leader has not read all hosts yet".into();
    facts.seen = Ok(verification(vec![v1::Problem {
        host: Some("p1/a".into()),
        kind: problem::Kind::Unreachable.into(),
        severity: problem::Severity::ComingUp.into(),
        text: "p1/a: the leader is still connecting to it".into(),
        ..Default::default()
    }]));
    check(
        &facts,
        expect![[r#"
        unknown  cluster: it is unknown whether changes were lost: the leader has not read all hosts yet
        unknown  host p1/a: the leader is still connecting to it
            do: check again in a moment
        unknown  networks: unknown until the leader has tried to reach each host
            do: check again in a moment
        3 unknown
    "#]],
    );
}

#[test]
fn frequent_changes_name_their_cause_and_the_setting() {
    let mut facts = healthy();
    facts.cluster.recent_leaders = 9;
    status(&mut facts, 2).times_deposed = 3;
    assert_eq!(examine(&facts), []);
    facts.cluster.recent_leaders = 10;
    check(
        &facts,
        expect![[r#"
        warning  cluster: the leader changed 10 times in ten minutes: leaders restarted or handed over
            do: `asterctl events` lists the leaders, and their logs say why they ended; if they were too slow, raise `[raft] heartbeat_interval`, `election_timeout_min` and `election_timeout_max`
        1 warning
    "#]],
    );
    status(&mut facts, 3).times_deposed = 1;
    check(
        &facts,
        expect![[r#"
        warning  cluster: the leader changed 10 times in ten minutes: 4 times its heartbeats came too late
            do: give the controllers more CPU time, faster disks or a steadier network, or raise `[raft] heartbeat_interval`, `election_timeout_min` and `election_timeout_max` on all of them
        1 warning
    "#]],
    );
}

#[test]
fn nothing_suggests_a_recovery_while_all_voters_take_part() {
    let mut cluster = healthy().cluster;
    cluster.leader = None;
    let found = format!("{:?}", super::super::controllers::examine(&cluster));
    assert!(found.contains("no controller leads") && !found.contains("recover"), "{found}");
}
