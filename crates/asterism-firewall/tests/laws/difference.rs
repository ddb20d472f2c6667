//! A preview covers each connection that passes under only one of two firewalls, and names no other.

use std::net::IpAddr;

use asterism_firewall::{Attempt, Difference, End, Machine, Passage, Policy, Reason, Traffic};
use asterism_model::firewall::{FirewallMode, Policy as Written};

use super::*;

/// One in each prefix of the random policies, and one in none.
const ADDRESSES: [&[&str]; 2] = [
    &["192.168.7.1", "192.168.7.2", "192.168.7.4", "192.168.7.9", "192.168.7.200", "10.0.0.1"],
    &["fd07::1", "fd07::9", "fe80::1"],
];
/// No policy names this machine.
const STRANGER: u8 = 30;

/// Two random firewalls, or the first with one part of the second.
fn changes() -> impl Strategy<Value = [Firewall; 2]> {
    (evaluator::firewalls(), evaluator::firewalls(), 0..8_u8).prop_map(|(old, other, part)| {
        let (mut new, other): (Written, &Written) = (Written::clone(old.policy()), other.policy());
        match part {
            0 => new.addresses.clone_from(&other.addresses),
            1 => new.groups.clone_from(&other.groups),
            2 => new.default = other.default,
            3 => new.routers.clear(),
            4 => new.macs = serde_json::from_value(json!({"vm:db": [mac(OUTSIDE), mac(VIRTUAL)]})).unwrap(),
            5 => drop(new.rules.pop()),
            6 => new.rules.reverse(),
            _ => new.clone_from(other),
        }
        let enforced = |policy| old.with_policy(Written { mode: FirewallMode::Enforce, ..policy });
        [enforced(Written::clone(old.policy())), enforced(new)]
    })
}

fn attempts() -> Vec<Attempt> {
    let ports = evaluator::PORTS.iter().chain(&[24, 5000]);
    let others = [Traffic::Icmp, Traffic::Protocol(50), Traffic::Protocol(112), Traffic::Protocol(200)];
    let traffic = Vec::from_iter(ports.flat_map(|it| [Traffic::Tcp(*it), Traffic::Udp(*it)]).chain(others));
    let machines = [WEB, DB, NEAR, ROUTER, FAR, OUTSIDE, VIRTUAL, STRANGER];
    let pairs = machines.into_iter().flat_map(|from| machines.map(|to| [from, to]));
    let mut all = Vec::new();
    for (pair, shift) in pairs.filter(|[from, to]| from != to && *from.min(to) < OUTSIDE).zip(0..) {
        let attempt = |ips: [Option<IpAddr>; 2], traffic| {
            let [from, to] = [0, 1].map(|end| End { mac: Some(mac(pair[end])), ip: ips[end] });
            Attempt { from, to, traffic }
        };
        all.push(attempt([None; 2], Traffic::Other));
        for (family, (at, source)) in
            ADDRESSES.iter().flat_map(|it| it.iter().enumerate().map(move |one| (it, one)))
        {
            let ips = [source, &family[(at + shift) % family.len()]].map(|it| it.parse().ok());
            all.extend(traffic.iter().map(|traffic| attempt(ips, *traffic)));
        }
    }
    all
}

fn covers(passage: &Passage, attempt: &Attempt) -> bool {
    let has = |machine: &Machine, End { mac: own, ip }: End| match *machine {
        Machine::Mac(other) => Some(other) == own,
        Machine::Outside(prefix) => {
            own >= Some(mac(OUTSIDE)) && prefix.is_none_or(|it| ip.is_some_and(|ip| it.contains(ip)))
        }
    };
    passage.has(attempt.traffic)
        && passage.from.iter().any(|it| has(it, attempt.from))
        && passage.to.iter().any(|it| has(it, attempt.to))
}

fn law([old, new]: &[Firewall; 2], found: &Difference, attempts: &[Attempt]) -> TestCaseResult {
    let [before, after] = [old, new].map(Policy::of);
    let is_stricter = new.policy().may_be_stricter_than(Some(old.policy()));
    for attempt in attempts {
        let (before, after) = (before.evaluate(attempt), after.evaluate(attempt));
        let (refusal, passages, senders) = match (before.allowed, after.allowed) {
            (false, true) => (before.reason, &found.opened, &found.freed),
            (true, false) => (after.reason, &found.closed, &found.restricted),
            _ => continue,
        };
        // A further MAC address has the rights of its VM, and is named through that.
        let sender = attempt.from.mac.filter(|it| new.members.contains_key(it));
        let is_by_address =
            refusal == Reason::UndeclaredAddress && sender.is_none_or(|it| senders.contains(&it));
        prop_assert!(
            is_by_address || passages.iter().any(|it| covers(it, attempt)),
            "not covered: {attempt:?}"
        );
        let is_between_vms = [attempt.from, attempt.to].iter().all(|end| end.mac < Some(mac(OUTSIDE)));
        prop_assert!(after.allowed || is_stricter || !is_between_vms, "no wait is for {attempt:?}");
    }
    Ok(())
}

#[test]
fn a_difference_covers_all_that_passes_only_before_or_only_afterwards() {
    let (attempts, config) =
        (attempts(), ProptestConfig { failure_persistence: None, ..ProptestConfig::default() });
    let check = |both: [Firewall; 2], planted: fn(&Firewall, &Firewall) -> Firewall| {
        let found = Difference::between(&both[0], &planted(&both[0], &both[1]), true);
        law(&both, &found, &attempts)
    };
    TestRunner::new(config.clone()).run(&changes(), |both| check(both, |_, new| new.clone())).unwrap();

    // The planted bug overlooks that rules for prefixes match a VM through its addresses.
    let planted = |old: &Firewall, new: &Firewall| {
        new.with_policy(Written { addresses: old.policy().addresses.clone(), ..Written::clone(new.policy()) })
    };
    let config = ProptestConfig { cases: 200, max_shrink_iters: 0, ..config };
    let found = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha))
        .run(&changes(), |both| check(both, planted));
    assert!(
        matches!(&found, Err(TestError::Fail(why, _)) if why.message().contains("not covered")),
        "{found:?}"
    );
}

#[test]
fn a_change_without_effect_has_no_difference() {
    let old = firewall(json!({ "rules": [rule("sql allow tag:web vm:db tcp/5432")] }));
    for rules in [
        ["x deny any any tcp/22", "sql allow tag:web vm:db tcp/5432"],
        ["sql allow tag:web vm:db tcp/5432", "x deny any vm:db any"],
        ["a allow vm:web vm:db tcp/5432", "b allow vm:far vm:db tcp/5432"],
    ] {
        let found = Difference::between(&old, &firewall(json!({ "rules": rules.map(rule) })), true);
        assert!(found.opened.is_empty() && found.closed.is_empty(), "{rules:?}: {found:?}");
    }
}
