//! Property tests of the planner: P1 to P7, P10, P11, and that planned moves keep hosts connected.
//!
//! `PROPTEST_CASES` sets the number of cases. Earlier failures run first.

mod bfd_addresses;
mod cuts;
mod diff;
mod loop_guard;
mod moves;
mod plan;
