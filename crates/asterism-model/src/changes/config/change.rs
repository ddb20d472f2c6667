//! The difference between two configurations of a resource, field by field.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Impact, NetworkConfig, Resource, firewall, impact};
use crate::{
    base::{id::NetworkId, name::Name},
    state::{
        NetworkState,
        networks::{
            network::{PrivateNetwork, Shape},
            trunk::TunnelMode,
        },
    },
};

/// The change of one resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub resource: Resource,
    pub action: Action,
    /// The fields that differ. Empty for a removal.
    pub fields: Vec<FieldChange>,
    pub impacts: Vec<Impact>,
    /// Set if the change ends a network's isolation.
    pub exposure: Option<Impact>,
    /// Set if a network leaves pools: the network's id, and the names of these pools.
    pub withdrawal: Option<(NetworkId, Vec<Name>)>,
}

/// What a change does to its resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Create,
    Update,
    Remove,
}

/// The old and the new value of one field, as text. `None` if the field is absent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldChange {
    /// The field's path, such as `transports.storage.mtu`.
    pub field: String,
    pub before: Option<String>,
    pub after: Option<String>,
}

/// How these resources differ between two states, and how that affects VMs.
pub fn changes<'a>(
    state: &NetworkState,
    next: &NetworkState,
    resources: impl IntoIterator<Item = &'a Resource>,
) -> Vec<Change> {
    let states = StatePair { state, next };
    resources.into_iter().map(|resource| states.change(resource)).collect()
}

/// All differences between two states. One name may stand for another network in each.
pub fn all_changes(state: &NetworkState, next: &NetworkState) -> Vec<Change> {
    let states = StatePair { state, next };
    let (mut others, mut networks) = (BTreeSet::from([Resource::Settings]), BTreeMap::new());
    for state in [state, next] {
        others.extend(state.pools().values().map(|pool| Resource::Pool(pool.name.clone())));
        others.extend(state.hosts().values().map(|host| Resource::Host(state.host_ref(host))));
        networks.extend(state.networks().values().map(|network| (network.id, &network.name)));
    }
    others.retain(|resource| [state, next].iter().any(|state| state.configuration_of(resource).is_some()));
    let networks = networks
        .iter()
        .map(|(id, name)| states.network(name, state.networks().get(id), next.networks().get(id)));
    let all = others.iter().map(|resource| states.change(resource)).chain(networks);
    all.filter(|change| change.action != Action::Update || !change.fields.is_empty()).collect()
}

/// The states before and after a change.
struct StatePair<'a> {
    state: &'a NetworkState,
    next: &'a NetworkState,
}

impl StatePair<'_> {
    fn change(&self, resource: &Resource) -> Change {
        let Self { state, next } = self;
        if let Resource::Network(name) = resource {
            let new = next.network_named(name);
            let old = new.map_or(state.network_named(name), |new| state.networks().get(&new.id));
            return self.network(name, old, new);
        }
        let former = renamed(resource, next, state);
        if former.is_none() && renamed(resource, state, next).is_some() {
            // The change of its new name says all.
            return Change::between(resource, Some(Value::Null), Some(Value::Null));
        }
        let old = former.as_ref().unwrap_or(resource);
        let [before, after] = [state.configuration_of(old), next.configuration_of(resource)];
        let names = [&before, &after].map(|it| Some(it.as_ref()?.get("name")?.as_str()?.to_owned()));
        let mut change = Change::between(resource, before, after);
        if let (Some(_), [before, after]) = (&former, names) {
            change.fields.insert(0, FieldChange { field: "name".into(), before, after });
        }
        // A pool can only be removed when no network spans it, so it has no impact.
        if let (Resource::Host(old), Resource::Host(new)) = (old, resource) {
            let impact =
                state.host_config(old).and_then(|old| impact::of_host(&old, next.host_config(new).as_ref()));
            change.impacts.extend(impact);
        }
        change
    }

    fn network(&self, name: &Name, old: Option<&PrivateNetwork>, new: Option<&PrivateNetwork>) -> Change {
        let [before, after] = [(self.state, old), (self.next, new)].map(|(state, network)| {
            NetworkConfig::of(state, network.filter(|it| !it.is_releasing())?).without_firewall().ok()
        });
        let mut change = Change::between(&Resource::Network(name.clone()), before, after);
        if let Some(old) = old.filter(|old| old.name != *name) {
            let [before, after] = [&old.name, name].map(|name| Some(name.to_string()));
            change.fields.insert(0, FieldChange { field: "name".into(), before, after });
        }
        if let Some(new) = new {
            change.fields.extend(firewall::changes(old.and_then(PrivateNetwork::policy), new.policy()));
        }
        change.exposure = new.and_then(|new| impact::exposure(old, new));
        if let (None, Some(new)) = (old, new) {
            change.impacts.extend(impact::of_new_network(self.state, new));
        } else if let Some(old) = old {
            change.impacts = impact::of_network(self.state, old, new);
            change.withdrawal = withdrawal(self.state, old, new);
        }
        change
    }
}

