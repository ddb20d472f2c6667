//! `asterctl pki list`

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    args::ReadArgs,
    context::Context,
    output,
    view::{certificate::KnownCertificateView, index_of},
};

/// List the certificates in use: of people, programs and controllers.
///
/// The cluster knows a certificate from its first connection or its token, until it expires. Requires the
/// role operator.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pki list")]
pub struct List {
    #[command(flatten)]
    read: ReadArgs,
}

impl List {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListCertificatesRequest { consistency: self.read.consistency.to_proto() };
        let answer = context.client.call(request).await?;
        let views = Vec::from_iter(answer.certificates.into_iter().map(KnownCertificateView::from));
        output::data(&output::list(self.read.output.output, index_of(answer.mark), &views)?)
    }
}
