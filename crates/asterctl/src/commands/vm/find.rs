//! `asterctl vm find`

use anyhow::Result;
use asterism_api::{Class, Failure, v1};
use clap::Args;

use super::show;
use crate::{context::Context, output::OutputArgs};

/// Find the network and the host of a VM.
///
/// Names and IP addresses are known in XCP-ng pools; addresses need the guest tools.
///
/// A VM on a silent host is marked `last seen`, and the port of a crashed one `no device`.
///
/// Exit code 4: no such VM is known on a private network.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl vm find web
  asterctl vm find 192.168.7.2
  asterctl vm find 0a:00:00:00:00:01
  asterctl vm find vif12.0 -o json | jq -r '.items[] | .host'")]
pub struct Find {
    /// VM name or uuid, MAC or IP address, interface uuid or port
    #[arg(value_name = "VM")]
    vm: String,

    #[command(flatten)]
    output: OutputArgs,
}

impl Find {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListVmsRequest { find: Some(self.vm.clone()), ..Default::default() };
        if show(context, &self.output, request).await? {
            return Ok(());
        }
        let what = format!("no running VM `{}` is on a private network", self.vm);
        Err(Failure::local(Class::NotFound, what).into())
    }
}
