//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod laws;
mod scenarios;
mod twins;
mod verify;
