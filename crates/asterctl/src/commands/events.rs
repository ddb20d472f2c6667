//! `asterctl events`

use std::time::Duration;

use anyhow::Result;
use asterism_api::{Class, Failure, v1};
use asterism_model::{HostRef, Name};
use clap::Args;

use crate::{
    args::ReadArgs,
    clock::ms_before,
    context::Context,
    output::{self, Format, document::Document},
    view::{View, event::EventView},
};

/// List what happened, oldest first.
///
/// Events are outages of hosts and links with their duration and their VMs, VMs that appeared, moved or
/// disappeared, elections with their causes, and changes. The cluster keeps the last 1000 about outages, 1000
/// about VMs, and 1000 others. With --output json each line is one document.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl events --since 12h
  asterctl events --network blue --host p1/a
  asterctl events --follow
  asterctl events --follow --after 120 -o json | jq -r 'select(.event == \"star_center_elected\") | .text'")]
pub struct Events {
    /// Keep printing new events; continues when a controller fails
    #[arg(short, long)]
    follow: bool,

    /// Show only events after this sequence number
    #[arg(long, value_name = "SEQUENCE", default_value_t = 0)]
    after: u64,

    /// Show only events younger than this, for example 30m, 2h or 7days
    #[arg(long, value_name = "DURATION", value_parser = crate::args::duration)]
    since: Option<Duration>,

    /// Show only events of this network, and outages in its pools
    #[arg(long, value_name = "NETWORK")]
    network: Option<Name>,

    /// Show only events of this host
    #[arg(long, value_name = "POOL/HOST")]
    host: Option<HostRef>,

    #[command(flatten)]
    read: ReadArgs,
}

impl Events {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::WatchEventsRequest {
            consistency: self.read.consistency.to_proto(),
            after: self.after,
            follow: self.follow,
        };
        let (pools, since_ms) = (self.pools(context).await?, self.since.map_or(0, ms_before));
        let mut expected = self.after + 1;
        let mut events = context.client.follow(request).await?;
        while let Some(event) = events.next().await? {
            if event.sequence > expected && self.after > 0 {
                output::notice(&format!(
                    "warning: events {expected} to {} are no longer kept",
                    event.sequence - 1
                ));
            }
            expected = event.sequence.saturating_add(1);
            if event.at_ms >= since_ms
                && self.host.as_ref().is_none_or(|host| hosts(&event).contains(host))
                && self.network.as_ref().is_none_or(|network| is_of_network(&event, network, &pools))
            {
                output::data(&render(self.read.output.output, &EventView::from(event))?)?;
            }
        }
        Ok(())
    }

    /// The pools of `--network`. An unknown name only causes a note, since removed objects have events too.
    async fn pools(&self, context: &mut Context) -> Result<Vec<String>> {
        let (consistency, mut pools) = (self.read.consistency.to_proto(), Vec::new());
        if let host @ Some(_) = self.host.as_ref().map(HostRef::to_string) {
            or_note(context.client.call(v1::ListHostsRequest { consistency, host, pool: None }).await)?;
        }
        if let network @ Some(_) = self.network.as_ref().map(Name::to_string) {
            let found = or_note(context.client.call(v1::ListNetworksRequest { consistency, network }).await)?;
            pools.extend(found.networks.into_iter().flat_map(|network| network.pools.into_keys()));
        }
        Ok(pools)
    }
}

fn or_note<T: Default>(answer: Result<T, Failure>) -> Result<T, Failure> {
    match answer {
        Err(failure) if failure.class == Class::NotFound => {
            output::notice(&format!("note: {failure}"));
            Ok(T::default())
        }
        answer => answer,
    }
}

/// An event names a host as `pool/host`, or by its name beside the field `pool`.
fn hosts(v1::Event { fields, .. }: &v1::Event) -> Vec<HostRef> {
    let pool = fields.get("pool").map(|pool| format!("{pool}/")).unwrap_or_default();
    let keys = ["host", "peer", "other_host", "from", "to"].into_iter();
    keys.filter_map(|key| format!("{pool}{}", fields.get(key)?).parse().ok()).collect()
}

fn is_of_network(event: &v1::Event, network: &Name, pools: &[String]) -> bool {
    let names_it = |key: &str| event.fields.get(key).is_some_and(|name| name == network.as_str());
    let is_outage = event.fields.contains_key("since");
    names_it("network")
        || (event.kind == "network_renamed" && names_it("to"))
        || (is_outage && hosts(event).iter().all(|host| pools.contains(&host.pool.to_string())))
}

pub(super) fn render(format: Format, event: &EventView) -> Result<String> {
    let document = Document::one(EventView::KIND, None, event);
    match format {
        Format::Table => Ok(event.text()),
        Format::Json => document.to_json_line(),
        Format::Yaml => Ok(format!("---\n{}", document.to_yaml()?)),
    }
}
