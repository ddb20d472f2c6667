//! The flows that decide who may send as whom.

use std::collections::BTreeSet;

use asterism_model::firewall::Selector;
use asterism_openflow::{
    Action::{self, Call, Set},
    Field, Learn, Match, Spec, digest,
};

use super::{
    LOCAL_PORT, PIN_COOKIE, Ports, Table, Vm,
    layout::*,
    packet::*,
    records::{drop_as, forged},
    waiting::end_wait,
};
use crate::DropReason;

const NEIGHBOUR_ADVERTISEMENT: u8 = 136;
/// The entries of `addresses` that count for one VM. Each takes two lookups for a frame.
const MAX_DECLARATIONS: usize = 256;

impl Table<'_> {
    pub(super) fn ports(&mut self, ports: &Ports, vms: &[Vm]) {
        self.add(
            PORTS,
            GENERAL,
            &[from_port(ports.uplink)],
            &[Set(FROM_UPLINK), Call(SENDER), Call(LEARN), Call(GUARD)],
        );
        let mut cut_off = BTreeSet::from_iter(ports.vms.keys().copied().chain([LOCAL_PORT]));
        for vm in vms {
            cut_off.remove(&vm.port);
            let port = from_port(vm.port);
            let mut arrive = Vec::from_iter(vm.is_waiting.then(end_wait));
            arrive.extend(ports.protected.contains(&vm.port).then_some(Set(FROM_PROTECTED)));
            if vm.station.is_router {
                self.add(PORTS, GENERAL, &[port], &[&arrive[..], &[Call(LEARN), Call(CLASSIFY)]].concat());
                continue;
            }
            // A guest stays one, also with a further address that is a router's.
            let enter = [&arrive[..], &[Call(SENDER), Set(FROM_GUEST), Call(LEARN), Call(GUARD)]].concat();
            for mac in vm.macs() {
                self.add(PORTS, SPECIFIC, &[port, address(Field::EthSrc, mac)], &enter);
                // CARP and load balancers announce a further address from that of the interface.
                for source in BTreeSet::from([mac, vm.mac]) {
                    let arp = [port, ARP, address(Field::EthSrc, source), address(Field::ArpSha, mac)];
                    self.add(PORTS, OVERRIDE, &arp, &enter);
                }
            }
            self.add(PORTS, EXCEPTION, &[port, ARP], &drop_as(DropReason::ForeignMac));
            self.add(PORTS, GENERAL, &[port], &drop_as(DropReason::ForeignMac));
        }
        for port in cut_off {
            self.add(PORTS, GENERAL, &[from_port(port)], &drop_as(DropReason::CutOff));
        }
        if self.fails_open() {
            self.add(PORTS, OTHERWISE, &[], &[Set(FROM_GUEST), Call(SENDER), Call(PINS), Call(FIRST_USE)]);
            self.first_use();
        } else {
            self.add(PORTS, OTHERWISE, &[], &drop_as(DropReason::CutOff));
        }
    }

    /// A port that no leader has seen keeps the first MAC address that it uses.
    fn first_use(&mut self) {
        const OTHER: u128 = 1;
        const SAME: u128 = 2;
        let learn = |table, priority, specs: &[Spec]| {
            // A port learns once, so this limit is never reached.
            let (limit, specs) = (u32::MAX, specs.to_vec());
            Action::Learn(Box::new(Learn {
                table,
                priority,
                cookie: PIN_COOKIE,
                limit,
                lifetime_s: 0,
                result: None,
                specs,
            }))
        };
        let [port, source] = [Field::InPort, Field::EthSrc].map(|field| Spec::Equals { field, from: field });
        let name_port = Spec::Load { field: SCRATCH, from: Field::InPort };
        let actions = [
            learn(PINNED_ROUTER, GENERAL, &[name_port]),
            learn(PINS, SPECIFIC, &[port, source, Spec::Set(SCRATCH, SAME)]),
            learn(PINS, GENERAL, &[port, Spec::Set(SCRATCH, OTHER)]),
            learn(
                PINNED_OWNER,
                GENERAL,
                &[Spec::Equals { field: Field::EthDst, from: Field::EthSrc }, name_port],
            ),
            // A leader may see the port before its counter shows this frame.
            end_wait(),
            Call(GUARD),
        ];
        self.route(FIRST_USE, SPECIFIC, &[SCRATCH.is(SAME)], &[GUARD]);
        self.add(FIRST_USE, SPECIFIC, &[SCRATCH.is(OTHER)], &drop_as(DropReason::ForeignMac));
        self.add(FIRST_USE, GENERAL, &[not(FROM_GUEST)], &actions);
        self.add(FIRST_USE, GENERAL, &[FROM_GUEST], &actions[1..]);
    }

    /// These go by MAC address, so they also hold for frames from a host that has lost its flows.
    pub(super) fn senders(&mut self) {
        for (mac, station) in &self.policy.stations {
            let mut actions = Vec::new();
            if station.is_member {
                actions.push(Set(both(
                    FROM_MEMBER,
                    if station.is_router { not(FROM_GUEST) } else { FROM_GUEST },
                )));
            }
            if !station.declared_by.is_empty() {
                actions.push(Set(both(UNDECLARED_SOURCE, UNDECLARED_CLAIM)));
            }
            for selector in station.declared_by.iter().take(MAX_DECLARATIONS) {
                actions.extend([Set(declaration(selector)), Call(OWN_SOURCE), Call(OWN_CLAIM)]);
            }
            self.add(SENDER, GENERAL, &[address(Field::EthSrc, *mac)], &actions);
        }
        let (source, claim) = ([Set(not(UNDECLARED_SOURCE))], [Set(not(UNDECLARED_CLAIM))]);
        for (selector, prefixes) in &self.policy.declared {
            let key = declaration(selector);
            for &prefix in prefixes {
                let family = Family::of(prefix.address());
                self.add(OWN_SOURCE, SPECIFIC, &[key, family.ip, within(family.source, prefix)], &source);
                if prefix.address().is_ipv4() {
                    self.add(OWN_SOURCE, SPECIFIC, &[key, ARP, within(Field::ArpSpa, prefix)], &source);
                } else {
                    let own = [key, within(Field::NdTarget, prefix)];
                    self.add(OWN_CLAIM, SPECIFIC, &V6.icmp(NEIGHBOUR_ADVERTISEMENT, &own), &claim);
                }
            }
        }
        // Guests choose their link-local addresses at random.
        let link_local = |field: Field| field.prefix(0xfe80 << 112, 10);
        self.add(OWN_SOURCE, GENERAL, &[V6.ip, link_local(V6.source)], &source);
        self.add(
            OWN_CLAIM,
            GENERAL,
            &V6.icmp(NEIGHBOUR_ADVERTISEMENT, &[link_local(Field::NdTarget)]),
            &claim,
        );
        // What a guest sends before it has an address: probes, DHCP, multicast reports and solicitations.
        self.add(OWN_SOURCE, GENERAL, &[ARP, Field::ArpSpa.is(0)], &source);
        self.add(OWN_SOURCE, GENERAL, &V4.udp(V4.dhcp_server, &[V4.source.is(0)]), &source);
        self.add(OWN_SOURCE, GENERAL, &[V4.ip, IGMP, V4.source.is(0)], &source);
        for kind in [131, 133, 135, 143] {
            self.add(OWN_SOURCE, GENERAL, &V6.icmp(kind, &[V6.source.is(0)]), &source);
        }
    }

    pub(super) fn guards(&mut self) {
        // What the evaluator can explain is recorded as an attempt.
        let recorded = [forged(), Call(COUNT), Call(DROP)];
        let undeclared = drop_as(DropReason::UndeclaredAddress);
        self.add(GUARD, EXCEPTION, &[ARP, UNDECLARED_SOURCE], &undeclared);
        self.add(GUARD, SPECIFIC, &V6.icmp(NEIGHBOUR_ADVERTISEMENT, &[UNDECLARED_CLAIM]), &undeclared);
        for family in &FAMILIES {
            self.add(
                GUARD,
                EXCEPTION,
                &[family.ip, UNDECLARED_SOURCE],
                &[&recorded[..], &[Call(FORGED)]].concat(),
            );
            // Clients take an offer from any port.
            self.add(GUARD, GENERAL, &family.udp(family.dhcp_client, &[FROM_GUEST]), &recorded);
            for kind in family.routing {
                self.add(GUARD, GENERAL, &family.icmp(kind, &[FROM_GUEST]), &drop_as(DropReason::NotRouter));
            }
        }
        self.route(GUARD, OTHERWISE, &[], &[GENUINE, CLASSIFY]);
    }
}

fn declaration(selector: &Selector) -> Match {
    DECLARATION.is(digest(selector.to_string().as_bytes()).into())
}
