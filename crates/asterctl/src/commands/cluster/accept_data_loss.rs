//! `asterctl cluster accept-data-loss`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    context::Context,
    exit::usage,
    health::lost_changes,
    output::{self, OutputArgs},
    view::receipt::ReceiptView,
};

/// Continue without acknowledged changes that the controllers have lost.
///
/// If the disks of most controllers were reverted, hosts may have changes that no controller knows. The
/// cluster then changes nothing until you decide. This command discards the lost changes: hosts are
/// configured from the cluster's state, and bridges of lost networks are removed, except those with VMs. Ids
/// and VNIs of lost networks are never reused. Pending members must be invited again, under new ids, and
/// drained members may lead again. Without --yes the command only lists what is lost.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl cluster accept-data-loss
  asterctl cluster accept-data-loss --yes && asterctl verify")]
pub struct AcceptDataLoss {
    /// Discard the lost changes
    #[arg(long)]
    yes: bool,

    #[command(flatten)]
    output: OutputArgs,
}

impl AcceptDataLoss {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if !self.yes {
            let status = context.client.call(v1::GetClusterStatusRequest { local: false }).await?;
            return Err(usage(match lost_changes::of(&status) {
                Some(lost) => format!(
                    "{}; nothing was changed: use --yes to continue without the lost changes",
                    lost_changes::describe(lost)
                ),
                None => "no host has changes that this cluster lacks: nothing was lost".to_owned(),
            }));
        }
        let receipt = context.client.call(v1::AcceptDataLossRequest {}).await?;
        let done = "the loss is accepted; a new timeline begins".to_owned();
        let view = ReceiptView::new(&receipt, "committed", done);
        output::data(&output::item(self.output.output, Some(receipt.index), &view)?)
    }
}
