//! The names of the parts of a configuration.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{
    base::name::Name,
    state::requests::command::{HostRef, Operation},
};

/// A part of the configuration, written `cluster`, `settings`, `pool/p1`, `host/p1/a` or `network/blue`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Resource {
    /// The whole configuration.
    Cluster,
    Settings,
    Pool(Name),
    Host(HostRef),
    Network(Name),
}

impl Resource {
    /// The resource whose configuration an operation changes.
    #[expect(clippy::wildcard_enum_match_arm, reason = "most operations are the controllers' own")]
    pub fn changed_by(operation: &Operation) -> Option<Self> {
        Some(match operation {
            Operation::ChangeSettings(_) => Self::Settings,
            Operation::AddPool { name: pool }
            | Operation::AddXapiPool { name: pool, .. }
            | Operation::ChangeXapiAccess { pool, .. }
            | Operation::RenamePool { to: pool, .. }
            | Operation::RemovePool { pool, .. } => Self::Pool(pool.clone()),
            Operation::AddHost { pool, host } => {
                Self::Host(HostRef { pool: pool.clone(), host: host.name.clone() })
            }
            Operation::RenameHost { host, to } => {
                Self::Host(HostRef { pool: host.pool.clone(), host: to.clone() })
            }
            Operation::UpdateHost { host, .. }
            | Operation::UndrainHost { host }
            | Operation::DrainHost { host }
            | Operation::RemoveHost { host, .. } => Self::Host(host.clone()),
            Operation::CreateNetwork(spec) => Self::Network(spec.name.clone()),
            Operation::ChangeFirewall(change) => Self::Network(change.network.clone()),
            Operation::UpdateNetwork { network, .. }
            | Operation::ReleaseAddresses { network, .. }
            | Operation::DeleteNetwork { network }
            | Operation::RestoreNetwork { network, .. }
            | Operation::RenameNetwork { to: network, .. } => Self::Network(network.clone()),
            _ => return None,
        })
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("cluster"),
            Self::Settings => f.write_str("settings"),
            Self::Pool(name) => write!(f, "pool/{name}"),
            Self::Host(name) => write!(f, "host/{name}"),
            Self::Network(name) => write!(f, "network/{name}"),
        }
    }
}

impl FromStr for Resource {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = |name: &str| name.parse::<Name>().map_err(|error| error.to_string());
        match text.split_once('/') {
            None if text == "cluster" => Ok(Self::Cluster),
            None if text == "settings" => Ok(Self::Settings),
            Some(("pool", name)) => parse(name).map(Self::Pool),
            Some(("host", name)) => name.parse().map(Self::Host),
            Some(("network", name)) => parse(name).map(Self::Network),
            _ => Err(format!(
                "`{text}` is not a resource: expected cluster, settings, pool/NAME, host/POOL/NAME or network/NAME"
            )),
        }
    }
}

impl TryFrom<String> for Resource {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Resource> for String {
    fn from(resource: Resource) -> Self {
        resource.to_string()
    }
}
