//! The chaos harness: injects faults, checks invariants and reproduces failures from their seeds.
//!
//! [`sim`] is the model simulation, in a separate crate. [`protocol`] runs the real consensus in virtual
//! time, and [`process`] runs real controllers and hosts in the laboratory. Both check client operations with
//! [`history`]. The product contains no code for the harness.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod history;
pub mod process;
pub mod protocol;

pub use asterism_simulation::{batch, laws, sim};
