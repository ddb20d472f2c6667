//! What all other parts use: clocks, tasks, logs, and handles for the log and for the other controllers.

pub(crate) mod busy;
pub mod clock;
pub mod consensus;
pub mod counters;
pub mod ending;
pub mod logging;
pub(crate) mod notify;
pub mod peers;
pub(crate) mod tasks;
