//! The flows that find the groups of both ends, and the port of an address that moves between ports.

use std::collections::{BTreeMap, BTreeSet};

use asterism_openflow::{
    Action::{self, Call, Move, Set},
    Field, Learn, Match, Spec,
};

use super::{LOCATION_COOKIE, Table, Vm, layout::*, packet::*};
use crate::policy::Station;

/// Both as in a learning switch.
const MAX_LOCATIONS: u32 = 8192;
const LOCATION_S: u16 = 300;

const READ_VLAN: Action = Move { from: Field::VlanTci, to: VLAN, bits: 12 };
pub const FIND_SOURCE: [Action; 3] = [Call(SOURCE), Call(SOURCE_PORT), Call(SOURCE_PREFIX)];
pub const FIND_TARGET: [Action; 5] =
    [Call(TARGET), READ_VLAN, Call(LOCATIONS), Call(TARGET_PORT), Call(TARGET_PREFIX)];

/// The flags of a VM as a receiver.
pub fn role(station: &Station) -> Match {
    if station.is_router { both(TO_ROUTER, not(TO_GUEST)) } else { both(TO_GUEST, not(TO_ROUTER)) }
}

impl Table<'_> {
    pub(super) fn groups(&mut self) {
        let (outside, find_outside) = (self.policy.outside, self.find_outside());
        for (mac, station) in &self.policy.stations {
            let source = address(Field::EthSrc, *mac);
            self.add(SOURCE, GENERAL, &[source], &[Set(SOURCE_GROUPS.is(station.groups))]);
            let mut actions = vec![Set(TARGET_GROUPS.is(station.groups))];
            actions.extend(station.is_member.then(|| Set(role(station))));
            if station.is_outside() && outside != 0 {
                self.add(
                    SOURCE,
                    SPECIFIC,
                    &[source, not(FROM_GUEST)],
                    &[Set(SOURCE_GROUPS.is(station.groups | outside))],
                );
                actions.extend(find_outside.iter().cloned());
            }
            self.add(TARGET, GENERAL, &[address(Field::EthDst, *mac)], &actions);
        }
        if outside == 0 {
            self.add(SOURCE, OTHERWISE, &[], &[Set(SOURCE_GROUPS.is(0))]);
        } else {
            // A VM that no leader has recorded has an unknown address too, but its port shows what it is.
            self.add(SOURCE, OTHERWISE, &[FROM_GUEST], &[Set(SOURCE_GROUPS.is(0))]);
            self.add(SOURCE, OTHERWISE, &[not(FROM_GUEST)], &[Set(SOURCE_GROUPS.is(outside))]);
            self.add(TARGET, OTHERWISE, &[], &find_outside);
            self.add(TARGET_OUTSIDE, GENERAL, &[SCRATCH.is(0)], &[Set(TARGET_GROUPS.has(outside))]);
        }
        for is_guest in [true, false] {
            let prefixes = self.policy.prefixes_for(is_guest);
            for prefix in prefixes.all() {
                let (family, bits) = (Family::of(prefix.address()), prefixes.groups_around(prefix));
                for (table, groups, field, guest) in [
                    (SOURCE_PREFIX, SOURCE_GROUPS, family.source, FROM_GUEST),
                    (TARGET_PREFIX, TARGET_GROUPS, family.target, TO_GUEST),
                ] {
                    let matches =
                        [family.ip, within(field, prefix), if is_guest { guest } else { not(guest) }];
                    self.add(table, prefix.length().into(), &matches, &[Set(groups.has(bits))]);
                }
            }
        }
    }

    /// The actions for a target that is no known VM. It is outside, unless a port that no leader has seen has
    /// its address.
    fn find_outside(&self) -> Vec<Action> {
        let pinned = self.fails_open().then_some(Call(PINNED_OWNER));
        [Set(SCRATCH.is(0))].into_iter().chain(pinned).chain([Call(TARGET_OUTSIDE)]).collect()
    }

    /// All that passes a VM's port has its groups, whatever its MAC address.
    pub(super) fn local_groups(&mut self, vms: &[Vm]) {
        let unrecorded = vms.iter().filter(|vm| !vm.station.is_member).map(|vm| (vm.mac, &vm.station));
        for (mac, station) in BTreeMap::from_iter(unrecorded) {
            let actions = [Set(TARGET_GROUPS.is(station.groups)), Set(role(station))];
            self.add(TARGET, SPECIFIC, &[address(Field::EthDst, mac)], &actions);
        }
        let movable = BTreeSet::from_iter(vms.iter().flat_map(|vm| &vm.further).copied());
        for vm in vms {
            let (here, groups) = (LOCATION.is(vm.port.into()), vm.station.groups);
            let mut located = vec![Set(both(LOCATED, role(&vm.station)))];
            if groups != 0 && vm.has_several_macs() {
                self.add(SOURCE_PORT, GENERAL, &[from_port(vm.port)], &[Set(SOURCE_GROUPS.has(groups))]);
                located.push(Set(TARGET_GROUPS.has(groups)));
            }
            for mac in vm.macs().filter(|mac| movable.contains(mac)) {
                self.add(TARGET_PORT, SPECIFIC, &[here, address(Field::EthDst, mac)], &located);
            }
            if vm.station.is_router {
                self.add(TARGET_PORT, GENERAL, &[here, not(TO_GUEST), not(TO_ROUTER)], &located);
            }
        }
        for mac in movable {
            self.add(LEARN, SPECIFIC, &[address(Field::EthSrc, mac)], &learn_location());
        }
        if vms.iter().any(|vm| vm.station.is_router) {
            self.add(LEARN, GENERAL, &[not(FROM_MEMBER)], &learn_location());
        }
    }
}

fn learn_location() -> [Action; 2] {
    let learn = Learn {
        table: LOCATIONS,
        priority: GENERAL,
        cookie: LOCATION_COOKIE,
        limit: MAX_LOCATIONS,
        lifetime_s: LOCATION_S,
        result: None,
        specs: vec![
            Spec::Equals { field: VLAN, from: VLAN },
            Spec::Equals { field: Field::EthDst, from: Field::EthSrc },
            Spec::Load { field: LOCATION, from: Field::InPort },
        ],
    };
    [READ_VLAN, Action::Learn(Box::new(learn))]
}
