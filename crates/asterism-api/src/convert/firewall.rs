//! Converts firewalls.

use std::{collections::BTreeSet, fmt::Display};

use asterism_model::{
    Name,
    firewall::{Firewall, Policy, Rule, Selector},
};

use crate::v1;

pub fn firewall(network: &Name, firewall: &Firewall) -> v1::Firewall {
    let policy = firewall.policy();
    let members = firewall.members.keys().map(|mac| {
        let own = firewall.selectors_for(*mac);
        let groups = policy.groups.iter().filter(|(_, group)| own.iter().any(|it| group.contains(it)));
        let tags = own.iter().filter_map(|it| if let Selector::Tag(tag) = it { Some(tag) } else { None });
        v1::FirewallMember {
            vm: firewall.label(*mac),
            mac: mac.to_string(),
            tags: texts(BTreeSet::from_iter(tags)),
            selectors: texts(&own),
            groups: texts(groups.map(|(name, _)| name)),
            is_router: firewall.is_router(*mac),
        }
    });
    let mut members = Vec::from_iter(members);
    members.sort_by(|a, b| a.vm.cmp(&b.vm));
    v1::Firewall {
        network: network.to_string(),
        mode: policy.mode.to_string(),
        default_action: policy.default.to_string(),
        fail: policy.fail.to_string(),
        routers: texts(&policy.routers),
        groups: policy.groups.iter().map(group).collect(),
        addresses: policy.addresses.iter().map(declared).collect(),
        macs: policy.macs.iter().map(declared).collect(),
        assigned_addresses: policy.assigned_addresses,
        limits: policy.limits.as_ref().map(|limits| v1::FirewallLimits {
            max_broadcasts: limits.max_broadcasts,
            max_macs: limits.max_macs,
            exempt: texts(&limits.exempt),
        }),
        rules: policy.rules.iter().map(rule_to_proto).collect(),
        members,
        unmatched: texts(firewall.unmatched(policy.selectors())),
        ..Default::default()
    }
}

pub(super) fn summary(policy: &Policy) -> v1::FirewallSummary {
    v1::FirewallSummary {
        mode: policy.mode.to_string(),
        default_action: policy.default.to_string(),
        fail: policy.fail.to_string(),
        rules: policy.rules.len() as u64,
    }
}

fn rule_to_proto(rule: &Rule) -> v1::FirewallRule {
    v1::FirewallRule {
        name: rule.name.to_string(),
        action: rule.action.to_string(),
        from: rule.from.to_string(),
        to: rule.to.to_string(),
        ports: texts(&rule.ports),
        hits: 0,
    }
}

fn group((name, selectors): (&Name, &BTreeSet<Selector>)) -> v1::FirewallGroup {
    v1::FirewallGroup { name: name.to_string(), selectors: texts(selectors) }
}

fn declared((vm, addresses): (&Selector, &BTreeSet<impl Display>)) -> v1::FirewallAddresses {
    v1::FirewallAddresses { selector: vm.to_string(), addresses: texts(addresses) }
}

fn texts(all: impl IntoIterator<Item = impl Display>) -> Vec<String> {
    all.into_iter().map(|it| it.to_string()).collect()
}
