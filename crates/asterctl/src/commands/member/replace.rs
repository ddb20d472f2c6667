//! `asterctl member replace`

use anyhow::Result;
use clap::Args;

use super::invite::InviteArgs;
use crate::{args::MemberArg, context::Context};

/// Replace a controller, working or failed, by a new one.
///
/// Invites the new controller as `member add` does and prints its configuration. When the new controller is
/// up to date, it becomes a voter and the old one is removed. The replacement continues if a controller
/// fails, and the command can be repeated safely.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl member replace 2 4=10.0.0.4 --token
  asterctl member replace 2 4=10.0.0.4:7400 > asterismd.toml
  asterctl member replace 2 4=10.0.0.4:7400 --wait 5m")]
pub struct Replace {
    /// Controller that leaves
    #[arg(value_name = "OLD-ID")]
    old: u64,

    /// New controller: its id, never used before, and the address at which other controllers reach it
    #[arg(value_name = "ID=HOST:PORT")]
    new: MemberArg,

    #[command(flatten)]
    invite: InviteArgs,
}

impl Replace {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        self.invite.run(context, &self.new, false, Some(self.old)).await
    }
}
