//! The driver of the demo, the scenarios and the benchmarks.
//!
//! Each of them is a set of plain functions that act on a [`Testbed`]: a running cluster under constant
//! probing. The testbed tells what an event did to traffic and to the hosts' rows. [`Findings`] collects the
//! checks that failed, and gives the [`Verdict`].

mod findings;
mod roles;
mod settling;
mod steer;
mod testbed;

pub use findings::{Findings, Verdict};
pub use roles::Roles;
pub use testbed::{Baseline, Pace, Testbed};
