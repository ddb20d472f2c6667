//! `asterctl vm`

mod events;
mod find;
mod list;

use anyhow::Result;
use asterism_api::v1;
use clap::Subcommand;

use crate::{
    context::Context,
    output::{self, OutputArgs},
    view::{index_of, vm::VmView},
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    #[command(alias = "ls")]
    List(list::List),
    Find(find::Find),
    #[command(hide = true)]
    Events(events::Events),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::List(verb) => verb.run(context).await,
            Self::Events(verb) => verb.run(context).await,
            Self::Find(verb) => verb.run(context).await,
        }
    }
}

/// Prints the interfaces, and names the hosts whose VMs are missing. Returns whether there were any.
async fn show(context: &mut Context, output: &OutputArgs, request: v1::ListVmsRequest) -> Result<bool> {
    let answer = context.client.call(request).await?;
    if !answer.silent_hosts.is_empty() {
        let hosts = answer.silent_hosts.join(", ");
        output::notice(&format!(
            "warning: no answer from {hosts}: VMs on these hosts are missing, or shown as last seen"
        ));
    }
    let vms: Vec<VmView> = answer.interfaces.into_iter().map(VmView::from).collect();
    output::data(&output::list(output.output, index_of(answer.mark), &vms)?)?;
    Ok(!vms.is_empty())
}
