//! `asterctl apply`

use std::path::PathBuf;

use anyhow::Result;
use asterism_api::{
    Failure, Reason,
    v1::{self, resource_change::Action},
};
use asterism_model::config::Resource;
use clap::{Args, builder::NonEmptyStringValueParser};

use crate::{
    args::{Stage, WriteArgs},
    confirm::{can_ask, confirm},
    context::Context,
    exit::Problem,
    files::{Files, default_variable},
    output,
    view::config_changes::ConfigChangesView,
    wait::moves::{Goal, Outcome},
};

/// Bring pools, hosts, networks and settings to the state that YAML or JSON files describe.
///
/// All files are applied together, completely or not at all. Resources are identified by name, and those
/// that the files don't define are kept unless --prune is given. `asterctl export` writes such files.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl apply -f cluster/ --dry-run        # exit code 10 if changes are pending
  asterctl apply -f cluster/ --prune --wait verified
  asterctl apply -f cluster/ --take-over      # restore a lost cluster into a new one
  echo 'networks: [{name: blue, pools: {p1: {transport: storage}}}]' | asterctl apply -f -")]
pub struct Apply {
    /// File, directory with .yaml, .yml and .json files at any depth, or - for stdin
    #[arg(short, long = "file", value_name = "FILE|DIR|-", required = true, num_args = 1..)]
    files: Vec<PathBuf>,

    /// Show the changes and their effect on VMs, and change nothing
    #[arg(long, conflicts_with = "request_id")]
    dry_run: bool,

    /// Remove the pools, hosts and networks that the files don't define
    #[arg(long)]
    prune: bool,

    /// Let --prune remove more than half of the pools, the hosts or the networks
    #[arg(long, requires = "prune")]
    allow_mass_removal: bool,

    /// Apply only if the cluster's configuration still has the version that --dry-run printed
    #[arg(long, value_name = "VERSION", value_parser = NonEmptyStringValueParser::new())]
    if_version: Option<String>,

    /// Replace the lost cluster that the files were exported from; its hosts then refuse that cluster
    #[arg(long)]
    take_over: bool,

    /// Don't ask for confirmation before a removal or a take-over
    #[arg(long)]
    yes: bool,

    #[command(flatten)]
    write: WriteArgs,
}

impl Apply {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let mut files = Files::read(&self.files)?;
        if self.prune {
            files.require_all()?;
        }
        let passwords = files.take_passwords()?;
        let request = v1::ApplyConfigurationRequest {
            json: serde_json::to_string(&files.configuration)?,
            passwords,
            preconditions: self
                .if_version
                .iter()
                .map(|it| (Resource::Cluster.to_string(), it.clone()))
                .collect(),
            dry_run: self.dry_run,
            prune: self.prune,
            allow_mass_removal: self.allow_mass_removal,
            take_over: self.take_over,
            ..Default::default()
        };
        let answer = self.send(context, request).await.map_err(|error| explain(error, &files))?;
        for warning in &answer.warnings {
            output::notice(&format!("warning: {warning}"));
        }
        let receipt = answer.receipt.unwrap_or_default();
        // The changes are printed even if the wait fails, since they are committed.
        let (stage, result) = if self.dry_run {
            (None, if answer.changes.is_empty() { Ok(()) } else { Err(Problem::ChangesPending.into()) })
        } else {
            let waited = self.wait(context, &receipt, &answer.changes, &files).await;
            (Some(if waited.is_ok() { self.write.wait } else { Stage::Committed }), waited)
        };
        let view = ConfigChangesView::new(answer, stage.map(Stage::as_str));
        result.and(output::data(&output::item(self.write.output.output, Some(receipt.index), &view)?))
    }

    async fn send(
        &self,
        context: &mut Context,
        mut request: v1::ApplyConfigurationRequest,
    ) -> Result<v1::AppliedConfiguration> {
        if self.dry_run {
            return Ok(context.client.call(request).await?);
        }
        if !self.yes && can_ask() && self.write.request_id.is_none() {
            let preview = v1::ApplyConfigurationRequest { dry_run: true, ..request.clone() };
            let preview = context.client.call(preview).await?;
            // Otherwise a concurrent change could lead to a removal that nobody confirmed.
            request.preconditions.insert(Resource::Cluster.to_string(), preview.based_on.clone());
            if preview.changes.iter().any(needs_confirmation) {
                let view = ConfigChangesView::new(preview, None);
                let warnings: String = view.warnings.iter().map(|it| format!("warning: {it}\n")).collect();
                confirm(false, &(view.difference() + &warnings + &view.summary()), "Apply these changes?")?;
            }
        }
        context
            .commit_as(&self.write, |id| v1::ApplyConfigurationRequest { request_id: Some(id), ..request })
            .await
    }

    async fn wait(
        &self,
        context: &mut Context,
        receipt: &v1::Receipt,
        changes: &[v1::ResourceChange],
        files: &Files,
    ) -> Result<()> {
        let mut goals: Vec<Goal> = changes.iter().filter_map(goal).collect();
        if changes.is_empty() && self.write.wait != Stage::Committed {
            goals = open_conversions(context, files).await?;
        }
        for outcome in context.wait(&self.write, receipt, goals).await? {
            if let Outcome::Partial(what) = outcome {
                output::notice(&format!("warning: {what}"));
            }
        }
        Ok(())
    }
}

