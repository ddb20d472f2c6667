//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod faults;
mod replay;
mod support;
