//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod duplicates;
mod laws;
mod layers;
mod migrations;
mod reach;
mod scenarios;
mod verify;
