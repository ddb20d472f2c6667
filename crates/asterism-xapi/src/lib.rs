//! A JSON-RPC client for a pool's XAPI, with the model's types as its interface.
//!
//! [`PoolSession`] is the entry point. It shows a pool as complete pictures
//! ([`asterism_model::PoolInventory`] and [`asterism_model::ObservedPool`]), and executes
//! [`asterism_model::PoolCall`]s. [`survey()`] examines a pool once, before it is added.
//!
//! From the socket upward: [`connection`] (with [`tls`]) carries HTTP, [`http`] keeps a few connections to
//! one host, [`jsonrpc`] and [`failure`] tell results from refusals, `session` logs in and sees that it is
//! the master of the right pool, `search` finds that master among all addresses. `watch` keeps [`records`] by
//! [`events`], [`guests`] knows the VMs; [`mod@inventory`] and [`mod@observe`] turn records into pictures,
//! and `calls` turns what is wanted into XAPI's methods. [`pool_session`], its task and `serving` join all of
//! it.
//!
//! ```text
//! addresses -> search -> session -+-> event.from -> watch: records -+-> inventory --+-> PoolPicture -> state()
//!                 ^               |                                 +-> observe ----+
//!                 |               +<- PoolCall (call()) <- what the caller wants
//!                 +-- the session ends: expired, master gone, connection broken
//! ```
//!
//! An event is only a wake-up, and the cached records are checked against XAPI's own counts. Each new session
//! reads everything again, because a new master's database may be outdated. A call counts as done when the
//! records show its effect. No input causes a panic.
//!
//! The crate does not depend on OVSDB, the planner or Raft. The caller decides what to call and whether to
//! retry. Asterism creates networks' objects in XAPI, but never stores its intent there.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod calls;
mod check;
pub mod config;
pub mod connection;
pub mod error;
pub mod events;
pub mod failure;
pub mod guests;
pub mod http;
pub mod inventory;
pub mod jsonrpc;
pub mod observe;
pub mod plugin;
mod plugin_probe;
pub mod pool_session;
mod pool_task;
pub mod records;
mod refusals;
mod search;
mod secret;
mod serving;
mod session;
mod site_networks;
mod survey;
pub mod tls;
pub mod vif_map;
mod watch;

pub use asterism_model::Backoff;
pub use check::{CheckError, check};
pub use config::{Deadlines, Limits, XapiConfig};
pub use error::{CallError, NotXapi, XapiError};
pub use failure::{FailureKind, XapiFailure};
pub use plugin_probe::{PluginTunnel, is_plugin_active};
pub use pool_session::{ConnectedPool, PoolPicture, PoolSession, PoolSessionState};
pub use secret::Secret;
pub use survey::{PoolSurvey, SurveyedAuthority, SurveyedController, SurveyedHost, SurveyedNetwork, survey};
pub use tls::{Trust, TrustError, fingerprint_of_pem};