impl Change {
    pub(super) fn between(resource: &Resource, before: Option<Value>, after: Option<Value>) -> Self {
        let (action, fields) = match (before, after) {
            (_, None) => (Action::Remove, Vec::new()),
            (None, Some(new)) => (Action::Create, changed_fields(&Value::Null, &new)),
            (Some(old), Some(new)) => {
                (Action::Update, changed_fields(&with_defaults(old), &with_defaults(new)))
            }
        };
        Self {
            resource: resource.clone(),
            action,
            fields,
            impacts: Vec::new(),
            exposure: None,
            withdrawal: None,
        }
    }
}

/// The name in `other` of a host or pool of `state`, if it is another one.
fn renamed(resource: &Resource, state: &NetworkState, other: &NetworkState) -> Option<Resource> {
    let found = match resource {
        Resource::Pool(name) => Resource::Pool(other.pools().get(&state.pool_named(name)?.id)?.name.clone()),
        Resource::Host(name) => {
            let host = other.hosts().get(&state.host_named(name)?.id)?;
            Resource::Host(other.host_ref(host))
        }
        Resource::Cluster | Resource::Settings | Resource::Network(_) => return None,
    };
    (found != *resource && other.configuration_of(&found).is_some()).then_some(found)
}

fn withdrawal(
    state: &NetworkState,
    old: &PrivateNetwork,
    new: Option<&PrivateNetwork>,
) -> Option<(NetworkId, Vec<Name>)> {
    let left = old.pools.keys().filter(|pool| new.is_none_or(|new| !new.pools.contains_key(pool)));
    let left: Vec<Name> = left.map(|pool| state.pool_name(*pool)).collect();
    (!left.is_empty()).then_some((old.id, left))
}

/// Adds the defaults that files omit, so that a change shows both the old and the new value.
pub(super) fn with_defaults(mut resource: Value) -> Value {
    if let Some(fields) = resource.as_object_mut() {
        fields.entry("shape").or_insert_with(|| Shape::Stars.to_string().into());
        for field in ["measure_paths", "set_max_revalidator"] {
            fields.entry(field).or_insert(true.into());
        }
        for field in ["tunnels", "default_tunnels"] {
            fields.entry(field).or_insert_with(|| TunnelMode::Own.to_string().into());
        }
    }
    resource
}

pub(super) fn changed_fields(before: &Value, after: &Value) -> Vec<FieldChange> {
    let (before, after) = (flatten("", before), flatten("", after));
    let fields: BTreeSet<&String> = before.keys().chain(after.keys()).filter(|it| *it != "name").collect();
    let changes = fields.into_iter().map(|field| FieldChange {
        field: field.clone(),
        before: before.get(field).cloned(),
        after: after.get(field).cloned(),
    });
    changes.filter(|change| change.before != change.after).collect()
}

/// The values in a JSON tree as text, by their paths.
fn flatten(path: &str, value: &Value) -> BTreeMap<String, String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let dot = if path.is_empty() { "" } else { "." };
    match value {
        Value::Null => BTreeMap::new(),
        Value::Object(fields) => {
            fields.iter().flat_map(|(name, value)| flatten(&format!("{path}{dot}{name}"), value)).collect()
        }
        Value::Array(items) => [(path.into(), items.iter().map(text).collect::<Vec<_>>().join(", "))].into(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => [(path.into(), text(value))].into(),
    }
}
