//! The flows that count attempts, and make the switch record all that the firewall drops.

use std::collections::BTreeSet;

use asterism_openflow::{
    Action::{self, Call, Set},
    Field, Flow, Learn, Match, Spec,
};

use super::{
    MAX_CONNECTIONS_PER_S, MAX_PORTS, MAX_REFUSALS, MULTICAST_REFUSAL_COOKIE, Ports, REFUSAL_COOKIE,
    REFUSAL_S, Table, Vm, layout::*, packet::*,
};
use crate::{Counters, DropReason};

/// See [`Ports::meter`].
const CONNECTION_METER: u16 = 0x4000;
const REFUSED_ATTEMPT: Match = REASON.is(0);
const LATER_FRAGMENT: Match = Field::IpFrag.has(3);

/// A first packet from a server that can be refused.
pub(super) struct Answer {
    pub matches: &'static [Match],
    protocol: Match,
    server_port: Field,
}

pub(super) const ANSWERS: [Answer; 2] = [
    Answer { matches: &[TCP, SYN_ACK, is(Kind::Segment)], protocol: TCP, server_port: Field::TcpSrc },
    Answer { matches: &[UDP, not(FRAGMENT), is(Kind::Turned)], protocol: UDP, server_port: Field::UdpSrc },
];

/// The flows to add while no more records fit. Even then, an attempt to learn makes the switch handle each
/// port of a scan by itself, in the process that also runs BFD.
pub fn pause_records(counters: &Counters) -> Vec<Flow> {
    let full = [(true, MULTICAST), (false, not(MULTICAST))]
        .into_iter()
        .filter(|(is_multicast, _)| counters.is_full_of(*is_multicast));
    full.map(|(_, target)| Flow::new(RECORD, OVERRIDE, vec![REFUSED_ATTEMPT, target], Vec::new())).collect()
}

pub(super) fn drop_as(reason: DropReason) -> Vec<Action> {
    let count = reason.is_forgery().then(|| [forged(), Call(COUNT)]);
    let suspect =
        matches!(reason, DropReason::ForeignMac | DropReason::UndeclaredAddress).then_some(Call(FORGED));
    count.into_iter().flatten().chain([Set(REASON.is(reason as u128)), Call(DROP)]).chain(suspect).collect()
}

pub(super) fn forged() -> Action {
    Set(DECISION.is(FORGED_ID.into()))
}

