//! Moves bonds.

mod lacp;
mod leaving;
mod members;
mod steering;

pub use self::{lacp::protect, leaving::keep_used, members::keep_members, steering::Steering};
