//! The commands beside running a controller, and the checks before a start.

pub mod dev;
pub mod recover;
pub mod setup;
pub mod startup;