impl Table<'_> {
    pub(super) fn records(&mut self) {
        // These flows never change, so their counters outlast changes of other rules.
        for id in self.policy.firewall.rules().map(|(id, _)| id).chain([DEFAULT_ID, FORGED_ID]) {
            self.add(HITS, GENERAL, &[DECISION.masked(id.into(), !ALLOWED.mask)], &[]);
        }
        self.record_attempts(OTHERWISE, &[], &[Field::EthType]);
        for Family { ip, source, target, .. } in FAMILIES {
            self.record_attempts(GENERAL, &[ip], &[source, target, Field::IpProto]);
            self.record_attempts(SPECIFIC, &[ip, TCP], &[source, target, Field::TcpDst]);
            self.record_attempts(SPECIFIC, &[ip, UDP], &[source, target, Field::UdpDst]);
            for Answer { matches, protocol, server_port } in ANSWERS {
                let learn =
                    learn_refusal(EXCEPTION, REFUSAL_COOKIE, &[ip, protocol], &[source, target, server_port]);
                self.add(
                    RECORD,
                    EXCEPTION,
                    &[&[ip, REFUSED_ATTEMPT, not(MULTICAST)], matches].concat(),
                    &record(learn),
                );
            }
            // Of a packet's fragments, only the first counts.
            self.add(COUNT, EXCEPTION, &[ip, LATER_FRAGMENT], &[]);
            self.add(RECORD, EXCEPTION, &[ip, LATER_FRAGMENT, REFUSED_ATTEMPT], &[]);
        }
        for reason in DropReason::RECORDED {
            let learn = Learn {
                table: DROPS,
                priority: GENERAL,
                cookie: reason.cookie(),
                limit: 2 * MAX_PORTS as u32,
                lifetime_s: REFUSAL_S,
                result: None,
                specs: vec![copy(Field::InPort), copy(REASON)],
            };
            self.add(RECORD, GENERAL, &[REASON.is(reason as u128)], &record(learn));
        }
    }

    /// A unicast counts once: on the sending VM's host, or on the receiver's if it comes from outside. So
    /// flooded frames, such as the probes of a gateway's VLAN, count nowhere.
    pub(super) fn counters(&mut self, ports: &Ports, vms: &[Vm]) {
        let record = [Action::Clone(vec![Call(NAME_SOURCE), Call(NAME_TARGET), Call(RECORD)])];
        let local = BTreeSet::from_iter(vms.iter().flat_map(Vm::macs));
        for (table, actions) in [(COUNT, &[Call(HITS)]), (DROP, &record)] {
            self.add(table, SPECIFIC, &[not(FROM_UPLINK)], actions);
            for mac in &local {
                self.add(table, GENERAL, &[not(FROM_MEMBER), address(Field::EthDst, *mac)], actions);
            }
        }
        self.route(COUNT, OTHERWISE, &[not(FROM_MEMBER), LOCATED], &[HITS]);
        self.add(DROP, GENERAL, &[not(FROM_MEMBER), MULTICAST], &record);
        // The sender's host does not know these receivers.
        for receiver in [LOCATED, SOME_REFUSED] {
            self.add(DROP, OTHERWISE, &[receiver], &record);
        }
        for vm in vms.iter().filter(|vm| vm.has_several_macs()) {
            self.add(NAME_SOURCE, GENERAL, &[from_port(vm.port)], &[Set(address(Field::EthSrc, vm.mac))]);
            self.add(
                NAME_TARGET,
                GENERAL,
                &[LOCATED, LOCATION.is(vm.port.into())],
                &[Set(address(Field::EthDst, vm.mac))],
            );
        }
        let limited =
            vms.iter().filter(|vm| self.policy.firewall.is_hardened && !self.policy.is_exempt(vm.mac));
        let limited = BTreeSet::from_iter(limited.map(|vm| vm.port));
        for &port in ports.vms.keys().chain([&ports.uplink]) {
            let count = Flow::new(CONNECTIONS, GENERAL, vec![from_port(port)], Vec::new());
            let meter = ports.meter(port, CONNECTION_METER, MAX_CONNECTIONS_PER_S);
            self.flows.push(if limited.contains(&port) { count.metered(meter) } else { count });
        }
    }

    /// Multicasts have a limit of their own, so that those of a large VLAN displace no connection.
    fn record_attempts(&mut self, priority: u16, kind: &[Match], fields: &[Field]) {
        for (target, cookie) in [(not(MULTICAST), REFUSAL_COOKIE), (MULTICAST, MULTICAST_REFUSAL_COOKIE)] {
            let learn = learn_refusal(priority, cookie, kind, fields);
            self.add(RECORD, priority, &[kind, &[REFUSED_ATTEMPT, target]].concat(), &record(learn));
        }
    }
}

/// A record that matches the `fixed` values, both MAC addresses, and the `copied` fields.
fn learn_refusal(priority: u16, cookie: u64, fixed: &[Match], copied: &[Field]) -> Learn {
    let fixed = fixed.iter().map(|bits| Spec::Is(bits.field, bits.value));
    let copied = [Field::EthSrc, Field::EthDst].iter().chain(copied).copied().map(copy);
    let (limit, specs) = (MAX_REFUSALS as u32, fixed.chain(copied).collect());
    Learn { table: REFUSALS, priority, cookie, limit, lifetime_s: REFUSAL_S, result: None, specs }
}

pub(super) fn copy(field: Field) -> Spec {
    Spec::Equals { field, from: field }
}

/// The learned flow counts the packets.
fn record(learn: Learn) -> [Action; 2] {
    let count = Call(learn.table);
    [Action::Learn(Box::new(learn)), count]
}
