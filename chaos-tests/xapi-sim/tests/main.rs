//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod python_client;
mod replay;
mod trouble;
