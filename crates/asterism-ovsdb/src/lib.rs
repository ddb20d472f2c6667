//! An RFC 7047 client for the ovsdb-server of each host, with the model's types as its interface.
//!
//! [`HostSession`] is the entry point. It shows a host as complete pictures
//! ([`asterism_model::ObservedHost`]), and applies a [`asterism_model::HostDiff`] as one transaction. The
//! host refuses the transaction unless it stores the expected fence.
//!
//! From the socket upward: [`connection`] (with [`tls`]) provides a byte stream, [`codec`] splits it into
//! JSON, [`message`] distinguishes requests from replies, and [`rpc`] matches them in a separate task.
//! [`monitor`] keeps a [`replica`] of the [`row`]s and [`value`]s of the [`schema`]'s tables. [`observe`]
//! turns rows into a picture; `plugin` reads the rows of Xen Orchestra's plugin, and [`secret`] hides keys.
//! [`changes`] and [`fencing`] build a [`transaction`]. [`host_session`] and its task connect these parts.
//!
//! The crate knows nothing of XAPI, the planner or Raft. The caller decides what to write and whether to
//! retry.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod admission;
mod barriers;
mod callback;
pub mod changes;
mod check;
pub mod codec;
pub mod config;
pub mod connection;
pub mod fencing;
mod firewall;
mod forwarding;
mod gateway;
mod gateway_bridge;
mod guests;
pub mod host_session;
mod host_task;
pub mod identity;
pub mod message;
pub mod monitor;
pub mod observe;
mod path_bridge;
mod pictures;
mod plugin;
pub mod replica;
pub mod row;
pub mod rpc;
mod rpc_task;
pub mod schema;
pub mod secret;
pub mod sent_frames;
mod serving;
mod switch_activity;
pub mod tls;
pub mod traffic;
mod traffic_level;
pub mod transaction;
mod trunk;
pub mod value;
mod vlan_probe;

pub use admission::Admission;
pub use asterism_model::Backoff;
pub use callback::Callback;
pub use check::{CheckError, check};
pub use codec::Limits;
pub use config::{KeyCheck, SessionConfig};
pub use connection::{ConnectError, DialerError};
pub use fencing::FenceRefusal;
pub use host_session::{
    ClaimError, Claimed, HostSession, SessionError, SessionState, Transacted, WaitingFor,
};
pub use rpc::Liveness;
pub use secret::{TunnelSecret, TunnelSecrets};
pub use tls::{Identity, TlsConfig, TlsConfigError, Trust};
