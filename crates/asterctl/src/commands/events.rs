//! `asterctl events`

use std::time::Duration;

use anyhow::Result;
use asterism_api::{Class, Client, Failure, v1};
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

    /// Show only events of this network and its tunnels, and outages in its pools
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
        let mut client = context.client.clone();
        let (mut record, since_ms) = (self.look_up(&mut client).await?, self.since.map_or(0, ms_before));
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
            if self.follow
                && event.kind.starts_with("network_")
                && self.network.as_ref().is_some_and(|it| names(&event, it))
            {
                // It may have moved to other tunnels.
                record = self.record(&mut client).await.unwrap_or(record);
            }
            if event.at_ms >= since_ms
                && self.host.as_ref().is_none_or(|host| hosts(&event).contains(host))
                && self.network.as_ref().is_none_or(|network| is_of_network(&event, network, &record))
            {
                output::data(&render(self.read.output.output, &EventView::from(event))?)?;
            }
        }
        Ok(())
    }

    /// The record of `--network`. An unknown name only causes a note, since removed objects have events too.
    async fn look_up(&self, client: &mut Client) -> Result<v1::Network, Failure> {
        let consistency = self.read.consistency.to_proto();
        if let host @ Some(_) = self.host.as_ref().map(HostRef::to_string) {
            or_note(client.call(v1::ListHostsRequest { consistency, host, pool: None }).await)?;
        }
        or_note(self.record(client).await)
    }

    async fn record(&self, client: &mut Client) -> Result<v1::Network, Failure> {
        let Some(network) = &self.network else { return Ok(v1::Network::default()) };
        let (consistency, network) = (self.read.consistency.to_proto(), Some(network.to_string()));
        Ok(client
            .call(v1::ListNetworksRequest { consistency, network })
            .await?
            .networks
            .pop()
            .unwrap_or_default())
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

fn names(event: &v1::Event, network: &Name) -> bool {
    let has_it = |key: &str| event.fields.get(key).is_some_and(|name| name == network.as_str());
    has_it("network") || (event.kind == "network_renamed" && has_it("to"))
}

fn is_of_network(event: &v1::Event, network: &Name, record: &v1::Network) -> bool {
    let is_outage = event.fields.contains_key("since");
    let tunnels = record.sharing.as_ref().zip(event.fields.get("tunnels_id"));
    names(event, network)
        || tunnels.is_some_and(|(sharing, id)| id.parse() == Ok(sharing.tunnels_id))
        || (is_outage && hosts(event).iter().all(|host| record.pools.contains_key(host.pool.as_str())))
}

pub(super) fn render(format: Format, event: &EventView) -> Result<String> {
    let document = Document::one(EventView::KIND, None, event);
    match format {
        Format::Table => Ok(event.text()),
        Format::Json => document.to_json_line(),
        Format::Yaml => Ok(format!("---\n{}", document.to_yaml()?)),
    }
}
