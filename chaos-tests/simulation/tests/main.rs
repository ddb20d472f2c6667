//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod broadcast;
mod fresh;
mod promises;
