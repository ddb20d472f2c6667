//! `asterctl`, the command line client. It sends requests to the cluster and prints tables or documents.
//!
//! Data goes to stdout and everything else to stderr. The exit code gives the class of a failure ([`exit`]).
//! The cluster, not the client, validates changes and decides about networks.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod args;
mod authority;
mod change;
mod cli;
mod clock;
mod commands;
mod connection;
mod context;
mod exit;
mod files;
mod help;
mod nagios;
mod output;
mod proxy;
mod remarks;
mod saved_contexts;
mod top;
mod web;

use std::process::ExitCode;

use asterism_client::{health, view};
use clap::FromArgMatches;

use cli::Cli;

fn main() -> ExitCode {
    let words = help::reordered(std::env::args_os().collect());
    let matches = match help::command(&words).try_get_matches_from(&words) {
        Ok(matches) => matches,
        Err(error) if error.use_stderr() && nagios::is_asked_for(&words) => return nagios::refuse(&error),
        Err(error) => exit::refuse_arguments(&error),
    };
    let mut cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| exit::refuse_arguments(&error));
    cli.connection.drop_overridden_variables(&matches);
    match run(cli) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if output::is_selected(&matches, "nagios") => nagios::report(&error),
        Err(error) => exit::report(&error, output::is_selected(&matches, "json")),
    }
}

fn run(cli: Cli) -> anyhow::Result<()> {
    // One thread is enough, since the client mostly waits for I/O.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(commands::run(cli))
}
