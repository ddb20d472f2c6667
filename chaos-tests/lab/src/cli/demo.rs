//! `asterism-lab demo`.

use std::{path::PathBuf, process::ExitCode};

use anyhow::{Result, ensure};
use asterism_lab::sandbox;
use clap::Args;

use super::Size;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  asterism-lab demo
  asterism-lab demo --xapi 0                          use only plain Open vSwitch hosts
  asterism-lab demo --tcp --keep /tmp/demo            use OVSDB without TLS; keep logs and databases

Exits with 1 if a check fails, and with 75 if this machine is too busy to tell.")]
pub(crate) struct Demo {
    #[command(flatten)]
    size: Size,
    /// Copy logs, configurations and databases to this directory at the end
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

impl Demo {
    pub(super) fn run(self) -> Result<ExitCode> {
        let Size { pools, hosts, controllers, .. } = self.size;
        ensure!(
            pools >= 3 && hosts >= 3,
            "the demo needs at least 3 pools of 3 hosts, not {pools} of {hosts}"
        );
        ensure!(controllers >= 3, "the demo kills the leader, so it needs 3 controllers, not {controllers}");
        sandbox::enter()?;
        crate::demo::run(self.size.builder(1), self.keep)
    }
}
