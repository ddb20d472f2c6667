//! Stores the replicated log and the vote on a [`LogDisk`](crate::disk::LogDisk). Acknowledged data survives
//! a power cut, and damage is always detected.

mod flusher;
mod hang;
mod pending_values;
mod raft;
mod record;
mod store;
mod tail;
mod writer;

pub use record::RecordError;
pub(crate) use record::encode_value;
pub use store::LogStore;
pub(crate) use store::read_value;
