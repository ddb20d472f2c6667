//! `asterctl network show`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::Name;
use clap::Args;

use crate::{
    args::ConsistencyArgs,
    context::{Context, only},
    output::{self, Format, NetworkFormat, attach},
    view::{index_of, network::NetworkView},
};

/// Show a network.
///
/// VMs are attached to its bridge. For the links between its hosts see `asterctl topology`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network show blue
  asterctl network show blue -o libvirt > blue.xml; virsh net-define blue.xml
  asterctl network show blue -o proxmox
  asterctl network show blue -o ovs-vsctl")]
pub struct Show {
    /// Network to show
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = NetworkFormat::Table)]
    output: NetworkFormat,

    #[command(flatten)]
    consistency: ConsistencyArgs,
}

impl Show {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListNetworksRequest {
            consistency: self.consistency.to_proto(),
            network: Some(self.network.to_string()),
        };
        let answer = context.client.call(request).await?;
        let network = NetworkView::from(only(answer.networks)?);
        let item = |format| output::item(format, Some(index_of(answer.mark)), &network);
        output::data(&match self.output {
            NetworkFormat::Table => item(Format::Table)?,
            NetworkFormat::Json => item(Format::Json)?,
            NetworkFormat::Yaml => item(Format::Yaml)?,
            NetworkFormat::Libvirt => attach::libvirt(&network)?,
            NetworkFormat::Proxmox => attach::proxmox(&network)?,
            NetworkFormat::OvsVsctl => attach::ovs_vsctl(&network)?,
        })
    }
}
