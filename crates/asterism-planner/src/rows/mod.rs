//! What each host's database and each pool's XAPI should contain, and the changes that lead there.
//!
//! Start at [`target`], then read [`diff`]. [`pools`] does the same for XAPI.

pub mod adoption;
pub mod carriers;
pub mod diff;
pub mod drift;
pub mod pools;
pub mod target;
