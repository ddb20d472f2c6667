//! The difference between two policies of a firewall.

use std::{collections::BTreeMap, fmt::Display};

use serde_json::Value;

use super::{FieldChange, NetworkConfig};
use crate::{
    base::{name::Name, shared::Shared},
    state::{
        networks::firewall::{Policy, Rule, common_start},
        requests::refusal::Listing,
    },
};

impl NetworkConfig {
    /// The fields that are compared as JSON. [`changes`] compares the firewall, rule by rule.
    pub(super) fn without_firewall(self) -> serde_json::Result<Value> {
        serde_json::to_value(Self { firewall: None, ..self })
    }
}

/// The differences between two policies, as fields below `firewall`. `None` stands for no firewall.
pub(super) fn changes(before: Option<&Shared<Policy>>, after: Option<&Shared<Policy>>) -> Vec<FieldChange> {
    if before == after {
        return Vec::new();
    }
    let both = [before, after].map(|policy| policy.map(|it| &**it));
    let mut changes = PolicyDifferences(Vec::new());
    changes.add("mode", both.map(|it| Some(it?.mode.to_string())));
    changes.add("default", both.map(|it| Some(it?.default.to_string())));
    changes.add("fail", both.map(|it| Some(it?.fail.to_string())));
    let empty = Policy::default();
    let both = both.map(|it| it.unwrap_or(&empty));
    changes.add("routers", both.map(|it| (!it.routers.is_empty()).then(|| list(&it.routers))));
    changes.add("assigned_addresses", both.map(|it| it.assigned_addresses.then(|| true.to_string())));
    let limits = both.map(|it| it.limits.as_ref());
    changes.add("limits", limits.map(|it| it.map(ToString::to_string)));
    changes.add(
        "limits.exempt",
        limits.map(|it| it.filter(|it| !it.exempt.is_empty()).map(|it| list(&it.exempt))),
    );
    for (vm, addresses) in differing(both.map(|it| &it.addresses)) {
        changes.add(&format!("addresses.{vm}"), addresses.map(|it| it.map(list)));
    }
    for (vm, macs) in differing(both.map(|it| &it.macs)) {
        changes.add(&format!("macs.{vm}"), macs.map(|it| it.map(list)));
    }
    for (name, selectors) in differing(both.map(|it| &it.groups)) {
        changes.add(&format!("groups.{name}"), selectors.map(|it| it.map(list)));
    }
    changes.add_rules(both.map(|it| it.rules.as_slice()));
    changes.0
}

/// Collects the differences between two policies.
struct PolicyDifferences(Vec<FieldChange>);

impl PolicyDifferences {
    fn add(&mut self, field: &str, [before, after]: [Option<String>; 2]) {
        if before != after {
            self.0.push(FieldChange { field: format!("firewall.{field}"), before, after });
        }
    }

    /// Adds the rules that are new, changed or removed, and a change of the order of the others.
    fn add_rules(&mut self, [before, after]: [&[Rule]; 2]) {
        let unchanged = common_start([before, after]);
        let mut old: BTreeMap<&Name, (usize, &Rule)> = before
            .iter()
            .enumerate()
            .skip(unchanged)
            .map(|(index, rule)| (&rule.name, (index, rule)))
            .collect();
        let text = |(index, rule): (usize, &Rule)| format!("{rule} (position {})", index + 1);
        let mut kept = Vec::new();
        for (index, rule) in after.iter().enumerate().skip(unchanged) {
            let old = old.remove(&rule.name);
            kept.extend(old.map(|(index, _)| (index, &rule.name)));
            if old.is_none_or(|(_, old)| old != rule) {
                self.add(&format!("rules.{}", rule.name), [old.map(text), Some(text((index, rule)))]);
            }
        }
        for (name, removed) in old {
            self.add(&format!("rules.{name}"), [Some(text(removed)), None]);
        }
        let mut former = kept.clone();
        former.sort();
        let same = former.iter().zip(&kept).take_while(|(one, other)| one == other).count();
        let rest =
            [former, kept].map(|all| Listing::from_iter(all.into_iter().skip(same).map(|(_, name)| name)));
        self.add("order", rest.map(|names| Some(names.to_string())));
    }
}

fn differing<K: Ord, V: PartialEq>(maps: [&BTreeMap<K, V>; 2]) -> BTreeMap<&K, [Option<&V>; 2]> {
    let all = maps.into_iter().flat_map(BTreeMap::keys).map(|key| (key, maps.map(|map| map.get(key))));
    all.filter(|(_, [before, after])| before != after).collect()
}

fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    format!("[{}]", Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(", "))
}
