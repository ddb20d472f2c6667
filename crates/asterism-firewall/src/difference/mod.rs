//! Who can reach whom under one of two firewalls, and not under the other.
//!
//! Every preview derives its openings and losses from here, whatever was changed. For example, a firewall
//! denies by default and has `allow from any to 0.0.0.0/0`. Then `db` gets an entry in `addresses`. No rule
//! has changed, but the prefix now matches `db`. The result is one [`Passage`]: from all machines to `db`, on
//! any port, by that rule.
//!
//! The comparison has three steps:
//!
//! 1. [`classes`] groups the machines and addresses that neither firewall can tell apart.
//! 2. For each two classes, it lists the rules that match them, before and after. Equal lists decide alike.
//! 3. Otherwise the evaluator is asked about one port of each range in which no rule begins or ends.
//!
//! Both firewalls count as enforced.

mod classes;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    slice,
};

use asterism_model::firewall::{Firewall, Mac, Prefix, Rule};

use self::classes::{Class, Classes};
use crate::{
    Policy, Reason, Traffic,
    policy::Groups,
    port_line::{self, join},
    table::packet::{FAMILIES, VRRP},
};

/// The most rules that one comparison looks at, which takes about 0.2 s. Only hundreds of differently
/// grouped VMs under very many rules need more.
const MAX_STEPS: usize = 30_000_000;

/// What differs between two firewalls.
#[derive(Debug, Clone, Default)]
pub struct Difference {
    /// What passes only afterwards.
    pub opened: Vec<Passage>,
    /// What passes only before.
    pub closed: Vec<Passage>,
    /// The VMs that may send from addresses that were forbidden to them.
    pub freed: BTreeSet<Mac>,
    /// The VMs that may no longer send from some addresses.
    pub restricted: BTreeSet<Mac>,
    /// Whether the comparison was given up. The passages are then incomplete.
    pub is_too_large: bool,
}

/// Connections from each of some machines to each of some others.
#[derive(Debug, Clone)]
pub struct Passage {
    pub from: BTreeSet<Machine>,
    pub to: BTreeSet<Machine>,
    /// What allows them, in the firewall under which they pass.
    pub reason: Reason,
    /// Whether a rule matches a VM here only by an IP address, and not by its name, its group or `any`.
    pub is_by_address: bool,
    ports: Vec<Range<u32>>,
}

/// One end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Machine {
    /// The interface of a VM, or another MAC address that a policy names.
    Mac(Mac),
    /// The machines behind the gateway that have such an address. `None` stands for all further addresses.
    Outside(Option<Prefix>),
}

impl Passage {
    pub fn has(&self, traffic: Traffic) -> bool {
        self.ports.iter().any(|range| range.contains(&port_line::place(traffic)))
    }

    /// Such as `tcp/22 icmp`, `any` or `any but tcp/22`.
    pub fn ports(&self) -> String {
        port_line::describe(&self.ports)
    }
}

/// What the passages of one kind have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    is_opened: bool,
    reason: Reason,
    is_by_address: bool,
}

/// The ports that differ, by their kind and by the places of both ends in [`Classes::machines`].
type Found = BTreeMap<(Kind, usize, usize), Vec<Range<u32>>>;

impl Difference {
    /// Without `has_outside`, the network has no machines but its VMs.
    pub fn between(old: &Firewall, new: &Firewall, has_outside: bool) -> Self {
        let policies = [old, new].map(Policy::of);
        let classes = Classes::of(&policies, has_outside);
        let mut search = Search { policies: &policies, found: Found::new(), steps: 0 };
        let is_too_large = !classes.all.iter().all(|source| search.compare_from(source, &classes.all));
        let (opened, closed): (Vec<_>, Vec<_>) = passages(search.found, &classes).partition(|(it, _)| *it);
        let [opened, closed] = [opened, closed].map(|all| all.into_iter().map(|(_, it)| it).collect());
        let gains = |old, new| new_addresses(old, new).collect();
        Self { opened, closed, freed: gains(old, new), restricted: gains(new, old), is_too_large }
    }
}

