//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod fresh;
mod promises;
