//! Deletes hosts and networks from the state once nothing of ours is left on them.

mod release;
mod removal;

pub use self::{release::Releases, removal::Removal};
