//! The model simulation, without the laboratory and the consensus that the rest of the chaos harness needs.
//!
//! [`sim`] is the real state, planner and reconciler in a world of virtual time, where consensus is modelled
//! as what it promises and everything around may fail. [`oracle`] holds what must be true of any such world,
//! one promise a file. [`batch`] runs many seeds.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod batch;
pub mod oracle;
pub mod sim;
