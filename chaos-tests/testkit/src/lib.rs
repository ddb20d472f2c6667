//! What the tests of several crates share. No part of the product.
//!
//! [`model`] builds states from scripts. [`World`] runs real reconcilers against [`FakeHost`]s. The feature
//! `generators` adds random states and pictures; `servers` adds a real `ovsdb-server`.
//!
//! Unit tests of the planner are compiled with their own copy of it. They can exchange only the model's types
//! with this crate; a test that needs more belongs in the planner's `tests/`.

#![allow(clippy::unwrap_used)]

pub mod broadcast;
pub mod dhcp;
pub mod fabric;
pub mod host;
pub mod layers;
pub mod leader;
pub mod model;
#[cfg(feature = "generators")]
pub mod observed;
pub mod oracle;
#[cfg(feature = "servers")]
pub mod ovsdb_server;
pub mod paths;
pub mod pool;
pub mod vlan_probes;
pub mod world;
pub mod xapi_recording;

pub use host::FakeHost;
pub use world::{Delivery, World};
