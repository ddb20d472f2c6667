//! `asterism-lab distance`.

use std::{path::PathBuf, process::ExitCode};

use anyhow::Result;
use asterism_lab::{driver::Findings, probe::NOT_MEASURED, sandbox};
use clap::{Args, ValueEnum};

use crate::distance::{Options, controllers, pools, start_testbed};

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
        let (mut testbed, mut findings) = (start_testbed()?, Findings::default());
        let table = match self.table {
            Table::Controllers => controllers::measure(&mut testbed.lab, &self.options, &mut findings),
            Table::Pools => pools::measure(&mut testbed, &self.options, &mut findings),
        };
        self.keep.iter().try_for_each(|dir| testbed.lab.keep_files(dir))?;
        print!("{}", table?);
        if self.no_verdict {
            return Ok(ExitCode::SUCCESS);
        }
        findings.broken.iter().for_each(|promise| println!("BROKEN  {promise}"));
        findings.not_measured.iter().for_each(|promise| println!("{NOT_MEASURED} ({promise})"));
        Ok(findings.verdict().into())
    }
}
