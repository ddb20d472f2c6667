//! The crate's integration tests, as one program.

#![allow(clippy::unwrap_used)]

mod apply;
mod laws;
mod layers;
mod manual;
mod purity;
mod release;
mod stored;
mod tidy;
mod values;
