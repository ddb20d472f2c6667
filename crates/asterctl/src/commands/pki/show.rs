//! `asterctl pki show`

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;

use super::{AuthorityArgs, ConnectionArgs, OutputArgs, show, unreadable};
use crate::{exit::Problem, view::certificate::Standing};

/// Show certificates with their holders, roles and expiry dates.
///
/// Exit code 8: one expires soon. 9: one has expired.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pki show
  asterctl pki show /etc/asterism/certificates/node1.pem -o json | jq '.days_left'")]
pub struct Show {
    /// Certificate files, PEM [default: all in DIR]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,

    #[command(flatten)]
    authority: AuthorityArgs,

    #[command(flatten)]
    output: OutputArgs,
}

impl Show {
    pub fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let dir = &self.authority.dir(connection)?;
        let paths = if self.files.is_empty() { certificates_in(dir)? } else { self.files };
        let shown = show(self.output.output, &paths)?;
        let with = |standing: Standing| {
            let files = shown.iter().filter(move |certificate| certificate.standing == standing);
            files.map(|certificate| certificate.file.as_str()).collect::<Vec<_>>().join(", ")
        };
        let (ended, soon) = (with(Standing::NotValid), with(Standing::EndsSoon));
        if !ended.is_empty() {
            return Err(Problem::NotWell(format!("not valid at this time: {ended}")).into());
        }
        if !soon.is_empty() {
            return Err(Problem::NotReached(format!("due for renewal: {soon}")).into());
        }
        Ok(())
    }
}

/// The certificate files of a directory, sorted by name.
pub fn certificates_in(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(dir).map_err(|error| unreadable(dir, &error))?;
    let mut paths = Vec::new();
    for entry in entries {
        let path = entry.map_err(|error| unreadable(dir, &error))?.path();
        if path.extension().is_some_and(|extension| extension == "pem") {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}
