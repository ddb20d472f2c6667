//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod apply;
mod laws;
mod purity;
mod stored;
mod tidy;
mod values;
