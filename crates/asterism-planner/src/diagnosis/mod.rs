//! What operators are told: what is wrong, which VMs suffer, why a host was chosen, and what a failure would
//! do.
//!
//! Start at [`verify`], which finds problems. [`harm`] then rates each by its effect on VMs. Commands,
//! alarms and [`waits`] only filter that list.

pub mod check;
pub mod explain;
pub mod harm;
pub mod unseen;
pub mod verify;
pub mod vms;
pub mod waits;
pub mod whatif;