struct Search<'a> {
    policies: &'a [Policy; 2],
    found: Found,
    /// See [`MAX_STEPS`].
    steps: usize,
}

impl Search<'_> {
    /// Returns false if that would take too long.
    fn compare_from(&mut self, source: &Class, targets: &[Class]) -> bool {
        let from_source = [0, 1].map(|when| {
            let rules = self.policies[when].firewall.policy().rules.iter().zip(&self.policies[when].ends);
            self.steps += rules.len();
            Vec::from_iter(rules.filter(|(_, [from, _])| source.parties[when].is_in(*from)))
        });
        targets.iter().filter(|target| source.can_send_to(target)).all(|target| {
            self.steps += 1 + from_source[0].len() + from_source[1].len();
            let rules = [0, 1].map(|when| {
                Vec::from_iter(
                    from_source[when].iter().copied().filter(|(_, [_, to])| target.parties[when].is_in(*to)),
                )
            });
            self.compare([source, target], &rules);
            self.steps < MAX_STEPS
        })
    }

    /// `rules` are those that match both ends, before and after.
    fn compare(&mut self, ends: [&Class; 2], rules: &[Vec<(&Rule, &[Groups; 2])>; 2]) {
        let family = slice::from_ref(&FAMILIES[ends[0].family]);
        for ports in self.doubtful_ports(ends, rules) {
            self.steps += rules[0].len() + rules[1].len();
            let [before, after] = [0, 1].map(|when| {
                let (parties, traffic) =
                    (ends.map(|end| end.parties[when]), port_line::traffic_at(ports.start));
                self.policies[when].decide(
                    parties,
                    family,
                    traffic,
                    rules[when].iter().map(|(rule, _)| *rule),
                )
            });
            let when = usize::from(after.allowed);
            if before.allowed == after.allowed || !ends[0].may_send[when] {
                continue;
            }
            let (is_opened, reason) =
                (after.allowed, if after.allowed { after.reason } else { before.reason });
            let rule = rules[when]
                .iter()
                .find(|(rule, _)| matches!(&reason, Reason::Rule(name) if *name == rule.name));
            let is_by_address =
                rule.is_some_and(|(_, bits)| (0..2).any(|end| ends[end].is_vm_by_address(when, bits[end])));
            let key = (Kind { is_opened, reason, is_by_address }, ends[0].machines, ends[1].machines);
            self.found.entry(key).or_default().push(ports);
        }
    }

    /// The ranges of the port line about which the two firewalls may disagree. No rule begins or ends inside
    /// of one.
    fn doubtful_ports(
        &self,
        ends: [&Class; 2],
        [old, new]: &[Vec<(&Rule, &[Groups; 2])>; 2],
    ) -> Vec<Range<u32>> {
        let is_alike = |(one, other): &(&(&Rule, _), &(&Rule, _))| {
            (one.0.action, &one.0.ports) == (other.0.action, &other.0.ports)
        };
        let start = old.iter().zip(new).take_while(is_alike).count();
        let end = old[start..].iter().rev().zip(new[start..].iter().rev()).take_while(is_alike).count();
        let spans = |rules: &[(&Rule, _)]| {
            Vec::from_iter(rules.iter().flat_map(|it| &it.0.ports).copied().map(port_line::span))
        };
        let mut doubtful =
            [spans(&old[start..old.len() - end]), spans(&new[start..new.len() - end])].concat();
        let [old_default, new_default] = self.policies.each_ref().map(|it| it.firewall.policy().default);
        if old_default != new_default
            || ends.iter().any(|end| !end.parties[0].has_same_rights(end.parties[1]))
        {
            doubtful = vec![port_line::ALL];
        }
        if doubtful.is_empty() {
            return doubtful;
        }
        join(&mut doubtful);
        let family = &FAMILIES[ends[0].family];
        let special = [
            Traffic::Udp(family.dhcp_server),
            Traffic::Udp(family.dhcp_client),
            Traffic::Protocol(VRRP.value as u8),
        ];
        let special = special.map(port_line::place).map(|place| place..place + 1);
        let all = [spans(old), spans(new), special.into(), vec![port_line::ALL]].concat();
        let mut edges = Vec::from_iter(all.iter().flat_map(|span| [span.start, span.end]));
        edges.sort_unstable();
        edges.dedup();
        let is_doubtful = |piece: &Range<u32>| {
            doubtful
                .get(doubtful.partition_point(|it| it.end <= piece.start))
                .is_some_and(|it| it.start <= piece.start)
        };
        edges.windows(2).map(|pair| pair[0]..pair[1]).filter(is_doubtful).collect()
    }
}

