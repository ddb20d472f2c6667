//! Property tests of the planner: P1 to P7, P10 and P11.
//!
//! `PROPTEST_CASES` sets the number of cases. Earlier failures run first.

mod bfd_addresses;
mod cuts;
mod diff;
mod loop_guard;
mod plan;
