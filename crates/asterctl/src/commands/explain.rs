//! `asterctl explain`

use anyhow::Result;
use asterism_api::v1::{self, explain_request::Subject};
use asterism_model::{HostRef, Name};
use clap::Args;

use crate::{
    args::ReadArgs,
    context::Context,
    output,
    view::{
        explanation::{ExplanationView, FindingView},
        index_of,
    },
};

/// Explain the state of a network or a host.
///
/// For a network: why each center was elected, which hosts were passed over, who is next, and what the
/// cluster is waiting for. For a host: the evidence about its health, its role in each network, and what the
/// leader is waiting for.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl explain blue     # a network
  asterctl explain p1/a     # a host")]
pub struct Explain {
    /// Network, or host as POOL/HOST
    #[arg(value_name = "NETWORK|POOL/HOST", value_parser = parse_subject)]
    subject: SubjectArg,

    #[command(flatten)]
    read: ReadArgs,
}

#[derive(Debug, Clone)]
enum SubjectArg {
    Network(Name),
    Host(HostRef),
}

fn parse_subject(text: &str) -> Result<SubjectArg, String> {
    if text.contains('/') {
        text.parse().map(SubjectArg::Host)
    } else {
        text.parse().map(SubjectArg::Network).map_err(|error: asterism_model::NameError| error.to_string())
    }
}

impl Explain {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let (request, subject) = self.request();
        let answer = context.client.call(request).await?;
        let findings = answer.findings.into_iter().map(FindingView::from).collect();
        let view = ExplanationView { subject, findings };
        output::data(&output::item(self.read.output.output, Some(index_of(answer.mark)), &view)?)
    }

    pub fn request(&self) -> (v1::ExplainRequest, String) {
        let (subject, text) = match &self.subject {
            SubjectArg::Network(name) => (Subject::Network(name.to_string()), name.to_string()),
            SubjectArg::Host(host) => (Subject::Host(host.to_string()), host.to_string()),
        };
        let consistency = self.read.consistency.to_proto();
        (v1::ExplainRequest { consistency, subject: Some(subject) }, text)
    }
}
