//! What a real switch does with each kind of frame.

use asterism_firewall::{MAX_PORTS, MAX_REFUSALS, PIN_COOKIE, Traffic, pause_records};
use asterism_model::firewall::Admission;
use asterism_openflow::Request;
use serde_json::json;

use crate::{fixture::*, frame::*, switch::Switch};

pub const ARP: u16 = 0x0806;
const RARP: u16 = 0x8035;
pub const NOWHERE: &[u8] = &[];
pub const TO_DB: &[u8] = &[DB, UPLINK];
pub const TO_WEB: &[u8] = &[WEB, UPLINK];

/// A name, a frame, and the ports that it leaves.
type Case = (&'static str, Vec<u8>, &'static [u8]);

#[track_caller]
fn check(switch: &mut Switch, cases: Vec<Case>) {
    let wrong = cases.into_iter().filter_map(|(name, frame, expected)| {
        let seen = switch.send(&frame);
        (seen != expected).then(|| format!("{name} (type {:#x}): {seen:?}, not {expected:?}", frame[12]))
    });
    assert_eq!(wrong.collect::<Vec<_>>().join("\n"), "");
}

fn connections(path: fn(u8, u8) -> Path) -> Vec<Case> {
    let (there, back) = (path(WEB, DB), path(DB, WEB));
    let (request, stranger) = (there.udp(6000, 5000), Path { from: NEAR, ..back });
    vec![
        ("allowed", there.syn(5432), TO_DB),
        ("its reply", back.tcp(5432, 40_000, SYN | ACK), TO_WEB),
        ("a reply after a migration", back.tcp(5432, 40_001, ACK), TO_WEB),
        ("a SYN from the server's port", back.tcp(5432, 22, SYN), NOWHERE),
        ("another port", there.syn(22), NOWHERE),
        ("another port, without SYN", there.tcp(40_000, 22, ACK), NOWHERE),
        ("the other direction", back.syn(5432), NOWHERE),
        ("another VM", path(NEAR, DB).syn(5432), NOWHERE),
        ("another VM with web's IP address", Path { from: NEAR, ..there }.syn(5432), NOWHERE),
        ("from another host", path(FAR, DB).syn(5432), &[DB]),
        ("the receiver's host checks too", path(FAR, DB).syn(22), NOWHERE),
        ("to another host", path(DB, FAR).tcp(5432, 40_000, ACK), &[UPLINK]),
        ("UDP unasked", back.udp(5000, 6000), NOWHERE),
        ("UDP", request.clone(), TO_DB),
        ("its reply", back.udp(5000, 6000), TO_WEB),
        ("its reply from another VM", stranger.udp(5000, 6000), NOWHERE),
        ("an error about it", back.unreachable(&request), TO_WEB),
        ("that error from another VM", stranger.unreachable(&request), NOWHERE),
        ("a router's error about TCP", path(ROUTER, WEB).unreachable(&there.syn(5432)), TO_WEB),
        ("a guest's error about TCP", back.unreachable(&there.syn(5432)), TO_WEB),
        ("the same where ICMP is allowed", there.unreachable(&back.syn(5432)), TO_DB),
        ("UDP beyond the range", there.udp(6000, 5002), NOWHERE),
        ("ping", there.ping(1), TO_DB),
        ("its reply", back.pong(1), TO_WEB),
        ("a reply without a ping", back.pong(2), NOWHERE),
        ("ping in the other direction", back.ping(3), NOWHERE),
        ("another IP protocol", there.ip(112, 6, vec![0; 8]), NOWHERE),
        ("no IP", there.ethernet(0x88b5, &[0; 8]), NOWHERE),
        ("a broadcast", path(WEB, BROADCAST).udp(6000, 5000), TO_DB),
        ("a broadcast without IP", path(WEB, BROADCAST).ethernet(0x88b5, &[0; 8]), &[UPLINK]),
        ("TCP as a broadcast", path(WEB, BROADCAST).syn(5432), TO_DB),
        ("a VLAN tag", tagged(there.syn(5432)), TO_DB),
        ("UDP with a VLAN tag", tagged(there.udp(6001, 5000)), TO_DB),
        ("a VLAN tag and another port", tagged(there.syn(22)), NOWHERE),
    ]
}

