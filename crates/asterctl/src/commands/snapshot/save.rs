//! `asterctl snapshot save`

use std::{
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};

use anyhow::Result;
use asterism_api::{Class, Failure, v1};
use asterism_file::{Existing, Readers};
use asterism_model::{
    backup::{Backup, BackupError},
    chain,
};
use clap::Args;

use crate::{
    args::ConsistencyArgs,
    context::Context,
    output::{self, OutputArgs},
    view::snapshot::SnapshotView,
};

/// Save the cluster state to a file.
///
/// The file has a checksum, and passwords of pools stay encrypted in it. The file is verified before it gets
/// its final name. With --stale it holds the state of the contacted controller, and no quorum is needed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl snapshot save asterism.snapshot
  asterctl snapshot save /backup/$(date +%F).snapshot --stale")]
pub struct Save {
    /// File to write; `-` for stdout
    #[arg(value_name = "FILE")]
    file: PathBuf,

    #[command(flatten)]
    consistency: ConsistencyArgs,

    #[command(flatten)]
    output: OutputArgs,
}

impl Save {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::SaveSnapshotRequest { consistency: self.consistency.to_proto() };
        let answer = context.client.call(request).await?;
        let backup = Backup::decode(&answer.content).map_err(|error| {
            Failure::local(Class::Internal, format!("the received snapshot is invalid: {}", chain(&error)))
        })?;
        let replaces_other = is_other_file(&self.file);
        output::file(&self.file, &answer.content, Readers::Owner, Existing::Replace)?;
        if replaces_other {
            output::notice(&format!("note: {} was not a snapshot, and is replaced", self.file.display()));
        }
        let view = SnapshotView::new(&self.file, answer.content.len(), &backup);
        output::about_file(&self.file, &output::item(self.output.output, Some(backup.head.index), &view)?)
    }
}

/// Whether it is a regular file with other content than a snapshot.
fn is_other_file(path: &Path) -> bool {
    let mut start = Vec::new();
    path.is_file()
        && !asterism_file::is_stdout(path)
        && File::open(path).and_then(|file| file.take(64).read_to_end(&mut start)).is_ok_and(|len| len > 0)
        && matches!(Backup::decode(&start), Err(BackupError::Magic))
}
