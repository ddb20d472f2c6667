//! The flows that stop a guest's flood at its port, without a controller.

use asterism_openflow::{
    Action::{self, Call, Recirculate, Set},
    Field, Flow, Learn, Meter,
};

use super::{
    Table, Vm,
    layout::*,
    packet::*,
    records::{copy, drop_as},
};
use crate::DropReason;

/// How long a port is blocked, and how long an address counts.
const HOLD_S: u16 = 10;

/// A switch limits the learned flows of one cookie.
pub fn recent_macs_cookie(port: u16) -> u64 {
    0xa5_0000 + u64::from(port)
}

impl Table<'_> {
    pub(super) fn limits(&mut self, vms: &[Vm]) {
        let policy = self.policy;
        let Some(limits) = &policy.firewall.policy().limits else { return };
        self.route(HOLDS, OTHERWISE, &[], &[RATES]);
        self.route(RATES, OTHERWISE, &[], &[VLAN_IN]);
        self.route(OWN_MAC, OTHERWISE, &[], &[OTHER_MAC]);
        self.add(MAC_COUNT, GENERAL, &[SCRATCH.has(1)], &[Set(SCRATCH.is(0)), Call(VLAN_IN)]);
        let reason = DropReason::TooManyMacs;
        self.add(MAC_COUNT, OTHERWISE, &[], &[vec![hold(HOLDS, reason)], drop_as(reason)].concat());
        for vm in vms.iter().filter(|vm| !policy.is_exempt(vm.mac)) {
            let port = from_port(vm.port);
            // A meter acts after a cache miss. With the second lookup, only frames that pass can cause one.
            let meter = Meter { id: vm.port.into(), packets_per_s: limits.max_broadcasts };
            self.flows
                .push(Flow::new(RATES, SPECIFIC, vec![port, MULTICAST], vec![Recirculate]).metered(meter));
            self.route(RATES, GENERAL, &[port], &[OWN_MAC]);
            for mac in vm.macs() {
                self.route(OWN_MAC, GENERAL, &[port, address(Field::EthSrc, mac)], &[VLAN_IN]);
            }
            let count = Learn {
                table: RECENT_MACS,
                priority: GENERAL,
                cookie: recent_macs_cookie(vm.port),
                limit: limits.max_macs,
                lifetime_s: HOLD_S,
                result: Some(SCRATCH),
                specs: vec![copy(Field::InPort), copy(Field::EthSrc)],
            };
            self.add(OTHER_MAC, GENERAL, &[port], &[Action::Learn(Box::new(count)), Call(MAC_COUNT)]);
        }
    }
}

/// The learned flow matches only the port, so that one cached flow drops all that follows.
pub(super) fn hold(table: u8, reason: DropReason) -> Action {
    let learn = Learn {
        table,
        priority: GENERAL,
        cookie: reason.cookie(),
        limit: u32::MAX,
        lifetime_s: HOLD_S,
        result: None,
        specs: vec![copy(Field::InPort)],
    };
    Action::Learn(Box::new(learn))
}