/// What no rule can allow.
fn forbidden() -> Vec<Case> {
    let cases = [
        ("a DHCP offer", v4(NEAR, WEB).udp(67, 68)),
        ("an offer from another port", v4(NEAR, BROADCAST).udp(999, 68)),
        ("an offer in fragments", fragment(v4(NEAR, WEB).udp(67, 68))),
        ("an offer from a host without flows", v4(FAR, WEB).udp(67, 68)),
        ("a DHCPv6 offer", v6(NEAR, WEB).udp(547, 546)),
        ("a router advertisement", tagged(v6(NEAR, BROADCAST).neighbour(134, "::"))),
        ("a redirect", v4(NEAR, WEB).icmp([5, 137], 0, &[0; 28])),
        ("ARP for another MAC address", v4(NEAR, DB).arp(ARP, WEB)),
        ("two VLAN tags", tagged(tagged(v4(NEAR, DB).syn(22)))),
        ("TCP in fragments", fragment(v4(NEAR, DB).syn(22))),
    ];
    cases.map(|(name, frame)| (name, frame, NOWHERE)).into()
}

#[test]
fn rules_decide_about_requests_and_their_replies_in_both_families() {
    for fail in ["open", "closed"] {
        let mut switch = Switch::with(&policy(json!({ "fail": fail })));
        check(&mut switch, [connections(v4), connections(v6)].concat());
        assert_eq!(switch.send_at(NEAR, &v4(WEB, DB).syn(5432)), NOWHERE);

        switch.install(&policy(json!({ "fail": fail, "rules": [] })), &ports());
        let (there, back) = (v4(WEB, DB), v4(DB, WEB));
        let open = [
            there.tcp(40_000, 5432, ACK),
            back.tcp(5432, 40_000, ACK),
            there.udp(6000, 5000),
            back.udp(5000, 6000),
        ];
        check(&mut switch, open.map(|frame| ("after its rule is removed", frame, NOWHERE)).into());
    }
}

#[test]
fn a_request_in_the_name_of_another_vm_opens_no_way_to_it() {
    let rules = ["out allow vm:web any any", "dns allow any vm:db udp/53"].map(rule);
    let (mut switch, path) = (Switch::with(&policy(json!({ "rules": rules }))), v4(WEB, NEAR));
    assert_eq!(switch.send(&Path { from: NEAR, to: DB, ..path }.udp(161, 53)), TO_DB);
    assert_eq!(switch.send(&path.back().udp(53, 161)), NOWHERE);
    assert_eq!(switch.send(&path.udp(161, 53)), [NEAR, UPLINK]);
    assert_eq!(switch.send(&path.back().udp(53, 161)), TO_WEB);
}

#[test]
fn tcp_connections_share_cached_flows_and_are_not_tracked() {
    let (mut switch, path) = (Switch::with(&policy(json!({}))), v4(WEB, DB));
    for client in 40_000..40_050 {
        assert_eq!(switch.send(&path.tcp(client, 5432, SYN)), TO_DB);
        assert_eq!(switch.send(&path.back().tcp(5432, client, ACK)), TO_WEB);
    }
    let cached = switch.command(&["dpctl/dump-flows"]);
    assert!(cached.matches("actions:").count() == 2 && !cached.contains("ct("), "{cached}");
}

#[test]
fn addresses_are_found_and_leased_without_a_rule() {
    let policy = policy(json!({ "fail": "closed" }));
    let mut switch = Switch::with(&policy);
    let others = &[WEB, DB, ROUTER, UPLINK];
    let cases: Vec<Case> = vec![
        ("ARP", v4(NEAR, BROADCAST).arp(ARP, NEAR), others),
        ("a hypervisor's RARP", v4(NEAR, BROADCAST).arp(RARP, NEAR), others),
        ("a bond's RARP", v4(FAR, BROADCAST).arp(RARP, FAR), &[WEB, DB, NEAR, ROUTER]),
        ("a solicitation", v6(NEAR, BROADCAST).neighbour(135, "fd07::2"), others),
        ("an advertisement", v6(NEAR, DB).neighbour(136, "fd07::3"), TO_DB),
        ("IGMP", v4(NEAR, BROADCAST).ip(2, 2, vec![0; 8]), others),
        ("a DHCP request", v4(NEAR, BROADCAST).udp(68, 67), &[ROUTER, UPLINK]),
        ("a router's offer", v4(ROUTER, WEB).udp(67, 68), TO_WEB),
        ("an offer from outside", v6(OUTSIDE, WEB).udp(547, 546), &[WEB]),
        ("a router advertisement", v6(ROUTER, WEB).neighbour(134, "::"), TO_WEB),
        // These two are for switches, and must not count as refusals.
        ("a beacon", v4(FAR, BROADCAST).using("169.254.1.1").udp(49_152, 3784), NOWHERE),
        ("a probe of the VLAN", v4(OUTSIDE, OUTSIDE + 1).udp(49_152, 3784), NOWHERE),
    ];
    check(&mut switch, cases);
    let counters = switch.counters(&policy);
    assert_eq!((counters.default, counters.forged, counters.refused.len()), (0, 0, 0));
}

