//! `asterctl network delete`

use asterism_model::{Name, Operation};
use clap::Args;

use crate::args::WriteArgs;

/// Delete a network.
///
/// Removes its tunnels at once, and its bridges except those with VMs. In an XCP-ng pool the network object
/// is removed when no VM has an interface on it. VMs keep their interfaces; the command lists these VMs
/// first. `asterctl network restore` brings the network back.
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
    pub write: WriteArgs,
}

impl Delete {
    pub fn operation(&self) -> Operation {
        Operation::DeleteNetwork { network: self.network.clone() }
    }

    pub fn done(&self) -> String {
        format!("network {} deleted", self.network)
    }
}
