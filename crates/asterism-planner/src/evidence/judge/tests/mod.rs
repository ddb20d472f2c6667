//! Tests each rule for judging hosts.

use expect_test::expect_file;

use super::*;
use crate::testing::{check_cases, evidence, time_of};

#[test]
fn each_case_gets_its_verdicts() {
    check_cases(expect_file!["verdicts.txt"], verdicts_at);
}

fn verdicts_at(given: &str, question: &str) -> String {
    let evidence = evidence(given);
    let verdicts = judge(&NetworkState::default(), &evidence, &HealthTimeouts::default(), time_of(question));
    let mut out = String::new();
    for host in evidence.hosts.keys() {
        let verdict = match verdicts.of(*host) {
            Verdict::Able { since } => format!("able since {since}"),
            verdict @ (Verdict::Doubtful(_) | Verdict::Unreachable | Verdict::Dead(_)) => verdict.to_string(),
        };
        out += &format!("{host} {verdict}\n");
    }
    match verdicts.judge_again {
        Some(at) => out + &format!("again at {at}\n"),
        None => out,
    }
}

/// The time at which h1 is judged dead, if its transport is cut at that many milliseconds.
fn cut_at(at: u64, before: impl Fn(&mut BTreeMap<HostId, HostEvidence>)) -> Option<Tick> {
    let mut evidence = evidence(&format!(
        "h1 up 0: h2 down {at}, h3 down {at}
        h2 up 0: h1 down {at}
        h3 up 0: h1 down {at}"
    ));
    before(&mut evidence.hosts);
    judge(&NetworkState::default(), &evidence, &HealthTimeouts::default(), Tick(at + 600)).judge_again
}

#[test]
fn a_flapping_host_is_declared_dead_later_each_time() {
    let flapping = |times: u64| {
        move |hosts: &mut BTreeMap<HostId, HostEvidence>| {
            let h1 = hosts.get_mut(&HostId(1)).unwrap();
            (1..=times).for_each(|time| h1.flaps.add(Tick(100 * time - 50), Tick(100 * time)));
        }
    };
    assert_eq!(cut_at(4000, flapping(0)), Some(Tick(5000)));
    assert_eq!(cut_at(4000, flapping(2)), Some(Tick(8000)));
    assert_eq!(cut_at(4000, flapping(30)), Some(Tick(36_000)));
    assert_eq!(cut_at(700_000, flapping(30)), Some(Tick(701_000)), "long ago");
}

#[test]
fn a_host_lost_after_new_carriers_may_be_waiting_for_its_ipsec_daemon() {
    let peer_has_new_carriers = |hosts: &mut BTreeMap<HostId, HostEvidence>| {
        hosts.get_mut(&HostId(3)).unwrap().agreeing_since = Some(Tick(3000));
    };
    assert_eq!(cut_at(4000, peer_has_new_carriers), Some(Tick(123_000)));
}

#[test]
fn a_host_without_evidence_is_doubtful() {
    assert_eq!(Verdicts::default().of(HostId(1)).to_string(), "doubtful: not tried yet");
}
