//! `asterctl network restore`

use anyhow::Result;
use asterism_model::{Name, Operation};
use clap::Args;

use crate::{args::WriteArgs, context::Context};

/// Bring a deleted network back onto its bridges.
///
/// VMs that are still attached are connected again. The cluster remembers the last 256 deleted networks. If
/// several had this name, the last one that still has VMs is restored.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network restore blue --dry-run   # lists the VMs that get it back
  asterctl network restore blue --wait verified")]
pub struct Restore {
    /// Name that the network had
    #[arg(value_name = "NETWORK")]
    network: Name,

    #[command(flatten)]
    write: WriteArgs,
}

impl Restore {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let done = format!("network {} restored", self.network);
        context
            .write(&self.write, &Operation::RestoreNetwork { network: self.network, from: None }, done)
            .await
    }
}
