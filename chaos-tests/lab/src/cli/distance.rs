//! `asterism-lab distance`.

use std::{path::PathBuf, process::ExitCode};

use anyhow::Result;
use asterism_lab::{probe::NOT_MEASURED, sandbox};
use clap::{Args, ValueEnum};

use crate::distance::{Findings, Options, build_lab, controllers, pools};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  asterism-lab distance controllers --only loss --seconds 30
  asterism-lab distance pools --only UDP --keep /tmp/flood

Exits with 1 if a promise is broken, and with 75 if this machine is too busy to tell.")]
pub(crate) struct Distance {
    table: Table,
    #[command(flatten)]
    options: Options,
    /// Print the figures without checking the promises
    #[arg(long)]
    no_verdict: bool,
    /// Copy logs, configurations and databases to this directory at the end
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Table {
    /// Elections, failover and commands, beside etcd (15 minutes)
    Controllers,
    /// Gaps and moved centers when the link between two pools is bad (6 minutes)
    Pools,
}

impl Distance {
    #[expect(clippy::print_stdout, reason = "this is the command's output")]
    pub(super) fn run(self) -> Result<ExitCode> {
        sandbox::enter()?;
        let mut lab = build_lab()?;
        let findings = match self.table {
            Table::Controllers => controllers::measure(&mut lab, &self.options),
            Table::Pools => pools::measure(&mut lab, &self.options),
        };
        self.keep.iter().try_for_each(|dir| lab.keep_files(dir))?;
        let Findings { table, broken, not_measured } = findings?;
        print!("{table}");
        if self.no_verdict {
            return Ok(ExitCode::SUCCESS);
        }
        broken.iter().for_each(|promise| println!("BROKEN  {promise}"));
        not_measured.iter().for_each(|promise| println!("{NOT_MEASURED} ({promise})"));
        Ok(super::verdict(!broken.is_empty(), !not_measured.is_empty()))
    }
}
