//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod cluster;
mod conformance;
mod data_dir;
mod losses;
mod members;
mod process;
mod recovery;
mod refusals;
mod support;
