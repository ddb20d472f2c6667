//! What has happened: events, outages, alarms and the audit trail.

pub mod alarms;
pub mod audit;
pub mod event;
pub mod history;
pub mod role_text;
