//! Random policies: the evaluator must predict what a real switch traces, forwards, counts and records.

use std::{cell::RefCell, collections::BTreeSet};

use asterism_firewall::{Policy, Reason, Traffic, Verdict, read};
use asterism_model::firewall::Firewall;
use proptest::{collection::vec, prelude::*, sample::select};
use serde_json::json;

use crate::{fixture::*, frame::*, switch::Switch};

const VMS: &[&str] =
    &["vm:web", "vm:db", "vm:near", "vm:far", "tag:web", "mac:02:00:00:00:00:04", "mac:02:00:00:00:00:09"];
const PREFIXES: &[&str] = &[
    "0.0.0.0/0",
    "192.168.7.0/24",
    "192.168.7.0/30",
    "192.168.7.4",
    "192.168.7.8/29",
    "::/0",
    "fd07::/125",
    "fd07::9",
];
const BY_ADDRESS: &[&str] = &["ip:192.168.7.0/30", "ip:192.168.7.2", "ip:fd07::/125"];
pub const PORTS: &[u16] = &[1, 22, 23, 67, 68, 546, 547, 1023, 1024, 65_535];

pub fn firewalls() -> impl Strategy<Value = Firewall> {
    let selector = || prop_oneof![select(VMS), select(PREFIXES), select(BY_ADDRESS), Just("outside")];
    let end = || prop_oneof![select(vec!["any", "any", "one", "two"]), selector()];
    let action = || select(vec!["allow", "deny"]);
    let range = (select(vec!["tcp", "udp"]), select(PORTS), select(PORTS))
        .prop_map(|(protocol, one, other)| format!("{protocol}/{}-{}", one.min(other), one.max(other)));
    let service =
        prop_oneof![range, select(vec!["any", "icmp", "tcp", "udp", "vrrp", "esp"]).prop_map(str::to_owned)];
    let rules = vec((action(), end(), end(), vec(service, 1..4)), 0..16);
    let addresses = proptest::collection::btree_map(select(VMS), vec(select(PREFIXES), 1..4), 0..3);
    let modes = (select(vec!["enforce", "enforce", "audit"]), select(vec!["open", "closed"]), action());
    (modes, vec(vec(selector(), 0..5), 2), addresses, rules).prop_map(|(modes, groups, addresses, rules)| {
        let rules = rules.iter().enumerate().map(|(number, (action, from, to, ports))| {
            rule(&format!("r{number} {action} {from} {to} {}", ports.join(" ")))
        });
        firewall(json!({
            "mode": modes.0,
            "fail": modes.1,
            "default": modes.2,
            "groups": { "one": groups[0], "two": groups[1] },
            "addresses": addresses,
            "rules": rules.collect::<Vec<_>>(),
        }))
    })
}

fn attempts() -> impl Strategy<Value = (Path, Traffic)> {
    let machines = [WEB, DB, NEAR, ROUTER, FAR, OUTSIDE];
    let pairs = machines.into_iter().flat_map(|from| machines.map(|to| (from, to)));
    let pairs = pairs.filter(|(from, to)| port(*from) != port(*to));
    let paths = pairs.flat_map(|(from, to)| [v4(from, to), v6(from, to), v6(from, to).using("fe80::1")]);
    let traffic = prop_oneof![
        select(PORTS).prop_map(Traffic::Tcp),
        select(PORTS).prop_map(Traffic::Udp),
        select(vec![Traffic::Icmp, Traffic::Other, Traffic::Protocol(50), Traffic::Protocol(112)]),
    ];
    (select(paths.collect::<Vec<_>>()), traffic)
}

#[test]
fn a_switch_does_what_the_evaluator_says() {
    let switch = RefCell::new(Switch::with(&policy(json!({}))));
    let config = ProptestConfig::with_cases(ProptestConfig::default().cases.div_ceil(8));
    proptest!(config, |(firewall in firewalls(), attempts in vec(attempts(), 1..60))| {
        compare(&mut switch.borrow_mut(), &firewall, &attempts);
    });
}

fn compare(switch: &mut Switch, firewall: &Firewall, attempts: &[(Path, Traffic)]) {
    let (policy, is_audit) = (Policy::of(firewall), firewall.policy().mode.to_string() == "audit");
    switch.reset();
    switch.install(&policy, &ports());
    let (mut expected, mut refused, mut replies) = (read(&policy, &[]), BTreeSet::new(), Vec::new());
    let mut connections = BTreeSet::new();
    for (&(path, traffic), client) in attempts.iter().zip(40_000..) {
        // Without ports, two addresses have only one connection.
        if matches!(traffic, Traffic::Protocol(_)) && !connections.insert((BTreeSet::from(path.ips), traffic))
        {
            continue;
        }
        let (attempt, back) = (path.attempt(traffic), path.back());
        let Verdict { allowed, reason, .. } = policy.evaluate(&attempt);
        let (request, reply) = match traffic {
            Traffic::Tcp(port) => (path.tcp(client, port, SYN), Some(back.tcp(port, client, SYN | ACK))),
            Traffic::Udp(port) => (path.udp(client, port), Some(back.udp(port, client))),
            Traffic::Icmp => (path.ping(client), Some(back.pong(client))),
            Traffic::Protocol(number) => (path.ip(number.into(), 6, vec![0; 8]), None),
            Traffic::Other => (path.ethernet(0x88b5, &[0; 8]), None),
        };
        let outputs = switch.send(&request);
        let leaves = allowed || is_audit;
        assert_eq!(outputs.contains(&port(path.to)), leaves, "{attempt:?}: {reason:?}");
        assert!(leaves || outputs.is_empty(), "{attempt:?} reaches {outputs:?}");

        let may_answer = policy.evaluate(&back.attempt(traffic)).reason != Reason::UndeclaredAddress;
        replies.extend(reply.filter(|_| allowed && may_answer && reason != Reason::Dhcp));
        if path.from != FAR {
            refused.extend((!allowed).then_some(attempt));
            match &reason {
                Reason::Rule(name) => *expected.rules.get_mut(name).unwrap() += 1,
                Reason::Default => expected.default += 1,
                Reason::NotRouter | Reason::UndeclaredAddress => expected.forged += 1,
                Reason::Dhcp | Reason::BetweenRouters => {}
            }
        }
    }
    for reply in replies {
        assert!(switch.send(&reply).contains(&port(reply[5])), "{}", switch.trace(&reply));
    }
    let seen = switch.counters(&policy);
    assert_eq!((seen.rules, seen.default, seen.forged), (expected.rules, expected.default, expected.forged));
    assert_eq!(seen.refused.iter().map(|it| it.attempt).collect::<BTreeSet<_>>(), refused);

    // A trace tracks no connection, so it can judge only TCP.
    for &(path, traffic) in attempts {
        let Verdict { allowed, reason, .. } = policy.evaluate(&path.attempt(traffic));
        if let (Traffic::Tcp(port), Reason::Rule(name)) = (traffic, reason) {
            let (id, _) = firewall.rules().find(|(_, rule)| rule.name == name).unwrap();
            let trace = switch.trace(&path.syn(port));
            assert!(
                trace.contains(&format!("{:#x}->reg8", id | (u32::from(allowed) << 31))),
                "{name}: {trace}"
            );
            assert_eq!(trace.contains("Datapath actions: drop"), !allowed && !is_audit, "{trace}");
        }
    }
}