#[test]
fn no_rule_lets_a_guest_act_as_a_router_or_hide_its_ports() {
    let mut switch = Switch::with(&policy(json!({ "default": "allow" })));
    check(&mut switch, forbidden());
    assert_eq!(switch.send(&v4(NEAR, DB).ip(112, 6, vec![0; 8])), TO_DB);
    assert_eq!(switch.send_at(ROUTER, &v4(OUTSIDE, DB).syn(22)), TO_DB);
    assert_eq!(switch.send(&v4(DB, OUTSIDE).syn(22)), [ROUTER, UPLINK]);
}

#[test]
fn a_prefix_matches_a_guest_only_through_its_declared_addresses() {
    let addresses = json!({ "vm:db": ["10.9.0.2", "fd07::2"], "vm:far": ["10.8.0.0/24"] });
    let mut switch = Switch::with(&policy(json!({ "addresses": addresses })));
    let (db, db6) = (v4(DB, WEB), v6(DB, WEB));
    let cases: Vec<Case> = vec![
        ("behind a router", v4(ROUTER, WEB).using("10.9.0.1").syn(8042), TO_WEB),
        ("beyond the range", v4(ROUTER, WEB).using("10.9.0.1").syn(8100), NOWHERE),
        ("beyond the prefix", v4(ROUTER, WEB).using("10.8.0.1").syn(8042), NOWHERE),
        ("behind a gateway", v4(OUTSIDE, WEB).using("10.9.0.1").syn(8042), &[WEB]),
        ("a guest without addresses", v4(NEAR, WEB).using("10.9.0.1").syn(8042), NOWHERE),
        ("a guest that is no member", v4(NEW[0], WEB).using("10.9.0.1").syn(8042), NOWHERE),
        ("declared", db.using("10.9.0.2").syn(8042), TO_WEB),
        ("undeclared", db.using("10.9.0.3").syn(8042), NOWHERE),
        ("declared for another VM", db.using("10.8.0.1").syn(8042), NOWHERE),
        ("declared", db6.syn(8042), TO_WEB),
        ("undeclared", db6.using("fd07::3").syn(8042), NOWHERE),
        ("on another host", v4(FAR, DB).using("10.8.0.1").syn(5432), &[DB]),
        ("a family without addresses", v6(FAR, DB).syn(5432), NOWHERE),
        ("ARP", db.using("10.9.0.2").arp(ARP, DB), TO_WEB),
        ("ARP for another address", db.arp(ARP, DB), NOWHERE),
        ("an ARP probe", db.using("0.0.0.0").arp(ARP, DB), TO_WEB),
        ("RARP", db.arp(RARP, DB), TO_WEB),
        ("DHCP", v4(DB, BROADCAST).using("0.0.0.0").udp(68, 67), &[ROUTER, UPLINK]),
        ("TCP without an address", db.using("0.0.0.0").syn(8042), NOWHERE),
        ("a probe for duplicates", db6.using("::").neighbour(135, "fd07::2"), TO_WEB),
        ("an advertisement", db6.neighbour(136, "fd07::2"), TO_WEB),
        ("a link-local one", db6.using("fe80::9").neighbour(136, "fe80::9"), TO_WEB),
        ("one for another address", db6.neighbour(136, "fd07::3"), NOWHERE),
    ];
    check(&mut switch, cases);
}

