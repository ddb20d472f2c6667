//! The model simulation, without the laboratory and the consensus that the rest of the chaos harness needs.
//!
//! [`sim`] runs the real state, planner and reconciler in virtual time, with a model of consensus and
//! injected faults. [`oracle`] holds the invariants, one per file. [`batch`] runs many seeds.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod batch;
pub mod oracle;
pub mod sim;
