//! Invites a controller for `add` and `replace`, and prints its configuration or a join token.

use anyhow::Result;
use asterism_api::{Class, Failure, v1};
use asterism_client::join;
use asterism_model::NodeId;
use asterism_pki::{Subject, files, token::Invitee};
use clap::Args;

use super::{Change, Goal, WaitArgs, dry_run, request, warn};
use crate::{
    args::ControllerArg,
    authority::{self, AuthorityArgs, problem},
    clock::now,
    commands::pki::token::shared_files,
    context::Context,
    output,
    view::member::node_config,
};

#[derive(Debug, Args)]
pub struct InviteArgs {
    #[command(flatten)]
    wait: WaitArgs,

    /// Print an `asterismd join` command for the new machine instead of its configuration. The token works
    /// once, for an hour, and replaces an earlier one. Needs the CA's key
    #[arg(long)]
    token: bool,

    #[command(flatten)]
    authority: AuthorityArgs,

    /// Check the change, and change nothing
    #[arg(long)]
    dry_run: bool,
}

impl InviteArgs {
    pub async fn run(
        self,
        context: &mut Context,
        new: &ControllerArg,
        as_learner: bool,
        replaced: Option<u64>,
    ) -> Result<()> {
        let by = v1::AddMember { node: new.node, address: new.address.to_string(), as_learner };
        let change = match replaced {
            Some(node) => Change::Replace(v1::ReplaceMember { node, by: Some(by) }),
            None => Change::Add(by),
        };
        if self.dry_run {
            if self.token {
                require_stopped(&context.client.cluster_status().await?, new.node)?;
            }
            return dry_run(context, &Default::default(), request(change, false)).await;
        }
        self.invite(context, new, request(change, false)).await?;
        if let Some(old) = replaced {
            output::notice(&format!(
                "note: once controller {old} has left, stop it, and run `asterctl pki revoke node{old}`"
            ));
        }
        self.wait.until(context, Goal::Joined { node: new.node, replaced }).await
    }

    async fn invite(
        &self,
        context: &mut Context,
        new: &ControllerArg,
        request: v1::ChangeMembersRequest,
    ) -> Result<()> {
        let client = &mut context.client;
        let dir = self.authority.dir(&context.connection)?;
        if !self.token {
            let answer = client.call(request).await?;
            warn(&answer);
            let authority = files::authority_of(&dir, &Subject::Ovsdb);
            return output::data(&node_config(new.node, &new.address, &answer.cluster, authority));
        }
        let status = client.cluster_status().await?;
        require_stopped(&status, new.node)?;
        let subject = Subject::Node { node: NodeId(new.node), addresses: Vec::new() };
        let (authority, name) = (authority::open(&dir, &subject)?, subject.common_name());
        let payload = shared_files(&dir, &status, false)?.for_node(
            &authority,
            NodeId(new.node),
            &new.address,
            now(),
        )?;
        warn(&client.call(request).await?);
        // `pki renew` needs it later.
        files::keep_pair(&dir, &name, &payload.pair(&name)?).map_err(problem)?;
        let endpoints = status.controllers.into_iter().map(|controller| controller.address).collect();
        let invitee = Invitee::Node { address: new.address.to_string() };
        output::data(&(join::issue(client, &authority, endpoints, invitee, &payload).await? + "\n"))
    }
}

/// A controller that runs has its files. New ones would only displace them in the CA's directory.
fn require_stopped(status: &v1::ClusterStatus, node: u64) -> Result<()> {
    if status.controllers.iter().any(|it| it.node == node && it.reachable().is_some())
        || status.invited.iter().any(|it| it.node == node && !it.is_silent)
    {
        let text =
            format!("--token: controller {node} runs, and needs none; expected a new id, or no --token");
        return Err(Failure::local(Class::Refused, text).into());
    }
    Ok(())
}
