//! A small network. A machine's number is its port, and the end of its MAC and IP addresses.

use asterism_firewall::{Policy, Ports, zone};
use asterism_model::firewall::{Admission, Firewall, FirewallMode, Mac, Member};
use serde_json::{Value, json};

pub const WEB: u8 = 1;
pub const DB: u8 = 2;
pub const NEAR: u8 = 3;
pub const ROUTER: u8 = 4;
/// Ports that no leader has seen.
pub const NEW: [u8; 2] = [5, 6];
pub const UPLINK: u8 = 7;
/// A VM on another host.
pub const FAR: u8 = 8;
/// A machine behind a gateway.
pub const OUTSIDE: u8 = 9;
/// An address that moves between routers.
pub const VIRTUAL: u8 = 20;
pub const BROADCAST: u8 = 255;

pub fn mac(machine: u8) -> Mac {
    Mac(if machine == BROADCAST { [0xff; 6] } else { [2, 0, 0, 0, 0, machine] })
}

pub fn port(machine: u8) -> u8 {
    machine.min(UPLINK)
}

pub fn ports() -> Ports {
    let vms = (WEB..=ROUTER).map(|vm| (u16::from(vm), Admission::Member(mac(vm)))).collect();
    Ports {
        uplink: UPLINK.into(),
        zone: zone(1),
        vms,
        vlans: [].into(),
        waiting: [].into(),
        protected: [].into(),
    }
}

/// From `NAME ACTION FROM TO SERVICE...`.
pub fn rule(text: &str) -> Value {
    let words: Vec<_> = text.split(' ').collect();
    json!({ "name": words[0], "action": words[1], "from": words[2], "to": words[3], "ports": &words[4..] })
}

/// The example, with some keys replaced.
pub fn firewall(changes: Value) -> Firewall {
    let rules = [
        "sql allow tag:web vm:db tcp/5432",
        "data allow tag:web vm:db udp/5000-5001",
        "ping allow tag:web vm:db icmp",
        "site allow office tag:web tcp/8000-8099",
    ];
    let mut policy = json!({
        "mode": "enforce",
        "default": "deny",
        "fail": "open",
        "routers": ["vm:router"],
        "groups": { "office": ["10.9.0.0/16"] },
        "rules": rules.map(rule),
    });
    policy.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    let vms = [(WEB, "web"), (DB, "db"), (NEAR, "near"), (ROUTER, "router"), (FAR, "far")];
    let members = vms.map(|(vm, name)| {
        let tags = [WEB, FAR].contains(&vm).then(|| "web".to_owned()).into_iter().collect();
        (mac(vm), Member { vm: name.to_owned(), tags, ..Member::default() })
    });
    let firewall = Firewall::new(serde_json::from_value(policy).unwrap(), members.into());
    firewall.policy().check().unwrap();
    firewall
}

pub fn with_mode(firewall: &Firewall, mode: FirewallMode) -> Policy {
    let mut written = (**firewall.policy()).clone();
    written.mode = mode;
    Policy::of(&firewall.with_policy(written))
}

pub fn policy(changes: Value) -> Policy {
    Policy::of(&firewall(changes))
}
