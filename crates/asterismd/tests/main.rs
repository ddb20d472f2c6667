//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod access;
mod cluster_config;
mod corpus;
mod daemon;
mod layers;
mod members;
mod pools;
