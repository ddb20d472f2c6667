//! `asterism-lab upgrade`.

use std::{path::PathBuf, process::ExitCode};

use anyhow::{Context, Result};
use asterism_lab::sandbox;
use clap::Args;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  make upgrade-test                                   build the last release once and run this test
  make upgrade-test FROM=v0.1.0                       the same with that version
  asterism-lab upgrade --from /usr/bin/asterismd")]
pub(crate) struct Upgrade {
    /// Path of the older asterismd
    #[arg(long, value_name = "PROGRAM")]
    from: PathBuf,
    /// Copy logs, configurations and databases to this directory at the end
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

impl Upgrade {
    pub(super) fn run(self) -> Result<ExitCode> {
        let older = self.from.canonicalize().with_context(|| format!("--from {}", self.from.display()))?;
        sandbox::enter()?;
        crate::demo::upgrade::run(&older, self.keep)
    }
}
