//! The flows of the rules. They match groups, so their number does not grow with the VMs.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::firewall::{Action, PortRange, RuleId, Service};
use asterism_openflow::{Action::Set, Field, Match};

use super::{Table, layout::*, packet::*};
use crate::{policy::Groups, port_line};

impl Table<'_> {
    /// The first rule that matches decides. A reply is judged by the rule of its request.
    pub(super) fn rules(&mut self) {
        let mut priorities = Priorities(BTreeMap::from([(0, HIGHEST)]));
        for ((id, rule), &[from, to]) in self.policy.firewall.rules().zip(&self.policy.ends) {
            let (priority, decide) = (priorities.next(&rule.ports), [Set(decision(id, rule.action))]);
            for (table, ends) in [(FORWARD, between(from, to)), (REVERSE, between(to, from))] {
                for service in BTreeSet::from_iter(rule.ports.iter().flat_map(|it| matches(*it, table))) {
                    self.add(table, priority, &[&service[..], &ends].concat(), &decide);
                }
            }
        }
        for table in [FORWARD, REVERSE, ANY_FORWARD, ANY_REVERSE] {
            self.add(
                table,
                OTHERWISE,
                &[],
                &[Set(decision(DEFAULT_ID, self.policy.firewall.policy().default))],
            );
        }
        self.rules_for_errors();
    }

    /// A switch can't see which TCP port an ICMP error is about. So each `allow` counts, and a `deny` only if
    /// it is for all ports.
    fn rules_for_errors(&mut self) {
        let (mut priority, mut last_action, mut decided) = (HIGHEST, Action::Deny, BTreeSet::new());
        for ((_, rule), &[from, to]) in self.policy.firewall.rules().zip(&self.policy.ends) {
            if (rule.action == Action::Allow || rule.ports.contains(&Service::Any))
                && decided.insert([from, to])
            {
                priority -= u16::from(rule.action != last_action);
                last_action = rule.action;
                let decide = [Set(decision(NO_RULE_ID, rule.action))];
                self.add(ANY_FORWARD, priority, &between(from, to), &decide);
                self.add(ANY_REVERSE, priority, &between(to, from), &decide);
            }
        }
    }
}

fn between(source: Groups, target: Groups) -> [Match; 2] {
    [SOURCE_GROUPS.has(source), TARGET_GROUPS.has(target)]
}

pub(super) fn decision(id: RuleId, action: Action) -> Match {
    DECISION.is(u128::from(id) | if action == Action::Allow { ALLOWED.value } else { 0 })
}

fn matches(service: Service, table: u8) -> Vec<Vec<Match>> {
    let blocks = |field: Field, ports: PortRange| {
        ports.blocks().map(move |(port, mask)| field.masked(port.into(), mask.into()))
    };
    match service {
        Service::Any => vec![Vec::new()],
        Service::Icmp => vec![vec![IS_ICMP]],
        Service::Tcp(ports) => {
            let server_port = if table == FORWARD { Field::TcpDst } else { Field::TcpSrc };
            blocks(server_port, ports).flat_map(|port| [V4.ip, V6.ip].map(|ip| vec![ip, TCP, port])).collect()
        }
        Service::Udp(ports) => {
            // The connection has the ports even of fragments. A request may run against its direction.
            let server_ports: &[_] = match table {
                FORWARD => &[(not(REPLY), Field::CtDstPort), (REPLY, Field::CtSrcPort)],
                _ => &[(REPLY, Field::CtDstPort)],
            };
            let udp = Field::CtProto.is(UDP.value);
            server_ports
                .iter()
                .flat_map(|&(direction, field)| {
                    blocks(field, ports).map(move |port| vec![VALID, direction, udp, port])
                })
                .collect()
        }
        Service::Protocol(number) => {
            [V4.ip, V6.ip].map(|ip| vec![ip, Field::IpProto.is(number.into())]).into()
        }
    }
}

/// Puts a rule just below the earlier ones that share a port with it. So a rule in the middle of the list
/// moves only those that it competes with.
///
/// All services lie on the [`port_line`]. Each entry has the lowest priority so far, from its key to the next
/// key.
struct Priorities(BTreeMap<u32, u16>);

impl Priorities {
    fn next(&mut self, services: &[Service]) -> u16 {
        let spans = services.iter().copied().map(port_line::span);
        for edge in spans.clone().flat_map(|span| [span.start, span.end]) {
            let (_, &lowest) = self.0.range(..=edge).next_back().expect("the line begins at 0");
            self.0.insert(edge, lowest);
        }
        let above =
            spans.clone().flat_map(|span| self.0.range(span)).fold(u16::MAX, |all, (_, it)| all.min(*it));
        spans.for_each(|span| self.0.range_mut(span).for_each(|(_, lowest)| *lowest = above - 1));
        above - 1
    }
}
