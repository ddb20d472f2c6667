//! `asterctl cluster status`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    context::Context,
    output::{self, OutputArgs},
    view::cluster::ClusterView,
};

/// Show all controllers: who leads, how far each log is applied, and whether their states agree.
///
/// Works with any controller, without a leader or a quorum.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl cluster status
  asterctl cluster status -o json | jq '.replicas[] | {node, role: .status.role, lag: .status.lag}'")]
pub struct Status {
    /// Show only the contacted controller
    #[arg(long)]
    local: bool,

    #[command(flatten)]
    output: OutputArgs,
}

impl Status {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let answer = match self.local {
            true => context.client.call(v1::GetClusterStatusRequest { local: true }).await?,
            false => context.client.cluster_status().await?,
        };
        let view = ClusterView::from(answer);
        for warning in view.diverged() {
            output::notice(&format!("warning: {warning}"));
        }
        output::data(&output::item(self.output.output, None, &view)?)
    }
}
