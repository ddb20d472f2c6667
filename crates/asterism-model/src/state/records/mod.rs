//! What has happened: events, outages, the health of hosts, alarms and the audit trail.

pub mod alarms;
pub mod audit;
pub mod event;
mod event_text;
pub mod history;
pub mod host_record;
pub mod role_text;
