//! `asterctl leader transfer`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{args::AdminArgs, change::Change, context::Context, output, view::member::LeaderView};

/// Transfer leadership to another controller.
///
/// Returns when the new leader has taken over. Without an id, the most up-to-date voter takes over; one that
/// lags behind catches up first. Networks are not affected.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl leader transfer
  asterctl leader transfer 2")]
pub struct Transfer {
    /// New leader
    #[arg(value_name = "ID")]
    to: Option<u64>,

    #[command(flatten)]
    admin: AdminArgs,
}

impl Transfer {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if self.admin.dry_run {
            return context
                .dry_run(
                    &self.admin.output,
                    Change::TransferLeadership(v1::TransferLeadershipRequest { to: self.to }),
                )
                .await;
        }
        let answer = context.client.call(v1::TransferLeadershipRequest { to: self.to }).await?;
        let view = LeaderView { node: answer.leader, address: answer.address, term: None, epoch: None };
        output::data(&output::item(self.admin.output.output, None, &view)?)
    }
}
