//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod replay;
mod trouble;
