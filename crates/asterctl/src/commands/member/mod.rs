//! `asterctl member`

mod add;
mod change;
mod invite;
mod list;
mod replace;

use std::time::Duration;

use anyhow::Result;
use asterism_api::v1::{self, change_members_request::Change};
use clap::{Args, Subcommand};
use tokio::time::{Instant, sleep};

use crate::{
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
    Remove(change::Remove),
    Replace(replace::Replace),
    Drain(change::Drain),
    Undrain(change::Undrain),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let (mut is_forced, mut wait) = (false, None);
        let (admin, change, done) = match self {
            Self::List(verb) => return verb.run(context).await,
            Self::Add(verb) => return verb.run(context).await,
            Self::Replace(verb) => return verb.run(context).await,
            Self::Promote(change::Promote { node, wait: limit, admin }) => {
                wait = Some((limit, Goal::Joined { node, replaced: None }));
                (admin, Change::Promote(node), format!("{node} becomes a voter"))
            }
            Self::Demote(change::Demote { node, force, admin }) => {
                is_forced = force.confirmed(node)?;
                (admin, Change::Demote(node), format!("{node} is a learner"))
            }
            Self::Remove(change::Remove { node, force, admin }) => {
                is_forced = force.confirmed(node)?;
                (admin, Change::Remove(node), format!("{node} removed; stop it, its id can't be used again"))
            }
            Self::Drain(change::Drain { node, wait: limit, admin }) => {
                wait = Some((limit, Goal::NotLeading { node }));
                (admin, Change::Drain(node), format!("{node} is drained: it does not lead"))
            }
            Self::Undrain(change::Undrain { node, admin }) => {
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
