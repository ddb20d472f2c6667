//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod end_to_end;
mod guard;
mod hosts;
mod links;
mod prepare;
mod probing;
mod sandbox;
mod scenarios;
