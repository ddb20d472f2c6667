//! What an operation has changed in the configuration, as one line for its event and its audit entry.
//!
//! The line is replicated, so another wording needs a feature level.

use serde_json::Value;

use super::{
    FieldChange, HostConfig, NetworkConfig, PoolConfig, Resource,
    change::{changed_fields, with_defaults},
    firewall, words,
};
use crate::{
    base::shared::Shared,
    state::{
        NetworkState, cluster::level::FeatureLevel, networks::firewall::Policy, requests::command::Operation,
    },
};

/// The most characters that are shown of one value. A value may be a whole certificate.
const MAX_VALUE_CHARS: usize = 80;
/// The most fields that a line lists; the others are only counted. Events and audit entries store the line,
/// so a higher limit would enlarge the state.
const MAX_FIELDS: usize = 12;

/// A resource as it was before an operation.
pub(crate) struct ResourceBefore {
    resource: Resource,
    value: Option<Value>,
    policy: Option<Shared<Policy>>,
}

impl ResourceBefore {
    /// `None` if no difference is recorded for the operation.
    pub fn of(state: &NetworkState, operation: &Operation) -> Option<Self> {
        if state.level < FeatureLevel::DIFFERENCES {
            return None;
        }
        let resource = if let Operation::BindGateway { network, .. } = operation {
            Resource::Network(state.networks.get(network)?.name.clone())
        } else {
            Resource::changed_by(operation)?
        };
        let former = if let Operation::RenameNetwork { network, .. } = operation {
            Resource::Network(network.clone())
        } else if let Operation::RenameHost { host, .. } = operation {
            Resource::Host(host.clone())
        } else if let Operation::RenamePool { pool, .. } = operation {
            Resource::Pool(pool.clone())
        } else {
            resource.clone()
        };
        Some(Self { resource, value: value_of(state, &former), policy: policy_of(state, &former).cloned() })
    }

    /// Describes how the resource in `state` differs from its earlier form, such as `mtu 1450 -> 1400`. A
    /// gateway comes first, since it ends a network's isolation. For a resource that was created or removed,
    /// only the gateway is listed.
    pub fn difference(self, state: &NetworkState) -> String {
        let values = [self.value, value_of(state, &self.resource)];
        let is_update = values.iter().all(Option::is_some);
        let [before, after] = values.map(|value| with_defaults(value.unwrap_or_default()));
        let mut fields = changed_fields(&before, &after);
        let [before, after] = [before, after].map(|it| Some(it.get("name")?.as_str()?.to_owned()));
        fields.extend((before != after).then(|| FieldChange { field: "name".into(), before, after }));
        fields.extend(firewall::changes(self.policy.as_ref(), policy_of(state, &self.resource)));
        fields.retain(|it| is_update || it.field.starts_with("gateway"));
        fields.sort_by_key(|it| !it.field.starts_with("gateway"));
        let listed = fields.iter().take(MAX_FIELDS).map(|FieldChange { field, before, after }| {
            let [before, after] =
                [before, after].map(|value| words::value(field, value.as_deref().unwrap_or("none")));
            format!("{} {before:.MAX_VALUE_CHARS$} -> {after:.MAX_VALUE_CHARS$}", words::field(field))
        });
        let more = (fields.len() > MAX_FIELDS).then(|| format!("and {} more", fields.len() - MAX_FIELDS));
        Vec::from_iter(listed.chain(more)).join(", ")
    }
}

fn policy_of<'a>(state: &'a NetworkState, resource: &Resource) -> Option<&'a Shared<Policy>> {
    let Resource::Network(name) = resource else { return None };
    state.network_named(name)?.policy()
}

fn value_of(state: &NetworkState, resource: &Resource) -> Option<Value> {
    let value = match resource {
        Resource::Cluster => return None,
        Resource::Settings => serde_json::to_value(state.settings.to_config()),
        Resource::Pool(name) => serde_json::to_value(PoolConfig::of(state.pool_named(name)?)),
        Resource::Host(name) => serde_json::to_value(HostConfig::of(state, state.host_named(name)?)),
        Resource::Network(name) => NetworkConfig::of(state, state.network_named(name)?).without_firewall(),
    };
    value.ok()
}