/// The unfinished conversions of the files' networks. A repeated run keeps waiting for them.
async fn open_conversions(context: &mut Context, files: &Files) -> Result<Vec<Goal>> {
    let mut networks = context.client.call(v1::ListNetworksRequest::default()).await?.networks;
    networks.retain(|network| network.conversion.is_some());
    let wanted = files.configuration.networks.iter();
    let open = wanted.filter(|wanted| networks.iter().any(|it| it.name == wanted.name.as_str()));
    Ok(open.map(|it| Goal::Converted { network: it.name.clone(), shape: it.shape.into() }).collect())
}

fn needs_confirmation(change: &v1::ResourceChange) -> bool {
    change.action() == Action::Remove
        || change.resource.parse() == Ok(Resource::Cluster)
        || change.impacts.iter().any(|impact| impact.disconnects)
}

/// The goal of a change that takes several plans.
fn goal(change: &v1::ResourceChange) -> Option<Goal> {
    let drains = change.fields.iter().any(|it| it.field == "standing" && it.after() == "disabled");
    match (change.resource.parse().ok()?, change.action()) {
        (Resource::Host(host), Action::Update) if drains => Some(Goal::Drained { host }),
        (Resource::Network(network), Action::Update) => {
            let shape = change.fields.iter().find(|it| it.field == "shape")?;
            Some(Goal::converted(network, shape.after.as_deref()))
        }
        (Resource::Pool(pool), Action::Remove) => Some(Goal::Removed { pool }),
        _ => None,
    }
}

/// Adds the position in the files, and advice about options, to an error from the cluster.
fn explain(error: anyhow::Error, files: &Files) -> anyhow::Error {
    let Some(mut failure) = error.downcast_ref::<Failure>().cloned() else { return error };
    if failure.is(Reason::MassRemoval) {
        return failure.with_hint("check the files, or add --allow-mass-removal").into();
    }
    // The gRPC library refuses an oversized request before any handler can give a reason.
    if failure.reason.is_empty() && failure.message.contains("too large") {
        return failure.with_hint("raise `[limits] request_bytes` on the replicas").into();
    }
    let Some((Ok(resource), field)) = failure.field.split_once(':').map(|(it, field)| (it.parse(), field))
    else {
        return error;
    };
    if let Some(position) = files.locate(&resource, field) {
        failure.message = files.explain(&resource, format!("{position}: {}", failure.message));
    }
    if let Resource::Pool(pool) = &resource
        && failure.is(Reason::PasswordMissing)
    {
        let variable = default_variable(pool);
        failure = failure.with_hint(format_args!("add `password_file` or `password_env`, or set {variable}"));
    }
    failure.into()
}
