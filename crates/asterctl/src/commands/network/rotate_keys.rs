//! `asterctl network rotate-keys`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    args::WriteArgs,
    change::{Change, goals},
    context::Context,
};

/// Replace the IPsec keys of all encrypted networks.
///
/// Two hosts change their key at about the same time. Traffic between them stops for a moment while their
/// IPsec daemons agree on the new key; nothing is sent unencrypted. Hosts with libreswan change the keys of
/// one peer after another. A host that does not answer keeps its keys, and its peers keep theirs, until it
/// answers.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network rotate-keys
  asterctl network rotate-keys --wait verified --wait-timeout 10m    # prints the longest interruption")]
pub struct RotateKeys {
    #[command(flatten)]
    pub write: WriteArgs,
}

impl RotateKeys {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if self.write.dry_run {
            return context.dry_run(&self.write.output, Change::RotateKeys(Default::default())).await;
        }
        let request = |id| v1::RotateKeysRequest { request_id: Some(id) };
        let receipt = context.commit_as(&self.write, request).await?;
        let done = "encrypted networks have new keys".to_owned();
        context.wait_and_report(&self.write, &receipt, vec![goals::of_key_rotation()], done).await
    }
}
