//! Tests the reply of `apply` to each command. The script language is in `asterism-testkit`.

mod access;
mod alarms;
mod audit;
mod config;
mod firewall;
mod gateway;
mod history;
mod host_access;
mod kept_drains;
mod leases;
mod level;
mod mesh;
mod omissions;
mod options;
mod pool;
mod refusals;
mod rename;
mod session;
mod subnet;
mod timeline;
mod transcripts;
mod trunk;
mod undo;
mod unseen;
