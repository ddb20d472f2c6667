//! The warnings about rules.

use asterism_firewall::advice;
use serde_json::json;

use crate::fixture::*;

#[test]
fn a_shadowed_rule_and_a_prefix_that_misses_vms_are_named_once() {
    let first = rule("a allow any vm:db tcp/1-1023");
    let earlier = firewall(json!({ "rules": [first] }));
    for (second, expected) in [
        ("b deny vm:web vm:db tcp/22 icmp", Some("b (behind a)")),
        ("b allow vm:web vm:db tcp/22", Some("b (behind a)")),
        ("b deny vm:web any any", Some("b (behind a)")),
        ("b allow vm:web vm:db tcp/22 icmp", None),
        ("b deny any any any", None),
        ("b deny vm:web vm:near tcp/22", None),
        ("b deny office any udp", None),
        ("b deny vm:web vm:near proto/51", Some("matches only IPv4")),
        ("b allow office any udp", None),
        ("b allow any outside any", None),
        ("b allow any 0.0.0.0/0 any", Some("write `outside`")),
        ("b deny ip:10.9.0.0/16 224.0.0.0/4 udp", None),
    ] {
        let new = firewall(json!({ "rules": [first, rule(second)] }));
        let warnings = advice(&new, Some(earlier.policy()), true).concat();
        assert!(expected.map_or(warnings.is_empty(), |part| warnings.contains(part)), "{second}: {warnings}");
        assert!(advice(&new, Some(new.policy()), true).is_empty());
    }
}

#[test]
fn no_advice_for_an_allow_lets_vms_choose_their_rights() {
    let warnings = advice(&firewall(json!({})), None, false).concat();
    assert!(warnings.contains("10.9.0.0/16 can't match VMs") && !warnings.contains("ip:"), "{warnings}");
}
