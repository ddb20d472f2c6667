//! The goals of a change. They follow from what is wanted, not from what differs, so a repeated request waits
//! for the same.

use asterism_api::v1::{self, goal::Wanted, resource_change::Action};
use asterism_model::{
    Mode, Name, Operation, SettingsChange,
    config::{Configuration, Resource, ShapeConfig},
};
use serde_json::Value;

const REMOVED: Option<Wanted> = Some(Wanted::Removed(true));
const DRAINED: Wanted = Wanted::Drained(true);

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "most operations want only their resource as it is stored"
)]
pub fn of_operation(operation: &Operation) -> v1::Goal {
    let of_network = |name: &Name, wanted| goal(Resource::Network(name.clone()), wanted);
    let of_changed = |wanted| goal(Resource::changed_by(operation).unwrap_or(Resource::Settings), wanted);
    match operation {
        Operation::ChangeSettings(SettingsChange { mode, bfd_budget, .. }) => {
            settings(*mode != Some(Mode::ReadOnly) && (bfd_budget.is_some() || mode.is_some()))
        }
        // No host changes, so there is none to wait for.
        Operation::RenameHost { .. } | Operation::RenamePool { .. } => settings(false),
        Operation::RemovePool { .. } | Operation::RemoveHost { .. } | Operation::DeleteNetwork { .. } => {
            of_changed(REMOVED)
        }
        Operation::DrainHost { .. } => of_changed(Some(DRAINED)),
        Operation::UpdateNetwork { change, .. } => {
            let shape = change.shape.map(|shape| v1::Shape::from(ShapeConfig::from(shape)));
            v1::Goal {
                withdrawal: withdrawal_from(change.remove_pools.iter().map(Name::to_string).collect()),
                ..of_changed(shape.map(|shape| Wanted::Shape(shape.into())))
            }
        }
        Operation::ReleaseNetwork { network } => of_network(network, REMOVED),
        Operation::MoveCenter { network, host } => {
            of_network(network, Some(Wanted::StarCenter(host.to_string())))
        }
        Operation::MovePoolCenter { network, pool } => {
            of_network(network, Some(Wanted::PoolCenter(pool.to_string())))
        }
        _ => of_changed(None),
    }
}

pub fn of_configuration(wanted: &Configuration, prunes: bool) -> Vec<v1::Goal> {
    let entries = wanted.entries().map(|(resource, fields)| of_entry(&resource, &fields, true));
    entries.chain(prunes.then(|| of_removal(&Resource::Cluster))).collect()
}

/// The goal of a resource's whole entry in a configuration, or of some of its fields.
pub fn of_entry(resource: &Resource, fields: &Value, is_whole: bool) -> v1::Goal {
    let has = |field| fields.get(field).is_some();
    let shape = if fields["shape"] == "mesh" { v1::Shape::Mesh } else { v1::Shape::Stars };
    match resource {
        Resource::Settings => settings(fields["mode"] != "read_only" && (has("bfd_budget") || has("mode"))),
        Resource::Host(_) => goal(resource, (fields["standing"] == "disabled").then_some(DRAINED)),
        Resource::Network(_) => {
            // In a patch, null removes a pool.
            let named = fields["pools"].as_object().into_iter().flatten();
            let left = named.filter(|(_, it)| it.is_null()).map(|(pool, _)| pool.clone());
            v1::Goal {
                withdrawal: withdrawal_from(left.collect()),
                ..goal(resource, (is_whole || has("shape")).then_some(Wanted::Shape(shape.into())))
            }
        }
        Resource::Cluster | Resource::Pool(_) => of_resource(resource),
    }
}

pub fn of_resource(resource: &Resource) -> v1::Goal {
    goal(resource, None)
}

pub fn of_removal(resource: &Resource) -> v1::Goal {
    goal(resource, REMOVED)
}

pub fn of_key_rotation() -> v1::Goal {
    goal(Resource::Cluster, Some(Wanted::NewKeys(true)))
}

/// Adds what only the leader knew: which resources were pruned, and which pools a network has left.
pub fn with_removals(mut goals: Vec<v1::Goal>, changes: &[v1::ResourceChange]) -> Vec<v1::Goal> {
    for change in changes.iter().filter(|it| it.action() == Action::Remove || it.withdrawal.is_some()) {
        let withdrawal = change.withdrawal.clone();
        match goals.iter_mut().find(|goal| goal.resource == change.resource) {
            Some(goal) => goal.withdrawal = withdrawal,
            None => goals.push(v1::Goal { withdrawal, ..goal(&change.resource, REMOVED) }),
        }
    }
    goals
}

fn withdrawal_from(pools: Vec<String>) -> Option<v1::Withdrawal> {
    (!pools.is_empty()).then_some(v1::Withdrawal { network_id: 0, pools })
}

/// Read-only mode changes no tunnel, and hosts with unfinished work stay as they are.
fn settings(changes_tunnels: bool) -> v1::Goal {
    goal(if changes_tunnels { Resource::Cluster } else { Resource::Settings }, None)
}

fn goal(resource: impl ToString, wanted: Option<Wanted>) -> v1::Goal {
    v1::Goal { resource: resource.to_string(), wanted, withdrawal: None }
}
