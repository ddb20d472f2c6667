//! The state as bytes. Each later release must read what an earlier one has written.

pub mod backup;
pub mod stored;
