//! `asterctl member add`

use anyhow::Result;
use clap::Args;

use super::invite::InviteArgs;
use crate::{args::MemberArg, context::Context};

/// Add a controller to the cluster.
///
/// With --token, run the printed command on the new machine. Otherwise, save the printed configuration there
/// as /etc/asterism/asterismd.toml, install its certificate, and start it with an empty data directory. It
/// joins as a learner and becomes a voter when it is up to date. Ids can't be reused. Use 1, 3, 5 or 7
/// voters.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl member add 4=10.0.0.4 --token
  asterctl member add 4=10.0.0.4:7400 > asterismd.toml
  asterctl member add 4=10.0.0.4:7400 --learner
  asterctl member add 4=10.0.0.4:7400 --wait 5m")]
pub struct Add {
    /// New controller: its id and the address at which other controllers reach it
    #[arg(value_name = "ID=HOST:PORT")]
    node: MemberArg,

    /// Keep the controller a learner until `asterctl member promote`
    #[arg(long)]
    learner: bool,

    #[command(flatten)]
    invite: InviteArgs,
}

impl Add {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        self.invite.run(context, &self.node, self.learner, None).await
    }
}
