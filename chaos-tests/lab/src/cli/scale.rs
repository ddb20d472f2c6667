//! `asterism-lab scale`.

use std::{path::PathBuf, process::ExitCode, time::Duration};

use anyhow::{Result, ensure};
use asterism_lab::sandbox;
use clap::Args;

use crate::scale::{self, Hosts};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  asterism-lab scale --pools 50 --hosts 16            XAPI only; hosts have no Open vSwitch
  asterism-lab scale --pools 1 --hosts 64 --real      every host runs a real Open vSwitch (25 MB each)")]
pub(crate) struct Scale {
    /// Number of XAPI pools
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u8).range(1..=249))]
    pools: u8,
    /// Number of hosts in each pool
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u8).range(2..=254))]
    hosts: u8,
    /// Run Open vSwitch on every host; by default hosts exist only in XAPI
    #[arg(long)]
    real: bool,
    /// Seconds for which to measure the steady state
    #[arg(long, default_value_t = 30, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(5..))]
    steady: u64,
    /// Copy logs, configurations and databases to this directory at the end
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

impl Scale {
    pub(super) fn run(self) -> Result<ExitCode> {
        ensure!(
            !self.real || u32::from(self.pools) * u32::from(self.hosts) <= 200,
            "{} x {} real hosts: the limit is 200",
            self.pools,
            self.hosts
        );
        sandbox::enter()?;
        let hosts = if self.real { Hosts::Real } else { Hosts::XapiOnly };
        let steady = Duration::from_secs(self.steady);
        scale::measure(self.pools, self.hosts, hosts, steady, self.keep.as_deref())?;
        Ok(ExitCode::SUCCESS)
    }
}