#[test]
fn an_audit_drops_nothing() {
    let policy =
        policy(json!({ "mode": "audit", "fail": "closed", "addresses": { "vm:far": ["10.8.0.1"] } }));
    let (mut switch, mut ports) = (Switch::with(&policy), ports());
    ports.vms.insert(NEW[0].into(), Admission::NoAddress);
    switch.install(&policy, &ports);
    let strangers = NEW.map(|new| ("a port without a member", v4(new, DB).syn(22), TO_DB));
    for (name, frame, _) in [connections(v4), connections(v6), forbidden(), strangers.into()].concat() {
        let copies = switch.send(&frame).into_iter().filter(|it| *it == port(frame[5])).count();
        assert_eq!(copies, 1, "{name}");
    }
    assert!(switch.send_at(NEAR, &v4(WEB, DB).syn(22)).contains(&DB));
}

#[test]
fn attempts_and_connections_count_once_and_records_are_limited() {
    for mode in ["audit", "enforce"] {
        let policy = policy(json!({ "mode": mode }));
        let (mut switch, there) = (Switch::with(&policy), v4(WEB, DB));
        let frames = [there.syn(5432), there.tcp(40_000, 5432, ACK), there.udp(6000, 5000), there.syn(22)];
        for frame in frames.iter().cycle().take(3 * frames.len()) {
            switch.send(frame);
        }
        switch.send(&there.udp(6001, 5000));
        switch.send(&v4(FAR, DB).udp(6000, 5000));
        switch.send_at(NEAR, &there.syn(23));
        let counters = switch.counters(&policy);
        let hits: Vec<_> = counters.rules.iter().map(|(name, hits)| (name.as_str(), *hits)).collect();
        assert_eq!(hits, [("data", 2), ("ping", 0), ("site", 0), ("sql", 3)]);
        assert_eq!((counters.default, counters.forged), (3, 1));
        assert_eq!([WEB, DB, UPLINK].map(|port| counters.tracked[&u16::from(port)]), [2, 0, 1]);
        assert_eq!(switch.command(&["dpctl/dump-conntrack"]).lines().count(), 3);
        let [refused] = counters.refused[..] else { panic!("{counters:?}") };
        assert_eq!(refused.attempt, there.attempt(Traffic::Tcp(22)));
        assert!((2..=3).contains(&refused.packets), "{refused:?}");

        for port in 1000..1300 {
            switch.send(&there.syn(port));
        }
        let records = switch.dump(None).into_iter().filter(|flow| flow.table == 60).count();
        assert_eq!((records, switch.counters(&policy).default), (MAX_REFUSALS, 303));

        // With full records, a scan shares one cached flow.
        let pauses = pause_records(&switch.counters(&policy));
        switch.change(&Vec::from_iter(pauses.iter().map(Request::Add)));
        for port in 2048..2100 {
            switch.send(&there.syn(port));
        }
        assert_eq!(switch.command(&["dpctl/dump-flows"]).matches("actions:").count(), 1);
    }
}

#[test]
fn an_unseen_port_keeps_its_first_address_until_a_leader_knows_better() {
    let open = policy(json!({}));
    let (mut switch, [new, other]) = (Switch::with(&open), NEW);
    let (request, reply) = (v4(FAR, DB).syn(5432), v4(DB, FAR).tcp(5432, 40_000, ACK));
    assert_eq!(switch.send_at(new, &request), TO_DB);
    assert_eq!(switch.send(&reply), [new, UPLINK]);
    assert_eq!(switch.send_at(new, &v4(FAR, DB).syn(22)), NOWHERE);
    assert_eq!(switch.send_at(new, &v4(WEB, DB).syn(5432)), NOWHERE);

    // A router that has restarted still serves DHCP.
    assert_eq!(switch.send_at(other, &v4(ROUTER, WEB).udp(67, 68)), TO_WEB);
    assert_eq!(switch.send(&v4(WEB, BROADCAST).udp(68, 67)), [ROUTER, other, UPLINK]);

    // The number goes to another VM, or the address is not this port's.
    for admission in [Admission::Member(mac(NEAR)), Admission::Taken(mac(FAR)), Admission::NoAddress] {
        let mut ports = ports();
        ports.vms.insert(new.into(), admission);
        switch.install(&open, &ports);
        assert_eq!(switch.send_at(new, &request), NOWHERE);
        assert_eq!(switch.send(&reply), [UPLINK]);
    }
    switch.change(&[Request::Delete { cookie: PIN_COOKIE }]);
    switch.install(&open, &ports());
    assert_eq!(switch.send(&reply), [UPLINK]);
    assert_eq!(switch.send_at(new, &v4(WEB, DB).syn(5432)), TO_DB);

    switch.install(&policy(json!({ "fail": "closed" })), &ports());
    assert_eq!(switch.send_at(new, &v4(WEB, DB).syn(5432)), NOWHERE);
}

