//! `asterctl network rename`

use anyhow::Result;
use asterism_model::{Name, Operation};
use clap::Args;

use crate::{args::WriteArgs, context::Context};

/// Rename a network; its bridges, tunnels and VMs stay as they are.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network rename blue azure")]
pub struct Rename {
    /// Network to rename
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// New name, unique in the cluster
    #[arg(value_name = "NAME")]
    to: Name,

    #[command(flatten)]
    write: WriteArgs,
}

impl Rename {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let Self { network, to, write } = self;
        let done = format!("network {network} renamed to {to}");
        context.write(&write, &Operation::RenameNetwork { network, to }, done).await
    }
}
