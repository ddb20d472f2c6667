//! `asterctl controller`

mod invite;

use std::time::Duration;

use anyhow::Result;
use asterism_api::v1::{self, change_members_request::Change};
use clap::{Args, Subcommand};
use tokio::time::{Instant, sleep};

use crate::{
    args::{AdminArgs, ControllerArg, ForceArgs},
    context::Context,
    exit::Problem,
    output::{self, OutputArgs},
    view::member::{MemberChangeView, MemberView, members},
};
use invite::InviteArgs;

#[derive(Debug, Subcommand)]
pub enum Verb {
    List(List),
    Status(super::cluster::Status),
    Add(Add),
    Promote(Promote),
    Demote(Demote),
    Remove(Remove),
    Replace(Replace),
    Drain(Drain),
    Undrain(Undrain),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let (mut is_forced, mut wait) = (false, None);
        let (admin, change, done) = match self {
            Self::List(verb) => return verb.run(context).await,
            Self::Status(verb) => return verb.run(context).await,
            Self::Add(verb) => return verb.run(context).await,
            Self::Replace(verb) => return verb.run(context).await,
            Self::Promote(Promote { node, wait: limit, admin }) => {
                wait = Some((limit, Goal::Joined { node, replaced: None }));
                (admin, Change::Promote(node), format!("{node} becomes a voter"))
            }
            Self::Demote(Demote { node, force, admin }) => {
                is_forced = force.confirmed(node)?;
                (admin, Change::Demote(node), format!("{node} is a learner"))
            }
            Self::Remove(Remove { node, force, admin }) => {
                is_forced = force.confirmed(node)?;
                (
                    admin,
                    Change::Remove(node),
                    format!(
                        "{node} removed; stop it, and run `asterctl pki revoke node{node}`. Its id can't be used again"
                    ),
                )
            }
            Self::Drain(Drain { node, wait: limit, admin }) => {
                wait = Some((limit, Goal::NotLeading { node }));
                (admin, Change::Drain(node), format!("{node} is drained: it does not lead"))
            }
            Self::Undrain(Undrain { node, admin }) => {
                (admin, Change::Undrain(node), format!("{node} may lead"))
            }
        };
        if admin.dry_run {
            return dry_run(context, &admin.output, request(change, is_forced)).await;
        }
        let answer = context.client.call(request(change, is_forced)).await?;
        if let Some((limit, goal)) = wait {
            limit.until(context, goal).await?;
        }
        warn(&answer);
        let done = format!("controller {done}");
        let view = MemberChangeView { cluster: answer.cluster, done, warnings: answer.warnings };
        output::data(&output::item(admin.output.output, None, &view)?)
    }
}

/// List controllers: voters, learners, and invited controllers with what they are waiting for.
///
/// Works with any controller, without a leader or a quorum.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller list
  asterctl controller list -o json | jq '.items[] | select(.state == \"unreachable\") | .node'")]
pub struct List {
    #[command(flatten)]
    output: OutputArgs,
}

impl List {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let status = context.client.call(v1::GetClusterStatusRequest::default()).await?;
        let members: Vec<MemberView> = members(status);
        output::data(&output::list(self.output.output, 0, &members)?)
    }
}

/// Add a controller to the cluster.
///
/// With --token, run the printed command on the new machine. Otherwise, save the printed configuration there
/// as /etc/asterism/asterismd.toml, install its certificate, and start it with an empty data directory. It
/// joins as a learner and becomes a voter when it is up to date. Ids can't be reused. Use 1, 3, 5 or 7
/// voters.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller add 4=10.0.0.4 --token
  asterctl controller add 4=10.0.0.4:7400 > asterismd.toml
  asterctl controller add 4=10.0.0.4:7400 --learner
  asterctl controller add 4=10.0.0.4:7400 --wait-timeout 5m")]
pub struct Add {
    /// New controller: its id and the address at which other controllers reach it
    #[arg(value_name = "ID=HOST:PORT")]
    node: ControllerArg,

    /// Keep the controller a learner until `asterctl controller promote`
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

/// Make a learner a voter as soon as it is up to date
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller promote 4
  asterctl controller promote 4 --wait-timeout 1m")]
pub struct Promote {
    /// Controller to change
    #[arg(value_name = "ID")]
    node: u64,

    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    admin: AdminArgs,
}

/// Make a voter a learner, which receives the log and does not vote
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller demote 3
  asterctl controller demote 3 --force --yes-remove 3   # even if the quorum is lost")]
pub struct Demote {
    /// Controller to change
    #[arg(value_name = "ID")]
    node: u64,

    #[command(flatten)]
    force: ForceArgs,