#[test]
fn a_vm_that_is_no_member_yet_has_no_groups_or_no_network() {
    let (mut switch, mut ports, [new, _]) = (Switch::with(&policy(json!({}))), ports(), NEW);
    ports.vms.insert(new.into(), Admission::Unknown(mac(new)));
    let rules = ["ssh allow any any tcp/22", "out allow any 0.0.0.0/0 tcp/80"].map(rule);
    switch.install(&policy(json!({ "rules": rules })), &ports);
    assert_eq!(switch.send(&v4(new, DB).syn(22)), TO_DB);
    assert_eq!(switch.send(&v4(DB, new).syn(22)), [new, UPLINK]);
    assert_eq!(switch.send(&v4(DB, new).syn(80)), NOWHERE);
    switch.install(&policy(json!({ "rules": rules, "fail": "closed" })), &ports);
    assert_eq!(switch.send(&v4(new, DB).syn(22)), NOWHERE);
}

#[test]
fn outside_matches_no_vm_however_little_is_known_of_it() {
    let rules = ["out allow any outside tcp/80", "in allow outside vm:web tcp/443"].map(rule);
    let policy = policy(json!({ "rules": rules, "addresses": { "vm:db": ["192.168.7.2"] } }));
    let (mut switch, mut ports, [unrecorded, unseen]) = (Switch::with(&policy), ports(), NEW);
    ports.vms.insert(unrecorded.into(), Admission::Unknown(mac(unrecorded)));
    switch.install(&policy, &ports);
    for path in [v4, v6] {
        assert_eq!(switch.send(&path(WEB, OUTSIDE).syn(80)), [UPLINK]);
        assert_eq!(switch.send(&path(OUTSIDE, WEB).syn(443)), [WEB]);
    }
    for vm in [DB, NEAR, ROUTER, FAR, unrecorded, unseen] {
        assert_eq!(switch.send(&v4(vm, WEB).syn(443)), NOWHERE, "from {vm}");
        assert_eq!(switch.send(&v4(WEB, vm).syn(80)), NOWHERE, "to {vm}");
    }
}

#[test]
fn a_group_named_outside_keeps_its_meaning() {
    let rules = [rule("out allow any outside tcp/80")];
    let mut switch = Switch::with(&policy(json!({ "rules": rules, "groups": { "outside": ["vm:db"] } })));
    assert_eq!(switch.send(&v4(WEB, DB).syn(80)), TO_DB);
    assert_eq!(switch.send(&v4(WEB, OUTSIDE).syn(80)), NOWHERE);
}

#[test]
fn an_answer_that_bypasses_a_balancer_is_recorded_as_its_request() {
    let rules = ["front allow vm:web vm:router any", "back allow vm:router vm:db any"].map(rule);
    let policy = policy(json!({ "mode": "audit", "rules": rules }));
    let (mut switch, direct) = (Switch::with(&policy), v4(WEB, DB));
    for way in [Path { to: ROUTER, ..direct }, Path { from: ROUTER, ..direct }] {
        switch.send(&way.syn(80));
        switch.send(&way.udp(6000, 53));
    }
    switch.send(&direct.back().tcp(80, 40_000, SYN | ACK));
    switch.send(&direct.back().udp(53, 6000));
    let mut recorded =
        Vec::from_iter(switch.counters(&policy).refused.iter().map(|it| (it.attempt, it.is_answer)));
    recorded.sort();
    assert_eq!(recorded, [Traffic::Tcp(80), Traffic::Udp(53)].map(|traffic| (direct.attempt(traffic), true)));
}

#[test]
fn a_broadcast_passes_a_bridge_with_too_many_ports() {
    let (policy, mut ports) = (policy(json!({})), ports());
    ports.vms.extend((100..).take(2 * MAX_PORTS).map(|port| (port, Admission::Member(mac(ROUTER)))));
    let mut switch = Switch::with(&policy);
    switch.install(&policy, &ports);
    assert_eq!(switch.send(&v4(WEB, BROADCAST).udp(6000, 5000)), TO_DB);
}
