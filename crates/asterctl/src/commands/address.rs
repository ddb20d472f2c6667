//! `asterctl address`

use std::{collections::BTreeSet, net::Ipv4Addr};

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{Name, Operation};
use clap::{Args, Subcommand};

use crate::{
    args::WriteArgs,
    context::Context,
    output::{self, OutputArgs, table::counted},
    view::{index_of, subnet::HeldAddressView},
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    List(List),
    Release(Release),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::List(verb) => verb.run(context).await,
            Self::Release(verb) => verb.run(context).await,
        }
    }
}

/// List who holds the addresses of a subnet, also halted and deleted VMs.
///
/// An address is `absent` if no host or pool shows its VM, and `outdated` if a running guest may still have
/// it from before a change.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  asterctl address list blue")]
pub struct List {
    /// Network with a subnet
    network: Name,

    #[command(flatten)]
    output: OutputArgs,
}

impl List {
    async fn run(self, context: &mut Context) -> Result<()> {
        let answer = fetch(context, &self.network).await?;
        let addresses = Vec::from_iter(answer.addresses.into_iter().map(HeldAddressView::from));
        output::data(&output::list(self.output.output, index_of(answer.mark), &addresses)?)
    }
}

/// Free absent or outdated addresses for other VMs.
///
/// A plain host does not show a halted VM, so that is absent too, and may get another address at its next
/// start. A guest that still uses an outdated address is cut off once another VM gets it.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl address release blue 192.168.7.57
  asterctl address release blue --absent")]
pub struct Release {
    /// Network with a subnet
    network: Name,

    /// Addresses to free
    #[arg(value_name = "ADDRESS", required_unless_present = "absent")]
    addresses: Vec<Ipv4Addr>,

    /// Free all absent addresses
    #[arg(long)]
    absent: bool,

    #[command(flatten)]
    write: WriteArgs,
}

impl Release {
    async fn run(self, context: &mut Context) -> Result<()> {
        let mut addresses = BTreeSet::from_iter(self.addresses);
        if self.absent {
            let absent =
                fetch(context, &self.network).await?.addresses.into_iter().filter(|it| it.state == "absent");
            addresses.extend(absent.filter_map(|it| it.address.parse::<Ipv4Addr>().ok()));
        }
        if addresses.is_empty() {
            output::notice(&format!("no address of network {} is absent", self.network));
            return Ok(());
        }
        let done = format!("{} of network {} released", counted(addresses.len(), "lease"), self.network);
        context
            .write(&self.write, &Operation::ReleaseAddresses { network: self.network, addresses }, done)
            .await
    }
}

async fn fetch(context: &mut Context, network: &Name) -> Result<v1::ListVmsResponse> {
    let request =
        v1::ListVmsRequest { network: Some(network.to_string()), with_addresses: true, ..Default::default() };
    Ok(context.client.call(request).await?)
}
