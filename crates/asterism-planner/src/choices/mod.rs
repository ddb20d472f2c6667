//! Who should have which role: star-centers, standbys, the pool-center, and the leader among the controllers.
//!
//! Start at [`plan`]. It calls [`elect`] for the best candidate, and [`succession`] for the steps of a
//! handover.

pub mod elect;
pub mod finding;
pub mod plan;
pub mod reach;
pub mod succession;
pub mod vni;
