//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod addresses;
mod broadcast;
mod laws;
mod promises;
mod regressions;
mod seeds;
