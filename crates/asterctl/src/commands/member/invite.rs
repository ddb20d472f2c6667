//! What `member add` and `member replace` print for the new controller: a configuration, or a join token.

use std::{fs, path::Path};

use anyhow::Result;
use asterism_api::{ApiError, Failure, v1};
use asterism_client::join::{self, Parcel, SHARED_FILES};
use asterism_model::{FeatureLevel, NodeId, Refusal, hex};
use asterism_pki::{CLUSTER_KEY, Issued, cluster_key_id, files, token::Invitee};
use clap::Args;

use super::warn;
use crate::{
    args::MemberArg,
    authority::{AuthorityArgs, problem, unreadable},
    clock::now,
    context::Context,
    exit::Problem,
    output,
    view::member::node_config,
};

#[derive(Debug, Args)]
pub struct InviteArgs {
    /// Print an `asterismd join` command for the new machine instead of its configuration. The token works
    /// once, for an hour, and replaces an earlier one. Needs the CA's key
    #[arg(long)]
    token: bool,

    #[command(flatten)]
    authority: AuthorityArgs,
}

impl InviteArgs {
    pub async fn invite(
        &self,
        context: &mut Context,
        new: &MemberArg,
        request: v1::ChangeMembersRequest,
    ) -> Result<()> {
        let client = &mut context.client;
        if !self.token {
            let answer = client.call(request).await?;
            warn(&answer);
            return output::data(&node_config(new.node, &new.address, &answer.cluster));
        }
        let (dir, status) = (self.authority.dir(&context.connection)?, client.cluster_status().await?);
        let (level, needed) =
            (status.feature_level.max(1).try_into().unwrap_or(FeatureLevel::HIGHEST), FeatureLevel::TOKENS);
        if level < needed {
            return Err(Failure::from(ApiError::from(Refusal::FeatureClosed {
                feature: "--token".into(),
                needed,
                level,
            }))
            .into());
        }
        let authority = files::open_authority(&dir).map_err(problem)?;
        let parcel =
            shared_files(&dir, &status)?.for_node(&authority, NodeId(new.node), &new.address, now())?;
        warn(&client.call(request).await?);
        keep_certificate(&dir, &format!("node{}", new.node), &parcel)?;
        let endpoints = status.replicas.into_iter().map(|replica| replica.address).collect();
        let invitee = Invitee::Node { address: new.address.to_string() };
        output::data(&(join::issue(client, &authority, endpoints, invitee, &parcel).await? + "\n"))
    }
}

fn shared_files(dir: &Path, status: &v1::ClusterStatus) -> Result<Parcel> {
    let mut parcel = Parcel { cluster: status.name().parse()?, node: None, files: [].into() };
    for name in SHARED_FILES {
        let path = dir.join(name);
        if path.exists() || !name.starts_with(files::OVSDB_AUTHORITY) {
            parcel.files.insert(name.into(), fs::read_to_string(&path).map_err(|it| unreadable(&path, &it))?);
        }
    }
    let keys = parcel.files[CLUSTER_KEY].split(|it: char| !it.is_ascii_hexdigit()).filter_map(hex::decode);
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
    Ok(parcel)
}

/// `pki renew` and `pki revoke` need it later.
fn keep_certificate(dir: &Path, name: &str, parcel: &Parcel) -> Result<()> {
    let [certificate_pem, key_pem] =
        ["pem", "key"].map(|kind| parcel.files[&format!("{name}.{kind}")].clone());
    let write =
        if files::certificate_path(dir, name).exists() { files::replace_pair } else { files::write_pair };
    write(dir, name, &Issued { certificate_pem, key_pem }).map_err(problem)
}
