//! `asterctl webhook`

use std::path::PathBuf;

use anyhow::Result;
use asterism_api::{Class, Failure, v1};
use asterism_model::Name;
use clap::{Args, Subcommand, ValueEnum};

use crate::{
    args::{AdminArgs, password},
    change::Change,
    context::Context,
    exit::Problem,
    output::{self, OutputArgs},
    view::{
        index_of,
        receipt::ReceiptView,
        webhook::{WebhookTestView, WebhookView},
    },
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    Set(Set),
    List(List),
    Test(Test),
    Remove(Remove),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::Set(verb) => verb.run(context).await,
            Self::List(verb) => verb.run(context).await,
            Self::Test(verb) => verb.run(context).await,
            Self::Remove(verb) => verb.run(context).await,
        }
    }
}

/// Add a webhook, or replace its URL, format and least severity.
///
/// It gets each later start and end of an alarm. The URL is stored encrypted, and no command shows it.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl webhook set chat --url-file slack.url
  pass ntfy | asterctl webhook set phone --format text --min-severity critical --url-file /dev/stdin")]
pub struct Set {
    /// The webhook's name
    name: Name,

    /// A file with the URL in its first line
    #[arg(long, value_name = "FILE")]
    url_file: PathBuf,

    /// The body of each request
    #[arg(long, default_value = "json")]
    format: Body,

    /// The least severity of the alarms that it gets
    #[arg(long, value_name = "SEVERITY", default_value = "warning")]
    min_severity: LeastSeverity,

    #[command(flatten)]
    admin: AdminArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Body {
    /// For Slack, Mattermost and programs
    Json,
    /// For ntfy
    Text,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum LeastSeverity {
    Warning,
    Critical,
}

impl Set {
    async fn run(self, context: &mut Context) -> Result<()> {
        let url = Some(v1::Secret { text: password::from_file_of("--url-file", &self.url_file)? });
        let (is_text, is_critical_only) =
            (self.format == Body::Text, self.min_severity == LeastSeverity::Critical);
        let request = v1::SetWebhookRequest { name: self.name.to_string(), url, is_text, is_critical_only };
        if self.admin.dry_run {
            return context.dry_run(&self.admin.output, Change::SetWebhook(request)).await;
        }
        let receipt = context.client.call(request).await?;
        report(&self.admin, &receipt, format!("webhook {} set", self.name))?;
        output::notice(&format!("next: asterctl webhook test {}", self.name));
        Ok(())
    }
}

/// List the webhooks, with the number of events that wait for each
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl webhook list")]
pub struct List {
    #[command(flatten)]
    output: OutputArgs,
}

impl List {
    async fn run(self, context: &mut Context) -> Result<()> {
        let answer = context.client.call(v1::ListWebhooksRequest {}).await?;
        let views = Vec::from_iter(answer.webhooks.into_iter().map(WebhookView::from));
        output::data(&output::list(self.output.output, index_of(answer.mark), &views)?)
    }
}

/// Send a test message from each controller.
///
/// Each of them may become the leader. Exit code 9 unless the receiver accepts all messages.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl webhook test chat")]
pub struct Test {
    /// The webhook's name
    name: Name,

    #[command(flatten)]
    output: OutputArgs,
}

impl Test {
    async fn run(self, context: &mut Context) -> Result<()> {
        let index = require(context, &self.name).await?;
        let mut views = Vec::new();
        for controller in context.client.cluster_status().await?.controllers {
            let request =
                v1::TestWebhookRequest { name: self.name.to_string(), node: controller.node, index };
            let error = match controller.reachable() {
                Some(_) => {
                    context.client.call(request).await.map_or_else(|it| Some(it.message), |it| it.error)
                }
                None => Some("the controller does not answer".into()),
            };
            views.push(WebhookTestView::from(v1::WebhookTest { node: controller.node, error }));
        }
        output::data(&output::list(self.output.output, index, &views)?)?;
        match views.iter().filter(|view| view.error.is_some()).count() {
            0 => Ok(()),
            failed => Err(Problem::NotWell(format!("{failed} of {} tests failed", views.len())).into()),
        }
    }
}

/// Remove a webhook
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl webhook remove chat")]
pub struct Remove {
    /// The webhook's name
    name: Name,

    #[command(flatten)]
    admin: AdminArgs,
}

impl Remove {
    async fn run(self, context: &mut Context) -> Result<()> {
        require(context, &self.name).await?;
        let request = v1::RemoveWebhookRequest { name: self.name.to_string() };
        if self.admin.dry_run {
            return context.dry_run(&self.admin.output, Change::RemoveWebhook(request)).await;
        }
        report(&self.admin, &context.client.call(request).await?, format!("webhook {} removed", self.name))
    }
}

/// Returns a log index at which the webhook exists.
async fn require(context: &mut Context, name: &Name) -> Result<u64, Failure> {
    let answer = context.client.call(v1::ListWebhooksRequest {}).await?;
    let names = Vec::from_iter(answer.webhooks.iter().map(|webhook| webhook.name.as_str()));
    if names.contains(&name.as_str()) {
        return Ok(index_of(answer.mark));
    }
    let known = if names.is_empty() { "none".into() } else { names.join(", ") };
    Err(Failure::local(Class::NotFound, format!("there is no webhook `{name}`; known: {known}")))
}

pub(super) fn report(args: &AdminArgs, receipt: &v1::Receipt, done: String) -> Result<()> {
    let view = ReceiptView::new(receipt, "committed", done);
    output::data(&output::item(args.output.output, Some(receipt.index), &view)?)
}
