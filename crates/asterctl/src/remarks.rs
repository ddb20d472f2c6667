//! Notes on stderr after a successful change. A note is omitted if its data can't be read.

use std::collections::BTreeSet;

use asterism_api::{Client, v1};
use asterism_model::Name;

use crate::output;

/// Prints notes about a new pool.
pub async fn on_pool(client: &mut Client, pool: &Name) {
    let Ok(answer) = client.call(v1::ListPoolsRequest::default()).await else { return };
    tell(twin("pool", pool, answer.pools.iter().map(|pool| pool.name.as_str())));
}

/// Prints notes about a new or changed network.
pub async fn on_network(client: &mut Client, network: &Name) {
    let Ok(networks) = client.call(v1::ListNetworksRequest::default()).await else { return };
    tell(twin("network", network, networks.networks.iter().map(|network| network.name.as_str())));
    let Ok(pools) = client.call(v1::ListPoolsRequest::default()).await else { return };
    let Ok(hosts) = client.call(v1::ListHostsRequest::default()).await else { return };
    let with_hosts: BTreeSet<&str> =
        hosts.hosts.iter().filter_map(|host| Some(host.name.split_once('/')?.0)).collect();
    // XCP-ng pools get their hosts automatically.
    let is_static = |name: &str| pools.pools.iter().any(|pool| pool.name == name && pool.xapi.is_none());
    let own = networks.networks.iter().find(|it| it.name == network.as_str());
    if let Some(own) = own {
        on_hosts(client, own).await;
    }
    for pool in own.iter().flat_map(|network| network.pools.keys()) {
        if is_static(pool) && !with_hosts.contains(pool.as_str()) {
            tell(Some(format!(
                "pool {pool} has no hosts yet, so the network does not reach it; add one with `asterctl host add \
                {pool}/NAME ...`"
            )));
        }
    }
}

/// Reports hosts that are left out of the network, and VM ports whose frames are too large for it.
async fn on_hosts(client: &mut Client, network: &v1::Network) {
    let left_out = network.left_out.iter().map(|it| format!("{} is left out: {}", it.host, it.why));
    tell_some(left_out.collect());
    let request = v1::VerifyRequest { network: Some(network.name.clone()) };
    let Ok(found) = client.call(request).await else { return };
    let lost = found.problems.into_iter().filter(|problem| problem.kind() == v1::problem::Kind::FramesLost);
    tell_some(lost.map(|problem| problem.text).collect());
}

/// Prints the first few notes, and counts the rest.
fn tell_some(remarks: Vec<String>) {
    const TOLD: usize = 5;
    let more = remarks.len().saturating_sub(TOLD);
    remarks.into_iter().take(TOLD).for_each(|remark| tell(Some(remark)));
    tell((more > 0).then(|| format!("and {more} more: see `asterctl verify`")));
}

/// A note about another object whose name differs only in case, since the two are easily confused.
fn twin<'a>(kind: &str, name: &Name, mut known: impl Iterator<Item = &'a str>) -> Option<String> {
    let name = name.as_str();
    let twin = known.find(|other| *other != name && other.eq_ignore_ascii_case(name))?;
    Some(format!("there is also a {kind} `{twin}`"))
}

fn tell(remark: Option<String>) {
    if let Some(remark) = remark {
        output::notice(&format!("note: {remark}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_differ_in_case_alone_are_told() {
        let name: Name = "P1".parse().unwrap();
        let told = twin("pool", &name, ["P1", "p2", "p1"].into_iter());
        assert_eq!(told.unwrap(), "there is also a pool `p1`");
        assert_eq!(twin("pool", &name, ["P1", "p2"].into_iter()), None);
    }
}
