//! The handlers of the routes.

pub mod actions;
pub mod alarms;
pub mod caller;
pub mod cluster;
pub mod configuration;
pub mod diagnosis;
pub mod events;
pub mod inventory;
pub mod members;

use asterism_api::{Class, Failure};

/// The item in the answer to a request that named it. Controllers answer NOT_FOUND for unknown names.
fn only<T>(items: impl IntoIterator<Item = T>) -> Result<T, Failure> {
    items
        .into_iter()
        .next()
        .ok_or_else(|| Failure::local(Class::Internal, "the controller's answer is empty"))
}
