//! The events for the beginning and the end of an outage.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_client::{
    output::table::first_names,
    view::{time, time_short},
};
use asterism_model::{
    NetworkState, Timestamp,
    history::{Fault, LastVm, Observation, Outage},
};
use asterism_planner::vms::Directory;

/// The most VMs in a text. The field `vms` has all.
const LISTED: usize = 50;
/// Hosts and pools supply names and causes of any length.
const MAX_NAME: usize = 64;
const MAX_CAUSE: usize = 300;

pub fn began(
    state: &NetworkState,
    directory: &Directory<'_>,
    outage: &Outage,
    cause: &str,
) -> Option<Observation> {
    let since = time_short(&time(outage.since.0));
    let (kind, what) = match outage.fault {
        Fault::Lost(_) => ("host_lost", format!("lost at {since}: {cause:.MAX_CAUSE$}")),
        Fault::Silent(_) => ("host_silent", format!("stopped answering at {since}: {cause:.MAX_CAUSE$}")),
        Fault::Link(..) => ("link_down", format!("went down at {since}")),
        Fault::Unreachable(_) => ("pool_unreachable", format!("is unreachable since {since}")),
        Fault::Apart(_) => ("pools_apart", format!("are apart since {since}")),
        Fault::Unseen(_) => return None,
    };
    Some(observation(state, directory, outage, kind, &what))
}

pub fn ended(
    state: &NetworkState,
    directory: &Directory<'_>,
    outage: &Outage,
    end: Timestamp,
) -> Option<Observation> {
    let (kind, what) = match outage.fault {
        Fault::Lost(_) => ("host_returned", "is back"),
        Fault::Silent(_) => ("host_answers", "answers again"),
        Fault::Link(..) => ("link_up", "is no longer down"),
        Fault::Unreachable(_) => ("pool_returned", "is back"),
        Fault::Apart(_) => ("pools_joined", "are no longer apart"),
        Fault::Unseen(_) => return None,
    };
    let seconds = (end.0.saturating_sub(outage.since.0) + 500) / 1000;
    let what = format!("{what} after {}", asterism_client::time::duration_text(Duration::from_secs(seconds)));
    let mut observation = observation(state, directory, outage, kind, &what);
    observation.fields.insert("seconds".into(), seconds.to_string());
    Some(observation)
}

fn observation(
    state: &NetworkState,
    directory: &Directory<'_>,
    outage: &Outage,
    kind: &str,
    what: &str,
) -> Observation {
    let mut fields = BTreeMap::from([("since".to_owned(), time(outage.since.0))]);
    let mut field = |key: &str, label: String| fields.entry(key.into()).or_insert(label).clone();
    let mut text = match outage.fault {
        Fault::Lost(host) | Fault::Silent(host) | Fault::Unseen(host) => {
            format!("host {} {what}", field("host", state.host_label(host)))
        }
        Fault::Link(host, peer) => {
            let [host, peer] = [host, peer].map(|host| state.host_label(host));
            format!("link {} - {} {what}", field("host", host), field("peer", peer))
        }
        Fault::Unreachable(pool) => format!("pool {} {what}", field("pool", state.pool_label(pool))),
        Fault::Apart(link) => {
            let [pool, peer] = link.pools().map(|pool| state.pool_label(pool));
            format!("pools {} and {} {what}", field("pool", pool), field("peer", peer))
        }
    };
    let label = |LastVm { network, port, guest, .. }: &LastVm| {
        let name = directory.name(&guest.vm).unwrap_or(if guest.vm.is_empty() { port } else { &guest.vm });
        Some(format!("{name:.MAX_NAME$} ({})", state.networks().get(network)?.name))
    };
    let vms = Vec::from_iter(outage.vms.iter().filter_map(label).collect::<BTreeSet<_>>());
    if matches!(outage.fault, Fault::Lost(_) | Fault::Unreachable(_)) && !vms.is_empty() {
        text += &format!("; affected VMs: {}", first_names(&vms, LISTED));
        fields.insert("vms".into(), vms.join(", "));
    }
    Observation { kind: kind.into(), fields, text }
}
