//! `asterctl snapshot restore`

use std::{path::PathBuf, sync::Arc};

use anyhow::Result;
use asterism_api::{client::RestoreSnapshot, v1};
use clap::Args;

use super::read;
use crate::{
    change::Change,
    context::Context,
    exit::usage,
    output::{self, OutputArgs},
    view::{receipt::ReceiptView, snapshot::SnapshotView},
};

/// Replace the state of the running cluster by a snapshot.
///
/// Hosts, networks and centers return to the state of the snapshot. Networks created since are removed from
/// the hosts, except bridges with VMs; hosts added since are removed from the cluster. Members, ids and the
/// event log stay. Hosts refuse every leader of the replaced state. Without --yes it only shows the file. To
/// restore onto new, empty controllers use `asterctl cluster init --restore`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl snapshot restore asterism.snapshot --dry-run
  asterctl snapshot restore asterism.snapshot --yes && asterctl verify")]
pub struct Restore {
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Replace the state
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
                .dry_run(&self.output, Change::RestoreSnapshot(v1::SnapshotFile { content: bytes }))
                .await;
        }
        if !self.yes {
            let view = SnapshotView::new(&self.file, bytes.len(), &backup);
            output::data(&output::item(self.output.output, Some(backup.head.index), &view)?)?;
            return Err(usage("nothing was changed; use --yes to replace the cluster's state with this one"));
        }
        let receipt = context.client.call(RestoreSnapshot(Arc::from(bytes))).await?;
        let done = format!("state of {} restored; a new timeline begins", self.file.display());
        let view = ReceiptView::new(&receipt, "committed", done);
        output::data(&output::item(self.output.output, Some(receipt.index), &view)?)
    }
}
