//! Sends certificates and the files of the CA's directory with join tokens.

use std::path::Path;

use anyhow::Result;
use asterism_api::v1;
use asterism_client::join::{self, Payload};
use asterism_model::AccessRole;
use asterism_pki::{Authority, CLUSTER_KEY, Certificate, Issued, Subject, files, token::Invitee};
use clap::Args;

use super::{ConnectionArgs, problem, revoke::require_trusted};
use crate::{
    context::Context,
    exit::{Problem, usage},
    output,
};

#[derive(Debug, Args)]
pub struct TokenArgs {
    /// Print an `asterctl context join` command for the person, who then needs no files. The token works
    /// once, for a day, and replaces their earlier one
    #[arg(long)]
    pub token: bool,

    /// Send the CA's key too, so that this admin can add hosts, controllers and people. Only a change of the
    /// CA takes that back
    #[arg(long, requires = "token")]
    pub with_ca_key: bool,
}

impl TokenArgs {
    /// Keeps the new pair in the directory as `file`, once the cluster has the token.
    pub async fn send(
        &self,
        connection: &ConnectionArgs,
        (dir, file): (&Path, &str),
        authority: &Authority,
        subject: &Subject,
        issued: Issued,
    ) -> Result<()> {
        let Subject::Caller { name, role } = subject else {
            return Err(usage(
                "--token: expected a person's certificate; controllers have `asterctl controller add --token`",
            ));
        };
        if self.with_ca_key && *role != AccessRole::Admin {
            return Err(usage(format!("--with-ca-key: {name} has the role {role}; expected admin")));
        }
        let context = &mut Context::connect(&connection.clone().with_context()?)?;
        let status = context.client.cluster_status().await?;
        let ca = files::certificate_path(dir, files::AUTHORITY);
        require_trusted(&ca, &context.connection)?;
        let mut payload = if self.with_ca_key {
            shared_files(dir, &status, true)?
        } else {
            let trusted =
                files::read_certificates(&ca).map_err(problem)?.iter().map(Certificate::to_pem).collect();
            Payload {
                cluster: status.name().parse()?,
                node: None,
                files: [("ca.pem".into(), trusted)].into(),
            }
        };
        payload.add(name.as_str(), issued.clone());
        let invitee = Invitee::Person { cluster: payload.cluster.to_string(), name: name.to_string() };
        let endpoints = status.controllers.into_iter().map(|controller| controller.address).collect();
        let command = join::issue(&mut context.client, authority, endpoints, invitee, &payload).await?;
        files::keep_pair(dir, file, &issued).map_err(problem)?;
        output::data(&(command + "\n"))
    }
}

/// Refuses a `cluster.key` that a rotation has outdated.
pub fn shared_files(dir: &Path, status: &v1::ClusterStatus, with_ca_keys: bool) -> Result<Payload> {
    let payload = Payload::read(status.name().parse()?, dir, with_ca_keys).map_err(problem)?;
    for controller in &status.controllers {
        if controller
            .reachable()
            .is_some_and(|own| own.secrets_keys.iter().any(|id| !payload.has_cluster_key(id)))
        {
            let (path, node) = (dir.join(CLUSTER_KEY), controller.node);
            let text =
                format!("{} lacks a key of controller {node}; copy the file from there", path.display());
            return Err(Problem::Certificate(text).into());
        }
    }
    Ok(payload)
}
