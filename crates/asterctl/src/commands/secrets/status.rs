//! `asterctl secrets status`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    context::Context,
    output::{self, OutputArgs},
    view::secrets::SecretsView,
};

/// Show which controllers have which key, and how many secrets each key encrypts
///
/// Keys are shown by the first digits of their SHA-256. No command shows a key or a secret.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl secrets status")]
pub struct Status {
    #[command(flatten)]
    output: OutputArgs,
}

impl Status {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let status = context.client.call(v1::GetClusterStatusRequest { local: false }).await?;
        output::data(&output::item(self.output.output, None, &SecretsView::from(status))?)
    }
}
