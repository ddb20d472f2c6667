//! The model simulation, without the laboratory and the consensus that the rest of the chaos harness needs.
//!
//! [`sim`] runs the real state, planner and reconciler in virtual time, with a model of consensus and
//! injected faults. [`oracle`] holds the invariants, one per file. [`batch`] runs many seeds. [`laws`] judges
//! verdicts, alarms and waits under a fixed table of pairs of faults.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod batch;
pub mod laws;
pub mod oracle;
pub mod sim;
