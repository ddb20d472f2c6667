//! `asterctl backup`

use std::{
    fs::{self, File},
    io::Read as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context as _, Result};
use asterism_api::{Class, Failure, client::RestoreBackup, v1};
use asterism_file::{Existing, Readers};
use asterism_model::{
    backup::{Backup, BackupError},
    chain,
};
use clap::{Args, Subcommand};

use crate::{
    args::ConsistencyArgs,
    change::{Change, confirm},
    connection::ConnectionArgs,
    context::Context,
    exit::{Problem, usage},
    output::{self, OutputArgs},
    view::{backup::BackupView, receipt::ReceiptView},
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    Save(Save),
    Inspect(Inspect),
    Verify(Verify),
    Restore(Restore),
}

impl Verb {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        match self {
            Self::Save(verb) => verb.run(&mut Context::connect(connection)?).await,
            // These commands need no cluster.
            Self::Inspect(verb) => verb.run(),
            Self::Verify(verb) => verb.run(),
            Self::Restore(verb) => verb.run(&mut Context::connect(connection)?).await,
        }
    }
}

/// Save the cluster state to a file.
///
/// The file has a checksum, and passwords of pools stay encrypted in it. The file is verified before it gets
/// its final name. With --stale it holds the state of the contacted controller, and no quorum is needed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl backup save asterism.snapshot
  asterctl backup save /backup/$(date +%F).snapshot --stale")]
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
        let request = v1::SaveBackupRequest { consistency: self.consistency.to_proto() };
        let answer = context.client.call(request).await?;
        let backup = Backup::decode(&answer.content).map_err(|error| {
            Failure::local(Class::Internal, format!("the received backup is invalid: {}", chain(&error)))
        })?;
        let replaces_other = is_other_file(&self.file);
        output::file(&self.file, &answer.content, Readers::Owner, Existing::Replace)?;
        if replaces_other {
            output::notice(&format!("note: {} was not a backup, and is replaced", self.file.display()));
        }
        let view = BackupView::new(&self.file, answer.content.len(), &backup);
        output::about_file(&self.file, &output::item(self.output.output, Some(backup.head.index), &view)?)
    }
}

/// Whether it is a regular file with other content than a backup.
fn is_other_file(path: &Path) -> bool {
    let mut start = Vec::new();
    path.is_file()
        && !asterism_file::is_stdout(path)
        && File::open(path).and_then(|file| file.take(64).read_to_end(&mut start)).is_ok_and(|len| len > 0)
        && matches!(Backup::decode(&start), Err(BackupError::Magic))
}

/// Check a backup and show its content, without contacting a controller
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl backup inspect asterism.snapshot
  asterctl backup inspect asterism.snapshot -o json | jq .epoch")]
pub struct Inspect {
    #[arg(value_name = "FILE")]
    file: PathBuf,

    #[command(flatten)]
    output: OutputArgs,
}

impl Inspect {
    pub fn run(self) -> Result<()> {
        let (bytes, backup) = read(&self.file)?;
        let view = BackupView::new(&self.file, bytes.len(), &backup);
        output::data(&output::item(self.output.output, Some(backup.head.index), &view)?)
    }
}

/// Check the checksum, format and content of backups, without contacting a controller.
///
/// Exit code 3: a file is damaged. 9: a state is not valid.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl backup verify asterism.snapshot
  asterctl backup verify /var/lib/asterism/backups/*.snapshot")]
pub struct Verify {
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
}

impl Verify {
    pub fn run(self) -> Result<()> {
        for file in &self.files {
            let (_, backup) = read(file)?;
            let violations = backup.state.violations();
            if !violations.is_empty() {
                return Err(Problem::NotWell(format!("{}: {}", file.display(), violations.join("; "))).into());
            }
            output::data(&format!("{}: intact, digest {}\n", file.display(), backup.head.digest))?;
        }
        Ok(())
    }
}

/// Replace the state of the running cluster by a backup.
///
/// Hosts, networks and centers return to the state of the backup. Networks created since are removed from
/// the hosts, except bridges with VMs; hosts added since are removed from the cluster. Controllers, ids and
/// the events stay. Hosts refuse every leader of the replaced state. To restore onto new machines use
/// `asterismd init --restore`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl backup restore asterism.snapshot --dry-run
  asterctl backup restore asterism.snapshot --yes && asterctl verify")]
pub struct Restore {
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Don't ask for confirmation; a script needs this
    #[arg(long)]
    yes: bool,

    /// Show the changes and the VMs that would lose their network
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    #[command(flatten)]
    output: OutputArgs,
}

impl Restore {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let (bytes, backup) = read(&self.file)?;
        if self.dry_run {
            return context
                .dry_run(&self.output, Change::RestoreBackup(v1::BackupFile { content: bytes }))
                .await;
        }
        let change = Change::RestoreBackup(v1::BackupFile { content: bytes.clone() });
        if self.yes {
            output::warnings(&match context.preview(change).await {
                Ok(preview) => preview.effect.unwrap_or_default().warnings,
                Err(failure) if failure.is_too_large => {
                    vec![format!("the effect on VMs can't be shown: {failure}")]
                }
                // The restore itself reports why it is refused, so that the audit trail has it.
                Err(_) => Vec::new(),
            });
        } else {
            let view = BackupView::new(&self.file, bytes.len(), &backup);
            output::data(&output::item(self.output.output, Some(backup.head.index), &view)?)?;
            if !confirm::is_watched(&self.output) {
                return Err(usage(
                    "nothing was changed; use --yes to replace the cluster's state with this one",
                ));
            }
            match context.preview(change).await {
                Err(failure) if failure.is_too_large => {
                    confirm::require_yes("The effect on VMs can't be shown. Replace the cluster's state?")?
                }
                preview => confirm::confirm(preview?.effect.unwrap_or_default())?,
            }
        }
        let receipt = context.client.call(RestoreBackup(Arc::from(bytes))).await?;
        let done = format!("state of {} restored; a new timeline begins", self.file.display());
        let view = ReceiptView::new(&receipt, "committed", done);
        output::data(&output::item(self.output.output, Some(receipt.index), &view)?)
    }
}

/// Reads and checks a file.
///
/// # Errors
/// The file can't be read, or is damaged.
pub fn read(path: &Path) -> Result<(Vec<u8>, Backup)> {
    let bytes = fs::read(path).with_context(|| format!("reading {}", path.display()))?;
    let backup = Backup::decode(&bytes)
        .map_err(|error| Failure::local(Class::Refused, format!("{}: {}", path.display(), chain(&error))))?;
    Ok((bytes, backup))
}
