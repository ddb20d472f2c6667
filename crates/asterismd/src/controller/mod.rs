//! What each controller keeps up, whether it leads or not: ports, membership, time, backups and traces.

pub mod addresses;
pub mod backups;
pub mod members;
pub(crate) mod ports;
pub mod timekeeping;
pub mod traces;
pub mod vitals;
