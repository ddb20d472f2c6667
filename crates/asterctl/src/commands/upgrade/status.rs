//! `asterctl upgrade status`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    context::Context,
    output::{self, OutputArgs},
    view::upgrade::UpgradeView,
};

/// Show the version of each controller, and the features that `upgrade finalize` enables.
///
/// Controllers of two versions work together. Until the upgrade is finalized, new features stay disabled and
/// each controller can return to the older version.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl upgrade status
  asterctl upgrade status -o json | jq '.waits_for'")]
pub struct Status {
    #[command(flatten)]
    output: OutputArgs,
}

impl Status {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let status = context.client.call(v1::GetClusterStatusRequest { local: false }).await?;
        output::data(&output::item(self.output.output, None, &UpgradeView::from(status))?)
    }
}
