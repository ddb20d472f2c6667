//! The flows that choose the receivers of a frame.
//!
//! A learning switch would flood frames to VMs that the rules exclude. Each frame also goes to the uplink: a
//! migrating VM has ports on two hosts, and the tunnels' bridge knows where it is.

use std::collections::{BTreeMap, BTreeSet};

use asterism_openflow::{
    Action::{self, Call, Move, Normal, OutputTo, PopVlan, Set},
    Field,
};

use super::{
    Ports, Table, Vm,
    groups::{FIND_SOURCE, FIND_TARGET, role},
    layout::*,
    packet::*,
    vlans::TAGGED,
};

/// The actions of one flow must fit into a message.
const RECEIVERS_PER_FLOW: usize = 100;

impl Table<'_> {
    pub(super) fn delivery(&mut self, ports: &Ports, vms: &[Vm]) {
        self.add(TO_UPLINK, GENERAL, &[not(AUDITED)], &[self.send(ports.uplink)]);
        self.add(TO_UPLINK, SPECIFIC, &[from_port(ports.uplink)], &[]);
        let to_uplink = vec![Call(TO_UPLINK)];
        let to_routers = self.receivers(vms.iter().filter(|vm| vm.station.is_router));
        let to_guests = self.receivers(vms.iter().filter(|vm| !vm.station.is_router));
        let [to_pinned_owner, to_pinned_router] = [PINNED_OWNER, PINNED_ROUTER].map(|table| {
            if self.fails_open() {
                vec![Set(SCRATCH.is(0)), Call(table), Call(TO_PINNED)]
            } else {
                Vec::new()
            }
        });

        self.add(
            DECIDE,
            OTHERWISE,
            &[],
            &[&FIND_SOURCE[..], &FIND_TARGET, &[Call(JUDGE), Call(VERDICT)]].concat(),
        );
        let undecided = [Set(MULTICAST_DECISION.is(NO_RULE_ID.into()))];
        let to_each =
            [&FIND_SOURCE[..], &undecided, &to_routers, &to_guests, &to_uplink, &[Call(MULTICAST_VERDICT)]];
        self.add(DECIDE, GENERAL, &[MULTICAST], &to_each.concat());
        let to_routers = [to_routers, to_pinned_router].concat();
        self.add(
            DECIDE,
            SPECIFIC,
            &[MULTICAST, is(Kind::DhcpRequest)],
            &[&to_routers[..], &to_uplink].concat(),
        );

        if !to_routers.is_empty() {
            self.add(TO_UNKNOWN, GENERAL, &[not(TO_GUEST), not(TO_ROUTER)], &[Action::Clone(to_routers)]);
            self.add(TO_UNKNOWN, SPECIFIC, &[LOCATION.is(ports.uplink.into())], &[]);
        }
        self.add(DELIVER, OTHERWISE, &[], &[vec![Call(OWNERS)], to_pinned_owner, to_uplink].concat());
        self.owners(ports, vms);
        if self.fails_open() {
            self.unseen_ports(ports);
        }
    }

    /// Returns the actions that ask the rules for these VMs: once for all that have the same groups.
    fn receivers<'a>(&mut self, vms: impl Iterator<Item = &'a Vm>) -> Vec<Action> {
        let mut vms = Vec::from_iter(vms);
        vms.sort_by_key(|vm| vm.station.groups);
        let mut calls = Vec::new();
        for some in vms.chunks(RECEIVERS_PER_FLOW) {
            let mut actions = vec![Set(role(&some[0].station))];
            for alike in some.chunk_by(|one, other| one.station.groups == other.station.groups) {
                actions.extend([
                    Set(TARGET_GROUPS.is(alike[0].station.groups)),
                    Call(TARGET_PREFIX),
                    Call(JUDGE),
                ]);
                // Only routers get unicast from here.
                actions.extend(
                    alike.iter().flat_map(|vm| if vm.station.is_router { unicast(vm) } else { output(vm) }),
                );
            }
            let first_port = SCRATCH.is(some[0].port.into());
            self.add(RECEIVERS, GENERAL, &[first_port], &actions);
            calls.extend([Set(first_port), Call(RECEIVERS)]);
        }
        calls
    }

    /// A further address is where it was last used, or else at all ports that may use it.
    fn owners(&mut self, ports: &Ports, vms: &[Vm]) {
        let mut owners = BTreeMap::<_, Vec<Action>>::new();
        for vm in vms {
            vm.macs().for_each(|mac| owners.entry(mac).or_default().extend(unicast(vm)));
        }
        for (mac, outputs) in owners {
            self.add(OWNERS, GENERAL, &[address(Field::EthDst, mac)], &outputs);
        }
        for &mac in BTreeSet::from_iter(vms.iter().flat_map(|vm| &vm.further)) {
            // The VM of that address may just have migrated here.
            let outputs = Vec::from_iter(vms.iter().filter(|vm| vm.mac == mac).flat_map(unicast));
            self.add(
                OWNERS,
                SPECIFIC,
                &[address(Field::EthDst, mac), LOCATION.is(ports.uplink.into())],
                &outputs,
            );
        }
        self.add(
            OWNERS,
            EXCEPTION,
            &[LOCATED],
            &[Move { from: LOCATION, to: SCRATCH, bits: 32 }, Call(OUTPUT)],
        );
    }

    /// Only the switch knows these ports, so it floods what needs no rule. It expects the frame as it came.
    fn unseen_ports(&mut self, ports: &Ports) {
        self.route(DECIDE, SPECIFIC, &[MULTICAST, is(Kind::Free)], &[FLOOD]);
        self.add(FLOOD, SPECIFIC, &[not(AUDITED), TAG_ADDED, TAGGED], &[PopVlan, Normal]);
        self.add(FLOOD, GENERAL, &[not(AUDITED)], &[Normal]);
        // What was learned about a port ends when a leader knows it.
        for port in ports.vms.keys().chain([&0, &ports.uplink]) {
            self.add(TO_PINNED, GENERAL, &[SCRATCH.is((*port).into())], &[]);
        }
        self.add(TO_PINNED, OTHERWISE, &[not(AUDITED)], &[OutputTo(SCRATCH)]);
    }
}

fn output(vm: &Vm) -> Vec<Action> {
    vec![Set(SCRATCH.is(vm.port.into())), Call(OUTPUT)]
}

/// The same for a frame that may be a unicast.
fn unicast(vm: &Vm) -> Vec<Action> {
    if vm.is_waiting {
        vec![Set(SCRATCH.is(vm.port.into())), Call(WAITING), Call(OUTPUT)]
    } else {
        output(vm)
    }
}
