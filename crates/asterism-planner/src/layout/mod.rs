//! The tunnels that the replicated state asks for: between which hosts, with which BFD intervals, and which
//! of them may exist together without a loop.
//!
//! Evidence and choices both refer to these tunnels.

pub mod budget;
pub mod links;
pub mod loop_guard;
pub mod participants;
