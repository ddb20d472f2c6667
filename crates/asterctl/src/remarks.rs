//! Notes on stderr after a successful change. A note is omitted if its data can't be read.

use std::collections::BTreeSet;

use asterism_api::{Client, v1};
use asterism_model::Name;

use crate::output;

/// Prints notes about a new pool.
pub async fn on_pool(client: &mut Client, pool: &Name) {
    // A note about older pools is not worth a round trip to the leader.
    let request = v1::ListPoolsRequest { consistency: v1::Consistency::Stale.into(), pool: None };
    let Ok(answer) = client.call(request).await else { return };
    print_note(similar_name("pool", pool, answer.pools.iter().map(|pool| pool.name.as_str())));
}

/// Prints notes about a new or changed network.
pub async fn on_network(client: &mut Client, network: &Name) {
    let (pools, hosts, found, networks) = tokio::join!(
        client.call_beside(v1::ListPoolsRequest::default()),
        client.call_beside(v1::ListHostsRequest::default()),
        client.call_beside(v1::VerifyRequest { network: Some(network.to_string()) }),
        client.call(v1::ListNetworksRequest::default()),
    );
    let Ok(networks) = networks else { return };
    print_note(similar_name(
        "network",
        network,
        networks.networks.iter().map(|network| network.name.as_str()),
    ));
    let (Ok(pools), Ok(hosts)) = (pools, hosts) else { return };
    let with_hosts: BTreeSet<&str> =
        hosts.hosts.iter().filter_map(|host| Some(host.name.split_once('/')?.0)).collect();
    // XCP-ng pools get their hosts automatically.
    let is_static = |name: &str| pools.pools.iter().any(|pool| pool.name == name && pool.xapi.is_none());
    let own = networks.networks.iter().find(|it| it.name == network.as_str());
    if let Some(own) = own {
        on_hosts(own, found.unwrap_or_default());
    }
    for pool in own.iter().flat_map(|network| network.pools.keys()) {
        if is_static(pool) && !with_hosts.contains(pool.as_str()) {
            print_note(Some(format!(
                "pool {pool} has no hosts yet, so the network does not reach it; add one with `asterctl host add \
                {pool}/NAME ...`"
            )));
        }
    }
}

/// Reports hosts that are left out of the network, and VM ports whose frames are too large for it.
fn on_hosts(network: &v1::Network, found: v1::Verification) {
    let left_out = network.left_out.iter().map(|it| format!("{} is left out: {}", it.host, it.why));
    print_first_notes(left_out.collect());

    let lost = found.problems.into_iter().filter(|problem| problem.kind() == v1::problem::Kind::FramesLost);
    print_first_notes(lost.map(|problem| problem.text).collect());
}

/// Prints the first few notes, and counts the rest.
fn print_first_notes(remarks: Vec<String>) {
    const MAX_NOTES: usize = 5;
    let more = remarks.len().saturating_sub(MAX_NOTES);
    remarks.into_iter().take(MAX_NOTES).for_each(|remark| print_note(Some(remark)));
    print_note((more > 0).then(|| format!("and {more} more: see `asterctl verify`")));
}

/// A note about another object whose name differs only in case, since the two are easily confused.
fn similar_name<'a>(kind: &str, name: &Name, mut known: impl Iterator<Item = &'a str>) -> Option<String> {
    let name = name.as_str();
    let similar_name = known.find(|other| *other != name && other.eq_ignore_ascii_case(name))?;
    Some(format!("there is also a {kind} `{similar_name}`"))
}

fn print_note(remark: Option<String>) {
    if let Some(remark) = remark {
        output::notice(&format!("note: {remark}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_differ_only_in_case_get_a_note() {
        let name: Name = "P1".parse().unwrap();
        let note = similar_name("pool", &name, ["P1", "p2", "p1"].into_iter());
        assert_eq!(note.unwrap(), "there is also a pool `p1`");
        assert_eq!(similar_name("pool", &name, ["P1", "p2"].into_iter()), None);
    }
}
