//! `asterctl vm events`

use std::time::Duration;

use anyhow::Result;
use asterism_api::v1;
use clap::Args;

use crate::{
    commands::events::render,
    context::Context,
    output::{self, OutputArgs},
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// List the VMs that appeared, moved or disappeared, and duplicate MAC addresses.
///
/// The leader keeps the last 1000 events in memory and writes all to its log. A new leader starts with none.
/// With --output json each line is one document.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl vm events
  asterctl vm events --follow -o json | jq -r 'select(.event == \"vm_moved\") | .text'")]
pub struct Events {
    /// Keep printing new events; continues with the next leader
    #[arg(short, long)]
    follow: bool,

    #[command(flatten)]
    output: OutputArgs,
}

impl Events {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let mut request = v1::ListVmEventsRequest::default();
        loop {
            let v1::ListVmEventsResponse { epoch, events } = context.client.call(request).await?;
            let has_gap = events.first().is_some_and(|first| first.sequence > request.after + 1);
            if epoch != request.epoch {
                if request.epoch > 0 {
                    output::notice("warning: the leader has changed: events during the change are missing");
                }
                request = v1::ListVmEventsRequest { epoch, after: 0 };
            } else if has_gap {
                output::notice("warning: some events are no longer kept");
            }
            for event in events {
                request.after = event.sequence;
                output::data(&render(self.output.output, &event.into())?)?;
            }
            if !self.follow {
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