/// Joins the targets that a source has the same ports to, and then the sources with the same targets. Each
/// passage comes with whether it opens.
fn passages(found: Found, classes: &Classes) -> impl Iterator<Item = (bool, Passage)> {
    let mut targets = BTreeMap::<_, Vec<usize>>::new();
    for ((kind, source, target), mut ports) in found {
        join(&mut ports);
        close_dhcp_gaps(&mut ports);
        let ports = Vec::from_iter(ports.into_iter().map(|range| (range.start, range.end)));
        targets.entry((kind, ports, source)).or_default().push(target);
    }
    let mut sources = BTreeMap::<_, Vec<usize>>::new();
    for ((kind, ports, source), targets) in targets {
        sources.entry((kind, ports, targets)).or_default().push(source);
    }
    sources.into_iter().filter_map(
        |((Kind { is_opened, reason, is_by_address }, ports, targets), sources)| {
            let [mut from, mut to] = [sources, targets].map(|places| {
                BTreeSet::from_iter(places.into_iter().flat_map(|place| &classes.machines[place]).copied())
            });
            remove_only_peer(&mut from, &to);
            remove_only_peer(&mut to, &from);
            let ports = ports.into_iter().map(|(start, end)| start..end).collect();
            (!from.is_empty() && !to.is_empty())
                .then_some((is_opened, Passage { from, to, reason, is_by_address, ports }))
        },
    )
}

/// No rule decides about DHCP. Without this, each rule for all ports would read as `any but udp/67-68`.
fn close_dhcp_gaps(ports: &mut Vec<Range<u32>>) {
    for family in &FAMILIES {
        let [server, client] =
            [family.dhcp_server, family.dhcp_client].map(|it| port_line::place(Traffic::Udp(it)));
        let gap = server.min(client)..server.max(client) + 1;
        if ports.windows(2).any(|pair| (pair[0].end..pair[1].start) == gap) {
            ports.push(gap);
            join(ports);
        }
    }
}

/// Removes the machines that have no peer but themselves. No firewall stands between two outside machines.
fn remove_only_peer(machines: &mut BTreeSet<Machine>, peers: &BTreeSet<Machine>) {
    let has_vm = matches!(peers.first(), Some(Machine::Mac(_)));
    machines.retain(|machine| match machine {
        Machine::Mac(_) => peers.iter().any(|peer| peer != machine),
        Machine::Outside(_) => has_vm,
    });
}

/// The VMs that may send from a MAC or IP address under `new`, and not under `old`.
fn new_addresses(old: &Firewall, new: &Firewall) -> impl Iterator<Item = Mac> {
    let (before, after) = (old.policy(), new.policy());
    let differ = (&before.routers, &before.addresses, &before.macs)
        != (&after.routers, &after.addresses, &after.macs)
        || !old.has_same_addresses(new);
    new.members.keys().copied().filter(move |mac| {
        let has_new_ip = || {
            let (before, after) = (old.addresses_of(*mac), new.addresses_of(*mac));
            let is_new = |prefix: &Prefix| !before.iter().any(|known| known.contains(*prefix));
            !before.is_empty() && (after.is_empty() || after.iter().any(is_new))
        };
        differ
            && !old.is_router(*mac)
            && (new.is_router(*mac)
                || has_new_ip()
                || !new.further_macs_of(*mac).is_subset(&old.further_macs_of(*mac)))
    })
}
