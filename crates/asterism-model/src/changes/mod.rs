//! How the state changes. [`apply`] takes one command, and [`config`] turns a configuration file into one.

pub mod apply;
pub mod config;
