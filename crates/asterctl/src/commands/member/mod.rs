//! `asterctl member`

mod add;
mod change;
mod invite;
mod list;
mod remove;
mod replace;

use std::time::Duration;

use anyhow::Result;
use asterism_api::v1::{self, change_members_request::Change};
use clap::{Args, Subcommand};
use tokio::time::{Instant, sleep};

use crate::{
    args::AdminArgs,
    context::Context,
    exit::Problem,
    output::{self, OutputArgs},
    view::member::MemberChangeView,
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    #[command(alias = "ls")]
    List(list::List),
    Add(add::Add),
    Promote(change::Promote),
    Demote(change::Demote),
    #[command(alias = "rm")]
    Remove(remove::Remove),
    Replace(replace::Replace),
    Drain(change::Drain),
    Undrain(change::Undrain),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::List(verb) => verb.run(context).await,
            Self::Add(verb) => verb.run(context).await,
            Self::Promote(verb) => {
                verb.wait.change(context, &verb.admin, verb.request(), verb.goal(), verb.done()).await
            }
            Self::Demote(verb) => change(context, &verb.admin, verb.request()?, verb.done()).await,
            Self::Remove(verb) => change(context, &verb.admin, verb.request()?, verb.done()).await,
            Self::Replace(verb) => verb.run(context).await,
            Self::Drain(verb) => {
                verb.wait.change(context, &verb.admin, verb.request(), verb.goal(), verb.done()).await
            }
            Self::Undrain(verb) => change(context, &verb.admin, verb.request(), verb.done()).await,
        }
    }
}

/// Makes a change that is complete when the leader responds.
async fn change(
    context: &mut Context,
    admin: &AdminArgs,
    request: v1::ChangeMembersRequest,
    done: String,
) -> Result<()> {
    if admin.dry_run {
        return dry_run(context, &admin.output, request).await;
    }
    let answer = context.client.call(request).await?;
    show(&admin.output, answer, done)
}

async fn dry_run(
    context: &mut Context,
    output: &OutputArgs,
    request: v1::ChangeMembersRequest,
) -> Result<()> {
    context.dry_run(output, crate::change::Change::ChangeMembers(request)).await
}

fn show(output: &OutputArgs, answer: v1::ChangeMembersResponse, done: String) -> Result<()> {
    warn(&answer);
    let view = MemberChangeView { cluster: answer.cluster, done, warnings: answer.warnings };
    output::data(&output::item(output.output, None, &view)?)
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
    /// Wait up to this long for the change to complete; by default the command returns at once, and the
    /// change continues
    #[arg(long, value_name = "DURATION", value_parser = crate::args::duration)]
    wait: Option<Duration>,
}

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The condition that `--wait` waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Goal {
    /// The node is a member, and the node that it replaces has left.
    Joined { node: u64, replaced: Option<u64> },
    /// The node is not the leader.
    NotLeading { node: u64 },
}

impl WaitArgs {
    async fn change(
        self,
        context: &mut Context,
        admin: &AdminArgs,
        request: v1::ChangeMembersRequest,
        goal: Goal,
        done: String,
    ) -> Result<()> {
        if admin.dry_run {
            return dry_run(context, &admin.output, request).await;
        }
        let answer = context.client.call(request).await?;
        self.until(context, goal).await?;
        show(&admin.output, answer, done)
    }

    /// Waits for the goal. Returns at once without `--wait`.
    async fn until(self, context: &mut Context, goal: Goal) -> Result<()> {
        let Some(wait) = self.wait else { return Ok(()) };
        let start = Instant::now();
        loop {
            let status = context.client.call(v1::GetClusterStatusRequest { local: false }).await?;
            let Some(problem) = goal.pending(&status) else { return Ok(()) };
            if start.elapsed() >= wait {
                let wait = humantime::format_duration(wait);
                return Err(Problem::NotReached(format!(
                    "not done within {wait}: {problem}; the cluster continues, see `asterctl member list`"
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
        let is_member = |node: u64| status.replicas.iter().any(|replica| replica.node == node);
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
                    Some(old) => Some(format!("controller {old} is still a member")),
                    None if is_member(node) => None,
                    None => Some(format!("controller {node} is not a member yet")),
                }
            }
        }
    }
}
