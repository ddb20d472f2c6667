//! The laws of `docs/internals/FIREWALL-TABLES.md`, over random histories on a real switch. No history
//! empties the connection table.

mod audit;
mod difference;
mod evaluator;
mod present;
mod transparency;
mod waiting;

use std::{cell::RefCell, fmt::Debug};

use asterism_firewall::Ports;
use asterism_model::firewall::{Admission, Firewall};
use asterism_openflow::Flow;
use proptest::{
    collection::vec,
    prelude::*,
    sample::select,
    test_runner::{RngAlgorithm, TestCaseResult, TestError, TestRng, TestRunner},
};
use serde_json::json;

use crate::{fixture::*, frame::*, switch::Switch, traffic::ARP};

const GUESTS: [u8; 3] = [WEB, DB, NEAR];

#[derive(Debug, Clone)]
enum Step<Packet> {
    Send(Packet),
    Change(Firewall),
    /// To another host, or back.
    Migrate(u8),
}

fn histories<Packet: Debug + Clone>(
    packets: impl Strategy<Value = Packet>,
    firewalls: impl Strategy<Value = Firewall>,
    length: usize,
) -> impl Strategy<Value = Vec<Step<Packet>>> {
    let step = prop_oneof![
        12 => packets.prop_map(Step::Send),
        3 => firewalls.prop_map(Step::Change),
        1 => select(&GUESTS).prop_map(Step::Migrate),
    ];
    vec(step, 1..length)
}

fn migrate(ports: &mut Ports, vm: u8) {
    if ports.vms.remove(&vm.into()).is_none() {
        ports.vms.insert(vm.into(), Admission::Member(mac(vm)));
    }
}

fn place(ports: &Ports, machine: u8) -> u8 {
    if ports.vms.contains_key(&machine.into()) { machine } else { UPLINK }
}

fn paths(senders: &[u8], receivers: &[u8]) -> Vec<Path> {
    let pairs =
        senders.iter().flat_map(|&from| receivers.iter().flat_map(move |&to| [v4(from, to), v6(from, to)]));
    pairs.filter(|path| path.from != path.to).collect()
}

/// What passes a firewall that allows everything.
fn ordinary_frames(path: Path) -> Vec<Vec<u8>> {
    vec![
        path.syn(22),
        path.tcp(22, 23, ACK),
        path.udp(22, 23),
        path.udp(23, 22),
        path.ping(1),
        path.pong(1),
        path.unreachable(&path.back().syn(22)),
        path.ip(47, 6, vec![0; 8]),
        path.ip(112, 6, vec![0; 8]),
        path.ethernet(0x88b5, &[0; 8]),
        v4(path.from, path.to).arp(ARP, path.from),
    ]
}

/// What it still drops between guests, as the manual lists it.
fn exceptions(from: u8, to: u8) -> Vec<Vec<u8>> {
    let path = v4(from, to);
    let mut damaged = path.udp(22, 23);
    *damaged.last_mut().unwrap() ^= 1;
    vec![
        // Forged addresses.
        path.arp(ARP, OUTSIDE),
        // A guest as a router.
        path.udp(68, 67),
        path.udp(67, 68),
        v6(from, to).neighbour(134, "::"),
        // Packets whose ports are hidden.
        fragment(path.syn(22)),
        fragment(path.udp(22, 23)),
        tagged(tagged(path.syn(22))),
        damaged,
    ]
}

/// Checks a law, and then that it fails with this message if the switch lacks some flows.
fn check<Case: Strategy>(
    cases: Case,
    law: impl Fn(&mut Switch, Case::Value) -> TestCaseResult,
    planted_bug: fn(&Flow) -> bool,
    message: &str,
) {
    let switch = RefCell::new(Switch::with(&policy(json!({}))));
    let run = |case| {
        switch.borrow_mut().reset();
        law(&mut switch.borrow_mut(), case)
    };
    let config = ProptestConfig { failure_persistence: None, ..ProptestConfig::default() };
    TestRunner::new(ProptestConfig { cases: config.cases.div_ceil(16), ..config.clone() })
        .run(&cases, run)
        .unwrap();

    switch.borrow_mut().omits = planted_bug;
    let config = ProptestConfig { cases: 200, max_shrink_iters: 0, ..config };
    let found =
        TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha)).run(&cases, run);
    assert!(matches!(&found, Err(TestError::Fail(why, _)) if why.message().contains(message)), "{found:?}");
}
