//! Declarative configuration: what operators have set, without elected roles, status and secrets.
//!
//! [`Configuration::of`] reads it from the state. [`plan()`] compares a wanted configuration with the state,
//! and returns a [`Batch`], which the state applies completely or not at all.

mod change;
mod difference;
mod export;
mod firewall;
mod firewall_config;
mod impact;
mod omissions;
mod plan;
mod preconditions;
mod schema;
mod steps;
mod types;
pub mod words;

pub use crate::state::cluster::settings::SettingsConfig;
pub use crate::state::requests::batch::{Batch, Precondition, Step};
pub use crate::state::requests::identity::{AdoptionIdentity, Identity, NetworkIdentity};
pub use crate::state::requests::resource::Resource;
pub use change::{Action, Change, FieldChange, all_changes, changes};
pub(crate) use difference::ResourceBefore;
pub use firewall_config::FirewallConfig;
pub use impact::{Impact, Scope};
pub use plan::{ConfigError, Plan, Prune, Request, TestedAccess, plan};
pub use schema::NAME_PATTERN;
pub use types::{
    AttachmentConfig, Configuration, HostConfig, NetworkConfig, PoolConfig, ShapeConfig, TransportConfig,
    TrustConfig, XapiConfig,
};
