//! `asterctl manual` and `completions`

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::{Args, CommandFactory};
use clap_complete::Shell;

use crate::{cli::Cli, output};

/// Write manual pages, one for each command.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl manual ~/.local/share/man/man1")]
pub struct Manual {
    /// Output directory; must exist
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

impl Manual {
    pub fn run(&self) -> Result<()> {
        let shown = self.directory.display();
        clap_mangen::generate_to(Cli::command(), &self.directory)
            .with_context(|| format!("writing to {shown}"))?;
        output::data(&format!("manual pages written to {shown}\n"))
    }
}

/// Print a completion script for a shell.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl completions bash > /etc/bash_completion.d/asterctl
  asterctl completions zsh > \"${fpath[1]}/_asterctl\"
  asterctl completions fish > ~/.config/fish/completions/asterctl.fish")]
pub struct Completions {
    /// Shell to generate for
    shell: Shell,
}

impl Completions {
    pub fn run(&self) -> Result<()> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Cli::command(), "asterctl", &mut script);
        output::data(&String::from_utf8_lossy(&script))
    }
}
