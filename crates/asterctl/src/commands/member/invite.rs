//! Invites a controller for `member add` and `member replace`, and prints its configuration or a join token.

use std::{fs, path::Path};

use anyhow::Result;
use asterism_api::v1;
use asterism_client::join::{self, Payload, SHARED_FILES};
use asterism_model::{FeatureLevel, NodeId, hex};
use asterism_pki::{CLUSTER_KEY, Issued, Subject, cluster_key_id, files, token::Invitee};
use clap::Args;

use super::{Change, Goal, WaitArgs, dry_run, request, warn};
use crate::{
    args::MemberArg,
    authority::{AuthorityArgs, problem, unreadable},
    change::require_level,
    clock::now,
    context::Context,
    exit::Problem,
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
        new: &MemberArg,
        as_learner: bool,
        replaced: Option<u64>,
    ) -> Result<()> {
        let by = v1::AddMember { node: new.node, address: new.address.to_string(), as_learner };
        let change = match replaced {
            Some(node) => Change::Replace(v1::ReplaceMember { node, by: Some(by) }),
            None => Change::Add(by),
        };
        if self.dry_run {
            return dry_run(context, &Default::default(), request(change, false)).await;
        }
        self.invite(context, new, request(change, false)).await?;
        self.wait.until(context, Goal::Joined { node: new.node, replaced }).await
    }

    async fn invite(
        &self,
        context: &mut Context,
        new: &MemberArg,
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
        require_level(&status, "--token", FeatureLevel::TOKENS)?;
        let authority = files::open_authority(&dir).map_err(problem)?;
        let payload =
            shared_files(&dir, &status)?.for_node(&authority, NodeId(new.node), &new.address, now())?;
        warn(&client.call(request).await?);
        keep_certificate(&dir, &format!("node{}", new.node), &payload)?;
        let endpoints = status.replicas.into_iter().map(|replica| replica.address).collect();
        let invitee = Invitee::Node { address: new.address.to_string() };
        output::data(&(join::issue(client, &authority, endpoints, invitee, &payload).await? + "\n"))
    }
}

fn shared_files(dir: &Path, status: &v1::ClusterStatus) -> Result<Payload> {
    let mut payload = Payload { cluster: status.name().parse()?, node: None, files: [].into() };
    for name in SHARED_FILES {
        let path = dir.join(name);
        if path.exists() || !name.starts_with(files::OVSDB_AUTHORITY) {
            payload
                .files
                .insert(name.into(), fs::read_to_string(&path).map_err(|it| unreadable(&path, &it))?);
        }
    }
    let keys = payload.files[CLUSTER_KEY].split(|it: char| !it.is_ascii_hexdigit()).filter_map(hex::decode);
    let ids: Vec<String> = keys.map(|key| cluster_key_id(&key)).collect();
    for replica in &status.replicas {
        if let Some(own) = replica.reachable()
            && own.secrets_keys.iter().any(|id| !ids.contains(id))
        {
            let (path, node) = (dir.join(CLUSTER_KEY), replica.node);
            let text =
                format!("{} lacks a key of controller {node}; copy the file from there", path.display());
            return Err(Problem::Certificate(text).into());
        }
    }
    Ok(payload)
}

/// `pki renew` and `pki revoke` need it later.
fn keep_certificate(dir: &Path, name: &str, payload: &Payload) -> Result<()> {
    let [certificate_pem, key_pem] =
        ["pem", "key"].map(|kind| payload.files[&format!("{name}.{kind}")].clone());
    let write =
        if files::certificate_path(dir, name).exists() { files::replace_pair } else { files::write_pair };
    write(dir, name, &Issued { certificate_pem, key_pem }).map_err(problem)
}
