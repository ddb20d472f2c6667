//! Converts between messages and the model's types.
//!
//! Conversions into the model check everything and never panic; an error names the field and the valid
//! values. Conversions out of the model never fail. They leave live status and links empty for the server to
//! add.

mod audit;
mod config;
mod enums;
mod event;
pub mod firewall;
pub mod gateway;
mod host;
mod measurement;
mod network;
mod operation;
mod problem;
mod receipt;
mod role;
mod settings;
mod shape;
mod sharing;
mod subnet;
#[cfg(test)]
mod tests;
mod topology;
mod xapi;

use std::{fmt::Display, str::FromStr};

use asterism_model::{HostRef, Name};

pub use audit::{denied_from_proto, list_audit};
pub use config::{access_from_config, configuration_request, exported_configuration, resource_change};
pub use enums::Mirror;
pub use event::{event, event_times, events, observation};
pub use host::{host, list_hosts, list_pools, pool};
pub use network::{list_networks, network};
pub use operation::{operation_from_request, request_id_from_proto, request_id_to_proto};
pub use receipt::{effect_of, receipt};
pub use settings::{secrets, settings};
pub use shape::conversion;
pub use sharing::Sharers;
pub use subnet::held_addresses;
pub use topology::topology;
pub use xapi::{AccessRequest, TrustRequest, WholeAccess, access_from_proto};

/// A field of a message that can't be converted to the model.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct FieldError {
    /// As a path: `add_host.host.transports.storage.mtu`.
    pub field: String,
    /// What is wrong, and what would be valid.
    pub problem: String,
}

impl FieldError {
    pub fn new(field: impl Into<String>, problem: impl Display) -> Self {
        Self { field: field.into(), problem: problem.to_string() }
    }
}

pub(crate) fn parse<T>(field: &str, text: &str) -> Result<T, FieldError>
where
    T: FromStr,
    T::Err: Display,
{
    text.parse().map_err(|error: T::Err| FieldError::new(field, error))
}

/// A host as operators write it.
pub fn parse_host(field: &str, text: &str) -> Result<HostRef, FieldError> {
    parse(field, text)
}

/// A pool's, host's or network's name.
pub fn parse_name(field: &str, text: &str) -> Result<Name, FieldError> {
    parse(field, text)
}
