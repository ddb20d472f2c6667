//! `asterctl release`

use anyhow::Result;
use asterism_model::{Name, Operation};
use clap::Args;

use crate::{args::WriteArgs, context::Context};

/// Return an adopted network to Xen Orchestra.
///
/// The reverse of `asterctl adopt`: ports and networks get the marks of the plugin back, and tunnels stay as
/// they are. The network disappears from Asterism when all of its hosts and pools have answered. Only adopted
/// networks with single resilience can be released.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network update blue --resilience single   # the plugin supports only one uplink
  asterctl release blue")]
pub struct Release {
    /// Network to release
    #[arg(value_name = "NETWORK")]
    network: Name,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Release {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let done = format!("network {} released", self.network);
        context.write(&self.write, &self.operation(), done).await
    }

    pub fn operation(&self) -> Operation {
        Operation::ReleaseNetwork { network: self.network.clone() }
    }
}
