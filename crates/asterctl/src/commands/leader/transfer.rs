//! `asterctl leader transfer`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    context::Context,
    output::{self, OutputArgs},
    view::member::LeaderView,
};

/// Transfer leadership to another replica.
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
    output: OutputArgs,
}

impl Transfer {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let answer = context.client.call(v1::TransferLeadershipRequest { to: self.to }).await?;
        let view = LeaderView { node: answer.leader, address: answer.address, term: None, epoch: None };
        output::data(&output::item(self.output.output, None, &view)?)
    }
}
