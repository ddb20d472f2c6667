//! `asterctl network delete`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{Name, Operation};
use clap::Args;

use super::vms::{ConfirmArgs, look_at};
use crate::{
    args::{Stage, WriteArgs},
    context::Context,
    wait::moves::Goal,
};

/// Delete a network.
///
/// Removes its tunnels at once, and its bridges except those with VMs. In an XCP-ng pool the network object
/// is removed when no VM has an interface on it. VMs keep their interfaces; the command lists these VMs
/// first.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network delete blue
  asterctl network delete blue --yes   # don't ask, even if VMs have interfaces on it")]
pub struct Delete {
    /// Network to delete
    #[arg(value_name = "NETWORK")]
    network: Name,

    #[command(flatten)]
    confirm: ConfirmArgs,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Delete {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let found = look_at(&mut context.client, &self.network).await;
        if let Some(found) = &found {
            self.confirm.confirm(found, |_| true, &format!("Delete network {}?", self.network))?;
        }
        let goal = found.filter(|_| self.write.wait != Stage::Committed).map(goal);
        context.write_and_reach(&self.write, &self.operation(), goal, self.done()).await
    }

    pub fn operation(&self) -> Operation {
        Operation::DeleteNetwork { network: self.network.clone() }
    }

    fn done(&self) -> String {
        format!("network {} deleted", self.network)
    }
}

/// The network's id and pools must be read before the deletion.
fn goal(network: v1::Network) -> Goal {
    Goal::LetGo { network: network.id, pools: network.pools.into_keys().collect() }
}
