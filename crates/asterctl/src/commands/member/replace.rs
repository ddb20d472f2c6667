//! `asterctl member replace`

use anyhow::Result;
use asterism_api::v1::{self, change_members_request::Change};
use clap::Args;

use super::{Goal, WaitArgs, add::invitation, dry_run, invite::InviteArgs, request};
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
    wait: WaitArgs,

    #[command(flatten)]
    invite: InviteArgs,

    /// Check the change, and change nothing
    #[arg(long)]
    dry_run: bool,
}

impl Replace {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if self.dry_run {
            return dry_run(context, &Default::default(), self.request()).await;
        }
        self.invite.invite(context, &self.new, self.request()).await?;
        let goal = Goal::Joined { node: self.new.node, replaced: Some(self.old) };
        self.wait.until(context, goal).await
    }

    pub fn request(&self) -> v1::ChangeMembersRequest {
        let by = Some(invitation(&self.new, false));
        request(Change::Replace(v1::ReplaceMember { node: self.old, by }), false)
    }
}
