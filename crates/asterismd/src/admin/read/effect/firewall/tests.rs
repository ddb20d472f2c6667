//! The texts about what a change of a firewall opens and closes.

use asterism_firewall::{Attempt, End, Refused, Traffic};
use asterism_model::{
    HostId,
    firewall::{Firewall, Mac, Member},
};
use serde_json::json;

use super::{Reach, Recorded, losses};

const WEB: Mac = Mac([2, 0, 0, 0, 0, 1]);
const DB: Mac = Mac([2, 0, 0, 0, 0, 2]);
const SQL: &str = "sql allow g tcp/5432";

/// Each rule has a name, an action, a source and ports. The group `g` has these selectors.
fn firewall(mode: &str, default: &str, group: &[&str], rules: &[&str]) -> Firewall {
    let rules = Vec::from_iter(rules.iter().map(|rule| {
        let words = Vec::from_iter(rule.split(' '));
        json!({"name": words[0], "action": words[1], "from": words[2], "to": "any", "ports": words[3..]})
    }));
    let policy = json!({"mode": mode, "default": default, "groups": {"g": group}, "rules": rules});
    let members =
        [(WEB, "web"), (DB, "db")].map(|(mac, vm)| (mac, Member { vm: vm.into(), ..Member::default() }));
    Firewall::new(serde_json::from_value(policy).unwrap(), members.into())
}

fn attempt(ends: [Mac; 2], port: u16) -> Attempt {
    let [from, to] = ends.map(|mac| End { mac: Some(mac), ip: None });
    Attempt { from, to, traffic: Traffic::Tcp(port) }
}

#[test]
fn harmless_changes_predict_no_loss() {
    let old = firewall("enforce", "deny", &["vm:web"], &[SQL]);
    for rules in [
        ["x allow any icmp", "sql allow g tcp/5432 tcp/22"],
        ["x deny any tcp/22", SQL],
        [SQL, "x deny any any"],
    ] {
        let new = firewall("enforce", "deny", &["vm:web", "vm:db"], &rules);
        assert!(!Reach::of(&old, &new, true).has_losses(), "{rules:?}");
        assert!(!new.policy().may_be_stricter_than(Some(old.policy())), "{rules:?}");
    }
}

#[test]
fn recorded_connections_are_named_if_they_pass_now_and_not_afterwards() {
    let refused = [22, 5432].map(|port| {
        (HostId(1), Refused { attempt: attempt([WEB, DB], port), is_answer: false, age_s: 1, packets: 1 })
    });
    let hits = [("sql".parse().unwrap(), 7)].into();
    let recorded = Recorded { refused: refused.into(), hits, ..Recorded::default() };
    let texts = |mode, rules: &[&str]| {
        let (old, new) =
            (firewall(mode, "deny", &["vm:web"], &[SQL]), firewall("enforce", "deny", &["vm:web"], rules));
        let all = [losses::impacts(&old, &new, &recorded), Reach::of(&old, &new, false).losses(&recorded)];
        Vec::from_iter(all.into_iter().flatten().map(|it| it.text))
    };
    assert_eq!(texts("audit", &[SQL]), ["recorded connections will be refused (web -> db tcp/22)"]);
    assert_eq!(
        texts("enforce", &[]),
        [
            "recorded connections will be refused (web -> db tcp/5432)",
            "connections may be refused that are now allowed by rule sql (7 hits), namely web -> db tcp/5432"
        ]
    );
}

#[test]
fn an_opening_is_spelled_out_only_by_a_rule_that_names_its_vms() {
    let rule = |name, action, to, port| json!({"name": name, "action": action, "from": "any", "to": to, "ports": [port]});
    let (out, ssh) = (rule("out", "allow", "0.0.0.0/0", "any"), rule("ssh", "allow", "g", "tcp/22"));
    let policy = json!({"mode": "enforce", "default": "deny", "groups": {"g": ["vm:web"]},
        "rules": [rule("smtp", "deny", "any", "tcp/25"), out, ssh]});
    let with = |key: &str, value| {
        let mut policy = policy.clone();
        policy[key] = value;
        firewall("off", "deny", &[], &[]).with_policy(serde_json::from_value(policy).unwrap())
    };
    let changes = [
        ("addresses", json!({"vm:db": ["192.168.7.2"]})),
        ("groups", json!({"g": ["vm:web", "vm:db"]})),
        ("rules", json!([out, ssh])),
        ("rules", json!([policy["rules"][0], rule("out", "allow", "ip:0.0.0.0/0", "any"), ssh])),
        ("rules", json!([policy["rules"][0], rule("out", "allow", "outside", "any"), ssh])),
        ("routers", json!(["vm:web"])),
        ("default", json!("allow")),
    ];
    let mut texts = String::new();
    for (key, value) in changes {
        let (old, new) = (with("mode", json!("enforce")), with(key, value));
        for opening in Reach::of(&old, &new, true).openings() {
            let warning = if opening.is_spelled_out { "" } else { "warning: " };
            texts += &format!("{key}: {warning}{}\n", opening.impact.text);
        }
    }
    expect_test::expect![[r#"
        addresses: warning: connections become allowed by rule out (web, outside -> db any but tcp/25)
        groups: warning: connections become allowed by rule ssh (web, outside -> db tcp/22)
        rules: warning: connections become allowed by rule out (db, web -> 0.0.0.0/0 outside tcp/25)
        rules: warning: connections become allowed by rule out (db, outside -> web any but tcp/22 tcp/25; web, outside -> db any but tcp/25)
        rules: connections become allowed by rule out (db, web -> outside any but tcp/25)
        routers: warning: connections become allowed by rule out (db, outside -> web any but tcp/22 tcp/25)
        routers: connections become allowed by the rights of routers (0.0.0.0/0 outside -> web udp/67; db, outside -> web udp/67 udp/547; web -> 0.0.0.0/0 outside udp/68; web -> db, outside udp/68 udp/546; outside -> web vrrp)
        routers: VMs may send from further addresses, and get what the rules allow to these
        default: connections become allowed by the default (db, outside -> web any but tcp/22 tcp/25; db, web, outside -> db, outside any but tcp/25)
    "#]].assert_eq(&texts);
}
