//! Converts firewalls and their changes.

use std::{collections::BTreeSet, fmt::Display, str::FromStr};

use asterism_model::{
    Name,
    firewall::{Edit, Firewall, FirewallChange, LimitsChange, Policy, Rule, Selector},
};

use super::{FieldError, Within, parse, parse_optional};
use crate::v1::{
    self,
    firewall_edit::{Edit as Message, Exempt, Remove, Routers, SetLimits, SetRule},
};

pub fn firewall(network: &Name, firewall: &Firewall) -> v1::Firewall {
    let policy = firewall.policy();
    let members = firewall.members.iter().map(|(mac, member)| {
        let own = firewall.selectors_for(*mac);
        let groups = policy.groups.iter().filter(|(_, group)| own.iter().any(|it| group.contains(it)));
        v1::FirewallMember {
            vm: member.label().into(),
            mac: mac.to_string(),
            tags: texts(&member.tags),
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
        unmatched: texts(unmatched(firewall)),
        ..Default::default()
    }
}

/// The selectors that name VMs, and match none.
pub fn unmatched(firewall: &Firewall) -> BTreeSet<&Selector> {
    let macs = firewall.members.keys().chain(firewall.policy().macs.values().flatten());
    let matched = BTreeSet::from_iter(macs.flat_map(|mac| firewall.selectors_for(*mac)));
    let mut selectors = firewall.policy().selectors();
    selectors.retain(|it| firewall.is_ready && it.names_vms() && !matched.contains(*it));
    selectors
}

pub(super) fn summary(policy: &Policy) -> v1::FirewallSummary {
    v1::FirewallSummary {
        mode: policy.mode.to_string(),
        default_action: policy.default.to_string(),
        fail: policy.fail.to_string(),
        rules: policy.rules.len() as u64,
    }
}

pub(super) fn change_from_proto(message: &v1::ChangeFirewall) -> Result<FirewallChange, FieldError> {
    let edits = message.edits.iter().enumerate();
    let edits = edits.map(|(index, edit)| edit_from_proto(edit).within(&format!("edits[{index}]")));
    Ok(FirewallChange {
        network: parse("network", &message.network)?,
        edits: edits.collect::<Result<_, _>>()?,
    })
}

/// `None` for a whole policy, which is sent as a configuration.
pub(super) fn change_to_proto(change: &FirewallChange) -> Option<v1::ChangeFirewall> {
    let edits = change.edits.iter().map(|edit| Some(v1::FirewallEdit { edit: Some(edit_to_proto(edit)?) }));
    Some(v1::ChangeFirewall { network: change.network.to_string(), edits: edits.collect::<Option<_>>()? })
}

fn edit_from_proto(message: &v1::FirewallEdit) -> Result<Edit, FieldError> {
    let missing = || FieldError::new("edit", "missing: expected one of the fields of FirewallEdit");
    Ok(match message.edit.as_ref().ok_or_else(missing)? {
        Message::Mode(mode) => Edit::Mode(parse("mode", mode)?),
        Message::DefaultAction(action) => Edit::Default(parse("default_action", action)?),
        Message::Fail(fail) => Edit::Fail(parse("fail", fail)?),
        Message::Routers(it) => Edit::Routers(parse_all("routers.selectors", &it.selectors)?),
        Message::Addresses(it) => Edit::Addresses {
            vm: parse("addresses.selector", &it.selector)?,
            addresses: parse_all("addresses.addresses", &it.addresses)?,
        },
        Message::AssignedAddresses(holds) => Edit::AssignedAddresses(*holds),
        Message::Macs(it) => Edit::Macs {
            vm: parse("macs.selector", &it.selector)?,
            macs: parse_all("macs.addresses", &it.addresses)?,
        },
        Message::SetLimits(it) => Edit::SetLimits(LimitsChange {
            max_broadcasts: it.max_broadcasts,
            max_macs: it.max_macs,
            exempt: it
                .exempt
                .as_ref()
                .map(|vms| parse_all("set_limits.exempt.selectors", &vms.selectors))
                .transpose()?,
        }),
        Message::RemoveLimits(Remove {}) => Edit::RemoveLimits,
        Message::SetGroup(it) => Edit::SetGroup {
            name: parse("set_group.name", &it.name)?,
            selectors: parse_all("set_group.selectors", &it.selectors)?,
        },
        Message::RemoveGroup(name) => Edit::RemoveGroup(parse("remove_group", name)?),
        Message::SetRule(it) => Edit::SetRule {
            rule: rule_from_proto(&it.rule.clone().unwrap_or_default()).within("set_rule.rule")?,
            before: parse_optional("set_rule.before", it.before.as_ref())?,
        },
        Message::RemoveRule(name) => Edit::RemoveRule(parse("remove_rule", name)?),
        Message::Remove(Remove {}) => Edit::Remove,
    })
}

fn edit_to_proto(edit: &Edit) -> Option<Message> {
    Some(match edit {
        Edit::Replace(_) => return None,
        Edit::Mode(mode) => Message::Mode(mode.to_string()),
        Edit::Default(action) => Message::DefaultAction(action.to_string()),
        Edit::Fail(fail) => Message::Fail(fail.to_string()),
        Edit::Routers(routers) => Message::Routers(Routers { selectors: texts(routers) }),
        Edit::Addresses { vm, addresses } => Message::Addresses(declared((vm, addresses))),
        Edit::AssignedAddresses(holds) => Message::AssignedAddresses(*holds),
        Edit::Macs { vm, macs } => Message::Macs(declared((vm, macs))),
        Edit::SetLimits(change) => Message::SetLimits(SetLimits {
            max_broadcasts: change.max_broadcasts,
            max_macs: change.max_macs,
            exempt: change.exempt.as_ref().map(|vms| Exempt { selectors: texts(vms) }),
        }),
        Edit::RemoveLimits => Message::RemoveLimits(Remove {}),
        Edit::SetGroup { name, selectors } => Message::SetGroup(group((name, selectors))),
        Edit::RemoveGroup(name) => Message::RemoveGroup(name.to_string()),
        Edit::SetRule { rule, before } => Message::SetRule(SetRule {
            rule: Some(rule_to_proto(rule)),
            before: before.as_ref().map(Name::to_string),
        }),
        Edit::RemoveRule(name) => Message::RemoveRule(name.to_string()),
        Edit::Remove => Message::Remove(Remove {}),
    })
}

fn rule_from_proto(message: &v1::FirewallRule) -> Result<Rule, FieldError> {
    Ok(Rule {
        name: parse("name", &message.name)?,
        action: parse("action", &message.action)?,
        from: parse("from", &message.from)?,
        to: parse("to", &message.to)?,
        ports: parse_all("ports", &message.ports)?,
    })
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

fn parse_all<T, All>(field: &str, texts: &[String]) -> Result<All, FieldError>
where
    T: FromStr<Err = String>,
    All: FromIterator<T> + IntoIterator<Item = T>,
{
    texts.iter().enumerate().map(|(index, text)| parse(&format!("{field}[{index}]"), text)).collect()
}
