//! Loops and floods on a real switch, whose clock stands still.

use asterism_firewall::{DropReason, Policy, compile, with_loop_guard};
use serde_json::json;

use crate::{
    fixture::*,
    frame::*,
    switch::Switch,
    traffic::{ARP, TO_DB},
};

fn limited(mode: &str) -> (Switch, Policy) {
    let limits = json!({ "max_broadcasts": 20, "max_macs": "3", "exempt": ["vm:near"] });
    let policy = policy(json!({ "mode": mode, "default": "allow", "limits": limits }));
    let mut switch = Switch::with(&policy);
    switch.command(&["time/stop"]);
    // The meters of older switches begin without a burst.
    switch.command(&["time/warp", "1000", "1000"]);
    (switch, policy)
}

/// An audit only reports too many addresses.
#[test]
fn a_loop_or_too_many_addresses_block_even_a_router() {
    for mode in ["enforce", "audit"] {
        for (last, reason) in [(FAR, DropReason::Loop), (33, DropReason::TooManyMacs)] {
            let (mut switch, policy) = limited(mode);
            switch.install_flows(with_loop_guard(compile(&policy, &ports()), &policy, &ports()));
            let mut passes = |from| switch.send_at(ROUTER, &v4(from, DB).syn(22)).contains(&DB);
            assert!([30, 31, 32, 30].into_iter().all(&mut passes));
            assert_eq!([last, ROUTER].map(passes), [mode == "audit" && reason != DropReason::Loop; 2]);
            assert!(switch.send(&v4(WEB, DB).syn(22)).contains(&DB));
            let held = switch.counters(&policy).held;
            assert_eq!(Vec::from_iter(held.iter().map(|it| (it.port, it.reason))), [(ROUTER.into(), reason)]);
            switch.command(&["time/warp", "12000", "1000"]);
            switch.clear_cache();
            assert!(switch.send(&v4(ROUTER, DB).syn(22)).contains(&DB));
        }
    }
}

#[test]
fn an_arp_scan_loses_its_excess_unless_its_vm_is_exempt() {
    for mode in ["enforce", "audit"] {
        let (mut switch, _) = limited(mode);
        let [scanner, exempt] = [WEB, NEAR].map(|vm| {
            let requests =
                (0..60).map(|host| v4(vm, BROADCAST).towards(&format!("10.0.0.{host}")).arp(ARP, vm));
            requests.filter(|request| switch.send(request).contains(&DB)).count()
        });
        let [dropped] = Vec::from_iter(switch.meters().dropped())[..] else {
            panic!("one port is above its rate")
        };
        // Older switches add a second's rate to the burst.
        assert!(dropped.port == u16::from(WEB) && (30..=50).contains(&dropped.packets), "{dropped:?}");
        let lost = if mode == "audit" { 0 } else { dropped.packets as usize };
        assert_eq!([scanner + lost, exempt], [60; 2]);

        switch.install(&policy(json!({ "limits": {} })), &ports());
        switch.command(&["time/warp", "1000", "1000"]);
        assert!((0..60).all(|_| switch.send(&v4(WEB, BROADCAST).udp(6000, 5000)) == TO_DB));
        switch.install(&policy(json!({})), &ports());
        assert!(switch.meters().0.keys().all(|id| *id > UPLINK.into()), "only those for connections stay");
    }
}
