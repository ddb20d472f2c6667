//! `asterctl cluster accept-data-loss`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    change::Change,
    context::Context,
    exit::{Problem, usage},
    health::lost_changes,
    output::{self, OutputArgs},
    view::receipt::ReceiptView,
};

/// Continue without acknowledged changes that the controllers have lost.
///
/// If the disks of most controllers were reverted, hosts or a refused controller may have changes that the
/// cluster lacks. While hosts have them, the cluster changes nothing. This command discards the lost changes:
/// the controller sets its data aside, hosts are configured from the cluster's state, and bridges of lost
/// networks are removed, except those with VMs. Ids and VNIs of lost networks are never reused. Pending
/// members must be invited again, under new ids, and drained members may lead again. Without --yes the
/// command only lists what is lost, and the VMs that would lose their network.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl cluster accept-data-loss
  asterctl cluster accept-data-loss --yes && asterctl verify")]
pub struct AcceptDataLoss {
    /// Discard the lost changes
    #[arg(long)]
    yes: bool,

    /// Change nothing (default)
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    #[command(flatten)]
    output: OutputArgs,
}

impl AcceptDataLoss {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if !self.yes {
            let status = context.client.cluster_status().await?;
            if lost_changes::all(&status).next().is_some() {
                output::warnings(&affected_vms(context).await);
            }
            return self.preview(&status);
        }
        let receipt = context.client.call(v1::AcceptDataLossRequest {}).await?;
        let done = "the loss is accepted; a new timeline begins".to_owned();
        let view = ReceiptView::new(&receipt, "committed", done);
        output::data(&output::item(self.output.output, Some(receipt.index), &view)?)
    }

    /// Says what the command would do. Without `--dry-run` it fails, since nothing is accepted.
    fn preview(&self, status: &v1::ClusterStatus) -> Result<()> {
        let lost: Vec<String> = lost_changes::all(status).map(lost_changes::describe).collect();
        let text = match (lost.is_empty(), lost_changes::unknown(status)) {
            (false, _) => format!(
                "{}; nothing was changed: use --yes to continue without the lost changes",
                lost.join("; ")
            ),
            (true, Some(why)) => {
                return Err(Problem::Unavailable(format!("{why}; try again in a moment")).into());
            }
            (true, None) => "no host has changes that this cluster lacks: nothing was lost".into(),
        };
        if !self.dry_run {
            return Err(usage(text));
        }
        output::notice(&text);
        if lost.is_empty() { Ok(()) } else { Err(Problem::ChangesPending.into()) }
    }
}

/// Unlike the list of lost changes, this needs a leader and the role admin.
async fn affected_vms(context: &mut Context) -> Vec<String> {
    match context.preview(Change::AcceptDataLoss(v1::AcceptDataLossRequest {})).await {
        Ok(Some(preview)) => preview.effect.unwrap_or_default().warnings,
        Ok(None) => vec!["affected VMs are not listed: a controller runs an older version".into()],
        Err(failure) => vec![format!("affected VMs are not listed: {failure}")],
    }
}
