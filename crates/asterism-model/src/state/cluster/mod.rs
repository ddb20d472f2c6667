//! The controllers themselves: members, callers, secrets, sessions, settings and the feature level.

pub mod access;
pub mod caller;
pub mod clocks;
pub mod level;
pub mod membership;
pub mod secret;
pub mod session;
pub mod settings;
