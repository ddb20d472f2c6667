//! Whether a new policy may refuse what an older one lets pass.
//!
//! The answer follows from the words of both policies, so it holds for VMs that nobody has recorded too. It
//! may be yes although nothing changes for any VM. `apply` stores it, so another answer needs a feature
//! level.

use std::collections::BTreeMap;

use super::{Action, End, FirewallMode, Policy, Rule, Service};

impl Policy {
    /// False only if a host that still has `old` lets nothing pass that this policy drops.
    pub fn may_be_stricter_than(&self, old: Option<&Self>) -> bool {
        self.mode == FirewallMode::Enforce
            && old.is_none_or(|old| {
                old.mode != FirewallMode::Enforce || changes_rights(old, self) || narrows_a_rule(old, self)
            })
    }
}

/// Even more addresses can cost a connection, since rules for prefixes match a VM through them.
fn changes_rights(old: &Policy, new: &Policy) -> bool {
    let keeps_macs = old.macs.iter().all(|(vm, macs)| new.macs.get(vm).is_some_and(|it| macs.is_subset(it)));
    (&old.routers, &old.addresses, old.assigned_addresses)
        != (&new.routers, &new.addresses, new.assigned_addresses)
        || !keeps_macs
}

/// Whether a rule or the default of `old` allows something that `new` may refuse.
fn narrows_a_rule(old: &Policy, new: &Policy) -> bool {
    // Most changes append an allowance.
    let appended = new
        .rules
        .strip_prefix(&old.rules[..])
        .filter(|_| (old.default, &old.groups) == (new.default, &new.groups));
    if appended.is_some_and(|rules| rules.iter().all(|rule| rule.action == Action::Allow)) {
        return false;
    }
    let [old_places, new_places] = [old, new]
        .map(|it| BTreeMap::from_iter(it.rules.iter().enumerate().map(|(at, rule)| (&rule.name, at))));
    // Each denial with its place, and its former place unless it denies more now.
    let denials = new.rules.iter().enumerate().filter(|(_, rule)| rule.action == Action::Deny);
    let denials = Vec::from_iter(denials.map(|(at, rule)| {
        let former = old_places.get(&rule.name).filter(|at| covers((old, &old.rules[**at]), (new, rule)));
        (at, former.copied(), rule)
    }));
    // What an allowance matched stops at its successor, or else goes on to the default.
    let is_narrowed = |place: usize, successor: Option<usize>, ports: &[Service]| {
        let mut earlier = denials.iter().take_while(|(at, ..)| successor.is_none_or(|end| *at < end));
        successor.is_none() && new.default == Action::Deny
            || earlier.any(|(_, former, denial)| {
                former.is_none_or(|it| it > place) && overlap(&denial.ports, ports)
            })
    };
    let mut allowances = old.rules.iter().enumerate().filter(|(_, rule)| rule.action == Action::Allow);
    old.default == Action::Allow && is_narrowed(old.rules.len(), None, &[Service::Any])
        || allowances.any(|(place, rule)| {
            let successor =
                new_places.get(&rule.name).filter(|at| covers((new, &new.rules[**at]), (old, rule)));
            is_narrowed(place, successor.copied(), &rule.ports)
        })
}

/// Whether the first rule does all that the second does.
fn covers((policy, rule): (&Policy, &Rule), (other_policy, other): (&Policy, &Rule)) -> bool {
    let covers_end = |end: &End, other: &End| match (end, other) {
        (End::Any, _) => true,
        (End::Group(name), End::Group(other)) => {
            match (policy.groups.get(name), other_policy.groups.get(other)) {
                (Some(outer), Some(inner)) => outer.is_superset(inner),
                // Without a group, the name is `outside`.
                (outer, inner) => outer == inner,
            }
        }
        _ => end == other,
    };
    rule.action == other.action
        && covers_end(&rule.from, &other.from)
        && covers_end(&rule.to, &other.to)
        && other.ports.iter().all(|inner| rule.ports.iter().any(|outer| outer.contains(*inner)))
}

fn overlap(some: &[Service], others: &[Service]) -> bool {
    let overlap = |one, other| match (one, other) {
        (Service::Tcp(a), Service::Tcp(b)) | (Service::Udp(a), Service::Udp(b)) => {
            a.first <= b.last && b.first <= a.last
        }
        _ => one == other || one == Service::Any || other == Service::Any,
    };
    some.iter().any(|one| others.iter().any(|other| overlap(*one, *other)))
}
