//! Commands for the laboratory's own use.

use std::{
    ffi::OsString,
    net::SocketAddr,
    process::{Command, ExitCode},
};

use anyhow::{Context, Result, bail};
use asterism_lab::sandbox;
use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum Internal {
    /// Run a command in a new, empty sandbox
    Sandbox {
        #[arg(last = true, required = true)]
        command: Vec<OsString>,
    },
    /// Run a scenario once in a new sandbox and print the results as JSON
    Scenario(super::scenario::Once),
    /// Compare throughput and round-trip time between two existing network namespaces
    KernelTraffic(super::shapes::KernelTraffic),
    /// Connect the socket on standard input with an address
    Relay { address: SocketAddr },
}

impl Internal {
    pub(crate) fn run(self) -> Result<ExitCode> {
        let command = match self {
            Self::Sandbox { command } => command,
            Self::Scenario(once) => return once.run(),
            Self::KernelTraffic(traffic) => return traffic.run(),
            Self::Relay { address } => return super::web::relay(address),
        };
        sandbox::enter()?;
        let Some((program, args)) = command.split_first() else { bail!("no command after --") };
        let status = Command::new(program)
            .args(args)
            .status()
            .with_context(|| format!("running {} in the sandbox", program.display()))?;
        Ok(status.code().and_then(|code| u8::try_from(code).ok()).map_or(ExitCode::FAILURE, ExitCode::from))
    }
}
