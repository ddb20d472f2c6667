//! `asterctl vm list`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{HostRef, Name};
use clap::Args;

use super::show;
use crate::{context::Context, output::OutputArgs};

/// List the interfaces of VMs on private networks.
///
/// Shows each port as its host reports it, with the VM data from XCP-ng, libvirt, OpenStack or Proxmox VE.
/// Halted VMs are not listed. SENT and RECEIVED are measured from the first call on, and appear after 5 s.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl vm list
  asterctl vm list --network blue
  asterctl vm list --host p1/a -o json | jq -r '.items[].mac'")]
pub struct List {
    /// Show only VMs on this network
    #[arg(long)]
    network: Option<Name>,

    /// Show only VMs on this host
    #[arg(long, value_name = "POOL/HOST")]
    host: Option<HostRef>,

    #[command(flatten)]
    output: OutputArgs,
}

impl List {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListVmsRequest {
            network: self.network.as_ref().map(Name::to_string),
            host: self.host.as_ref().map(HostRef::to_string),
            find: None,
        };
        show(context, &self.output, request).await.map(drop)
    }
}
