//! Observes the cluster and tells others: status, metrics, alarms and webhooks. It also finds a controller
//! whose state differs, and a leader that reaches too few hosts.

pub mod agreement;
pub(crate) mod alarms;
pub(crate) mod floods;
pub(crate) mod health;
pub(crate) mod live;
pub mod metrics;
pub mod reach;
pub mod status;
pub(crate) mod webhooks;
