//! `asterctl audit`

use std::time::Duration;

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    args::ReadArgs,
    clock::ms_before,
    context::Context,
    output,
    view::{audit::AuditEntryView, index_of},
};

/// List who changed what, when, from where and with which result.
///
/// Oldest first, refused requests included. The cluster keeps the last 2000 entries; the sequence numbers
/// show how many came before. See `asterctl events` for what the controllers did by themselves. Requires the
/// role operator.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl audit
  asterctl audit --since 2h --user alice
  asterctl audit --limit 50 -o json | jq '.items[] | select(.result != \"applied\")'")]
pub struct Audit {
    /// Show only entries younger than this, for example 30m, 2h or 7days
    #[arg(long, value_name = "DURATION", value_parser = crate::args::duration)]
    since: Option<Duration>,

    /// Show only requests of this caller: the name in its certificate
    #[arg(long, value_name = "NAME")]
    user: Option<String>,

    /// Show only the newest COUNT entries
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,

    #[command(flatten)]
    read: ReadArgs,
}

impl Audit {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListAuditRequest {
            consistency: self.read.consistency.to_proto(),
            since_ms: self.since.map_or(0, ms_before),
            user: self.user.unwrap_or_default(),
            limit: self.limit.unwrap_or(0),
        };
        let answer = context.client.call(request).await?;
        let entries: Vec<AuditEntryView> = answer.entries.into_iter().map(AuditEntryView::from).collect();
        output::data(&output::list(self.read.output.output, index_of(answer.mark), &entries)?)?;
        if answer.dropped > 0 {
            output::notice(&format!("entries 1 to {} are no longer kept", answer.dropped));
        }
        Ok(())
    }
}
