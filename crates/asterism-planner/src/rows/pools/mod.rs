//! The objects in a pool's XAPI: which should exist, what differs, and the lane that applies the changes.
//!
//! This is for a pool what [`crate::target()`], [`crate::diff()`] and a lane are for a host. The objects
//! follow from the state. They are created again whenever the pool's database has lost them, and removed only
//! when the state says that their network is gone. A pool that is silent, slow or wrong delays only its own
//! objects.

mod backlog;
mod blocked;
mod difference;
mod extension;
pub(crate) mod imports;
mod lane;
mod leftovers;
mod settling;
pub(crate) mod taken_bridges;
mod target;

pub use backlog::Backlog;
pub use blocked::Blocked;
pub use difference::{Obstacle, PoolDifference, difference, down};
pub(crate) use extension::extension;
pub use lane::{PoolLane, PoolSession};
pub use leftovers::{Leftover, RemovalBlocker, UnservedVms, leftovers};
pub use target::pool_target;
