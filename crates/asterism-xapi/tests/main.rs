//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod hostile;
mod simulated;
mod wire;
