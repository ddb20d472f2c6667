//! Several operations in one log entry.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

use super::{identity::Identity, resource::Resource};
use crate::{
    base::name::Name,
    state::{
        networks::network::is_default,
        pools::inventory::PoolInventory,
        requests::{command::Operation, refusal::Listing},
    },
};

/// Operations that are applied completely or not at all. Only [`plan`](crate::config::plan()) creates
/// batches: the state relies on its order of steps, and on each update changing something.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Batch {
    /// What the planned steps assume about the configuration. The batch is refused if any does not hold.
    pub(crate) preconditions: BTreeMap<Resource, Precondition>,
    pub(crate) steps: Vec<Step>,
    /// The hosts of new XCP-ng pools, so that later steps can refer to them.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) inventories: BTreeMap<Name, PoolInventory>,
    /// The ids for the hosts and networks of a new cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) identity: Option<Identity>,
    /// Whether this cluster replaces the one in `identity`.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) takes_over: bool,
}

impl Batch {
    /// Whether the batch would change nothing.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && !self.takes_over
    }

    pub fn steps(&self) -> &[Step] {
        &self.steps
    }
}

impl fmt::Debug for Batch {
    /// Lists only the first steps, to suit a log line. A batch may have thousands.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps: Listing<String> = self.steps.iter().map(|step| format!("{:?}", step.operation)).collect();
        write!(f, "{}[{steps}]", if self.takes_over { "take-over " } else { "" })
    }
}

/// One operation of a batch, and the resource that it changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    pub resource: Resource,
    pub operation: Operation,
}

/// What a writer expects of a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Precondition {
    Absent,
    Exists,
    /// The resource exists with this [version](crate::config::Configuration::version).
    Version(String),
}
