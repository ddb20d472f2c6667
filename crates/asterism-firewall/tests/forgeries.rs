//! VMs that forged addresses cut off, and VMs that only send stray frames, on a switch whose clock stands
//! still.

use std::time::Duration;

use asterism_firewall::{Forgeries, Forgery, Policy, is_learned};
use asterism_model::firewall::Firewall;
use asterism_openflow::Request;
use serde_json::json;

use crate::{fixture::*, frame::*, switch::Switch, traffic::ARP};

const RARP: u16 = 0x8035;
const STEP_S: u64 = 5;
const LEASE: &str = "192.168.7.22";

/// A switch and its leader. All frames come from the port of `web`, which has listed addresses.
struct Bridge {
    switch: Switch,
    firewall: Firewall,
    leader: Forgeries,
    now: Duration,
}

impl Bridge {
    fn new() -> Self {
        let addresses = json!({ "vm:web": ["192.168.7.1", "fd07::1"] });
        let firewall = firewall(json!({ "default": "allow", "addresses": addresses }));
        let mut switch = Switch::with(&Policy::of(&firewall));
        switch.command(&["time/stop"]);
        Self { switch, firewall, leader: Forgeries::default(), now: Duration::ZERO }
    }

    fn reset(&mut self) {
        self.switch.reset();
        self.switch.install(&Policy::of(&self.firewall), &ports());
    }

    /// Sends these frames before each dump. Returns what the dumps have found.
    fn run(&mut self, seconds: u64, frames: &[Vec<u8>]) -> Vec<Option<Forgery>> {
        let step = |_| {
            frames.iter().for_each(|frame| drop(self.switch.send_at(WEB, frame)));
            self.switch.clear_cache();
            self.switch.command(&["time/warp", &(STEP_S * 1000).to_string(), "1000"]);
            self.now += Duration::from_secs(STEP_S);
            let found = self.leader.observe(&self.firewall, &ports(), &self.switch.dump(None), self.now);
            self.switch.change(&Vec::from_iter(found.closed.iter().map(Request::DeleteExactly)));
            found.cut_off.get(&WEB.into()).copied()
        };
        (0..seconds / STEP_S).map(step).collect()
    }

    fn after(&mut self, seconds: u64, frames: &[Vec<u8>]) -> Option<Forgery> {
        self.run(seconds, frames).pop().unwrap()
    }

    fn stays_quiet(&mut self, seconds: u64, frames: &[Vec<u8>]) -> bool {
        self.run(seconds, frames).iter().all(Option::is_none)
    }
}

fn own() -> Vec<u8> {
    v4(WEB, DB).ping(1)
}

fn dhcp(from: u8) -> Vec<u8> {
    v4(from, BROADCAST).using("0.0.0.0").udp(68, 67)
}

fn forgery(machine: u8, ip: &str) -> Option<Forgery> {
    Some(Forgery { mac: mac(machine), ip: ip.parse().ok() })
}

/// What a guest and its hypervisor send whether the guest has a network or not.
fn background(from: u8) -> Vec<Vec<u8>> {
    vec![
        v4(from, BROADCAST).arp(RARP, from),
        v4(from, BROADCAST).using("0.0.0.0").arp(ARP, from),
        v4(from, BROADCAST).using("169.254.1.1").udp(5353, 5353),
        v6(from, BROADCAST).using("fe80::1").neighbour(135, "fe80::2"),
        v6(from, BROADCAST).using("::").neighbour(135, "fe80::1"),
    ]
}

#[test]
fn a_vm_that_only_uses_a_forged_address_is_named_until_its_frames_pass() {
    let mut bridge = Bridge::new();
    for (frame, expected) in [
        (v4(VIRTUAL, DB).using("192.168.7.1").ping(1), forgery(VIRTUAL, "192.168.7.1")),
        (v4(WEB, BROADCAST).using(LEASE).arp(ARP, WEB), forgery(WEB, LEASE)),
        (v4(WEB, DB).using(LEASE).syn(22), forgery(WEB, LEASE)),
        (v6(WEB, DB).using("fd07::22").ping(1), forgery(WEB, "fd07::22")),
        (dhcp(VIRTUAL), forgery(VIRTUAL, "")),
    ] {
        bridge.reset();
        let frames = [vec![frame; 2], background(WEB), vec![dhcp(WEB)]].concat();
        assert_eq!(bridge.after(35, &frames), expected);
        bridge.leader = Forgeries::default();
        assert_eq!(bridge.after(5, &[]), expected, "a new leader, and a VM that has given up");
        assert_eq!(bridge.after(5, &[own()]), None);
    }
}

#[test]
fn neither_time_nor_an_earlier_stray_address_hides_a_vm_and_an_admission_ends_its_case() {
    let mut bridge = Bridge::new();
    bridge.run(5, &[own(), v4(WEB, DB).using("172.17.0.2").ping(1)]);
    assert_eq!(bridge.after(60, &vec![v4(WEB, DB).using(LEASE).ping(1); 2]), forgery(WEB, LEASE));
    bridge.switch.command(&["time/warp", "7200000"]);
    assert_eq!(bridge.after(5, &[]), forgery(WEB, LEASE));
    bridge.firewall = firewall(json!({ "addresses": { "vm:web": [LEASE] } }));
    assert_eq!(bridge.after(5, &[]), None);
    assert!(!bridge.switch.dump(Some(63)).iter().any(is_learned));
}

#[test]
fn stray_frames_of_a_vm_that_works_are_no_finding() {
    let mut bridge = Bridge::new();
    let container = vec![v4(VIRTUAL, BROADCAST).arp(ARP, VIRTUAL); 2];
    for (name, first, later) in [
        ("announcements and link-local addresses", vec![], background(VIRTUAL)),
        ("DHCP probes of an idle VM", vec![own()], vec![dhcp(VIRTUAL); 2]),
        ("one burst of an idle VM", [&container[..]; 5].concat(), vec![]),
        ("a container", vec![], [container.clone(), vec![own()]].concat()),
    ] {
        bridge.reset();
        assert!(bridge.stays_quiet(5, &first) && bridge.stays_quiet(40, &later), "{name}");
    }
    assert!(bridge.stays_quiet(290, &container), "the container's VM pauses");
    assert_eq!(bridge.after(50, &container), forgery(VIRTUAL, "192.168.7.20"), "it never sends again");
}

#[test]
fn a_guest_has_one_case_however_many_addresses_it_uses() {
    let mut bridge = Bridge::new();
    bridge.run(5, &Vec::from_iter((30..90).map(|from| v4(from, DB).ping(1))));
    let flows = [63, 65].map(|table| bridge.switch.dump(Some(table))).concat();
    let learned = flows.iter().filter(|flow| is_learned(flow)).count();
    assert!((4..=6).contains(&learned), "{learned}");
}
