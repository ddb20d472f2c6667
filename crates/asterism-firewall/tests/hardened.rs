//! What a bridge does by default from level 8 on, on a real switch.

use asterism_firewall::{MAX_CONNECTIONS_PER_S, with_dhcp, with_loop_guard};
use serde_json::json;

use crate::{
    fixture::*,
    frame::*,
    switch::Switch,
    traffic::{ARP, TO_DB},
};

#[test]
fn sealed_ports_get_what_the_rules_allow_once_and_nothing_without_rules() {
    let mut switch = Switch::with(&policy(json!({ "fail": "closed" })));
    switch.seal();
    assert_eq!(switch.send(&v4(WEB, DB).syn(5432)), TO_DB);
    assert_eq!(switch.send(&v4(FAR, DB).syn(5432)), [DB]);
    assert_eq!(switch.send(&v4(WEB, BROADCAST).arp(ARP, WEB)), [DB, NEAR, ROUTER, UPLINK]);
    assert_eq!(switch.send(&v4(FAR, BROADCAST).arp(ARP, FAR)), [WEB, DB, NEAR, ROUTER]);
    assert!(switch.send(&v4(WEB, DB).syn(22)).is_empty());

    // A bridge that has lost its flows forwards as a learning switch.
    switch.install_flows(with_loop_guard(Vec::new(), &policy(json!({})), &ports()));
    assert!(switch.send(&v4(WEB, DB).syn(5432)).is_empty());
}

#[test]
fn a_deny_of_a_prefix_holds_for_vms_and_an_allow_does_not() {
    let rules = ["lan deny any 192.168.7.0/24 tcp/22", "all allow 192.168.7.0/24 any tcp/80"].map(rule);
    for (default, port) in [("allow", 22), ("deny", 80)] {
        let mut switch = Switch::with(&policy(json!({ "default": default, "rules": rules })));
        assert!(switch.send(&v4(WEB, DB).syn(port)).is_empty());
        assert_eq!(switch.send(&v4(WEB, DB).towards("10.0.0.1").syn(22)).contains(&DB), default == "allow");
    }
}

/// Only the first fragment has the ports, and no guest can join the datagram without it.
#[test]
fn fragments_do_not_evade_a_deny_of_their_port_in_any_order() {
    let rules = [rule("dns deny any any udp/53")];
    let mut switch = Switch::with(&policy(json!({ "default": "allow", "rules": rules })));
    for (port, is_allowed) in [(53, false), (54, true)] {
        let [first, last] = v4(WEB, DB).udp_fragments(40_000, port);
        // The switch releases a fragment only with the next packet that it tracks.
        let frames = [&first, &last, &last, &first, &v4(WEB, NEAR).udp(1, 1)];
        let copies = frames.map(|frame| switch.copies(WEB, frame)).concat();
        assert_eq!(copies.iter().any(|it| it.port == DB && it.bytes >= first.len()), is_allowed, "{port}");
    }
}

#[test]
fn without_a_firewall_a_guest_claims_no_address_of_another_vm() {
    let policy = policy(json!({}));
    let assigned = json!({ mac(DB).to_string(): { "address": "192.168.7.2" } });
    let addresses = json!({ "subnet": { "prefix": "192.168.7.0/24" }, "assignments": assigned });
    let flows = with_dhcp(Vec::new(), &policy, &serde_json::from_value(addresses).unwrap(), false, &ports());
    let mut switch = Switch::with(&policy);
    switch.install_flows(with_loop_guard(flows, &policy, &ports()));
    let mut is_heard = |port, vm, address| {
        switch.clear_cache();
        switch.send_at(port, &v4(vm, BROADCAST).using(address).arp(ARP, vm)).contains(&WEB)
    };
    assert!(is_heard(DB, DB, "192.168.7.2") && is_heard(NEAR, NEAR, "192.168.7.99"));
    assert!(!is_heard(NEAR, NEAR, "192.168.7.2"));
    // With the other VM's MAC address too, the port counts as a loop.
    assert!(!is_heard(NEAR, DB, "192.168.7.2") && !is_heard(NEAR, NEAR, "192.168.7.99"));
    assert!(is_heard(DB, DB, "192.168.7.2"));
}

#[test]
fn a_guest_opens_connections_only_at_its_rate() {
    let mut switch = Switch::with(&policy(json!({ "default": "allow" })));
    switch.command(&["time/stop"]);
    switch.command(&["time/warp", "1000", "1000"]);
    // Older switches add a second's rate to the burst.
    let attempts = 3 * MAX_CONNECTIONS_PER_S as u16;
    let opened = (1..=attempts).filter(|port| switch.send(&v4(WEB, DB).udp(*port, 53)).contains(&DB)).count();
    let entries = switch.command(&["dpctl/dump-conntrack"]).lines().count();
    assert!(
        entries == opened && (100..usize::from(attempts) * 2 / 3).contains(&entries),
        "{opened} {entries}"
    );
    assert!(switch.send(&v4(WEB, DB).udp(1, 53)).contains(&DB), "an open exchange continues");
    assert!(switch.send(&v4(NEAR, DB).udp(1, 53)).contains(&DB));
}