    #[command(flatten)]
    admin: AdminArgs,
}

/// Remove a controller from the cluster permanently; its id can't be reused.
///
/// Refused unless a majority of the remaining voters answers. Stop the controller afterwards. For a
/// controller that was only invited, this cancels the invitation.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller remove 3
  asterctl controller remove 3 --force --yes-remove 3   # even if the quorum is lost")]
pub struct Remove {
    /// Controller to remove
    #[arg(value_name = "ID")]
    node: u64,

    #[command(flatten)]
    force: ForceArgs,

    #[command(flatten)]
    admin: AdminArgs,
}

/// Keep a controller from leading, for maintenance.
///
/// It still votes, and hands leadership over if it leads. Lasts until `asterctl controller undrain`, also
/// over restarts. Only a minority of the voters can be drained, and the others must be a working majority. If
/// there is no leader for five seconds, a drained controller leads until another one can.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller drain 1
  asterctl controller drain 1 --wait-timeout 10s   # wait until it no longer leads")]
pub struct Drain {
    /// Controller to drain
    #[arg(value_name = "ID")]
    node: u64,

    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    admin: AdminArgs,
}

/// Allow a drained controller to lead again
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller undrain 1")]
pub struct Undrain {
    /// Controller to undrain
    #[arg(value_name = "ID")]
    node: u64,

    #[command(flatten)]
    admin: AdminArgs,
}

/// Replace a controller, working or failed, by a new one.
///
/// Invites the new controller as `controller add` does, and prints its configuration. When the new one is
/// up to date, it becomes a voter and the old one is removed. The replacement continues if a controller
/// fails, and the command can be repeated safely.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller replace 2 4=10.0.0.4 --token
  asterctl controller replace 2 4=10.0.0.4:7400 > asterismd.toml
  asterctl controller replace 2 4=10.0.0.4:7400 --wait-timeout 5m")]
pub struct Replace {
    /// Controller that leaves
    #[arg(value_name = "OLD-ID")]
    old: u64,

    /// New controller: its id, never used before, and the address at which other controllers reach it
    #[arg(value_name = "ID=HOST:PORT")]
    new: ControllerArg,

    #[command(flatten)]
    invite: InviteArgs,
}

impl Replace {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        self.invite.run(context, &self.new, false, Some(self.old)).await
    }
}

async fn dry_run(
    context: &mut Context,
    output: &OutputArgs,
    request: v1::ChangeMembersRequest,
) -> Result<()> {
    context.dry_run(output, crate::change::Change::ChangeMembers(request)).await
}

fn warn(answer: &v1::ChangeMembersResponse) {
    for warning in &answer.warnings {
        output::notice(&format!("note: {warning}"));
    }
}

fn request(change: Change, force: bool) -> v1::ChangeMembersRequest {
    v1::ChangeMembersRequest { change: Some(change), force }
}

/// Options of changes that the leader completes in the background.
#[derive(Debug, Clone, Copy, Args)]
pub struct WaitArgs {
    /// Wait up to this long for the change to complete. By default the command returns at once, and the
    /// change continues
    #[arg(long = "wait-timeout", value_name = "DURATION", value_parser = crate::args::duration)]
    wait: Option<Duration>,
}

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The condition that `--wait-timeout` waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Goal {
    /// The node is a member, and the node that it replaces has left.
    Joined { node: u64, replaced: Option<u64> },
    /// The node is not the leader.
    NotLeading { node: u64 },
}

impl WaitArgs {
    /// Waits for the goal. Returns at once without `--wait-timeout`.
    async fn until(self, context: &mut Context, goal: Goal) -> Result<()> {
        let Some(wait) = self.wait else { return Ok(()) };
        let start = Instant::now();
        loop {
            let status = context.client.call(v1::GetClusterStatusRequest::default()).await?;
            let Some(problem) = goal.pending(&status) else { return Ok(()) };
            if start.elapsed() >= wait {
                let wait = asterism_client::time::duration_text(wait);
                return Err(Problem::NotReached(format!(
                    "not done within {wait}: {problem}; the cluster continues, see `asterctl controller list`"
                ))
                .into());
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

impl Goal {
    /// Why the goal is not reached yet; `None` if it is.
    fn pending(self, status: &v1::ClusterStatus) -> Option<String> {
        let is_member = |node: u64| status.controllers.iter().any(|controller| controller.node == node);
        match self {
            Self::NotLeading { node } => {
                (status.leader == Some(node)).then(|| format!("controller {node} still leads"))
            }
            Self::Joined { node, replaced } => {
                if let Some(invited) = status.invited.iter().find(|invited| invited.node == node) {
                    return Some(format!("controller {node} waits for {}", invited.waiting_for));
                }
                let old = replaced.filter(|old| is_member(*old));
                match old {
                    Some(old) => Some(format!("controller {old} has not left yet")),
                    None if is_member(node) => None,
                    None => Some(format!("controller {node} has not joined yet")),
                }
            }
        }
    }
}
