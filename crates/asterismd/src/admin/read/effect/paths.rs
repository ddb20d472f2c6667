//! What a change does beyond its own resources: VMs that lose a path, and roles that can't move.

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::v1;
use asterism_model::{Host, Listing, NetworkId, NetworkState, config::Resource};
use asterism_planner::{
    Finding, Plan,
    whatif::{Loss, PathLosses},
};

use super::{Index, moves::known_ports};

/// By the resource whose change causes them: the removed host, or else the network.
pub(super) fn impacts(
    index: &Index<'_>,
    next: &NetworkState,
    losses: &BTreeMap<NetworkId, PathLosses>,
) -> BTreeMap<Resource, Vec<v1::VmImpact>> {
    let ports = known_ports(index);
    let mut groups: BTreeMap<_, (BTreeSet<_>, BTreeSet<_>)> = BTreeMap::new();
    for (id, PathLosses { through, hosts }) in losses {
        let Some(network) = next.networks().get(id) else { continue };
        let is_removed = !next.hosts().get(through).is_some_and(Host::is_participant);
        let host = index.state.host_label(*through).parse().ok().filter(|_| is_removed);
        let resource = host.map_or_else(|| Resource::Network(network.name.clone()), Resource::Host);
        for (loss, hosts) in hosts {
            let affected = ports.get(id).into_iter().flatten().filter(|port| hosts.contains(&port.host));
            let names = Vec::from_iter(affected.map(|port| index.name(port)));
            // A silent host may have VMs that the leader does not know.
            if !names.is_empty() || hosts.iter().any(|host| !index.leading.evidence.answers(*host)) {
                let (networks, vms) = groups.entry((resource.clone(), *loss)).or_default();
                networks.insert(&network.name);
                vms.extend(names);
            }
        }
    }
    let mut impacts: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ((resource, loss), (networks, vms)) in groups {
        let networks = Listing::from_iter(networks);
        let text = match loss {
            Loss::Hosts => format!("VMs that stay are cut off from other hosts of {networks}"),
            Loss::Gateway => format!("VMs that stay lose the gateway of {networks}"),
            Loss::Pause => format!("traffic of {networks} pauses while other hosts take over"),
        };
        let impact = v1::VmImpact { text, disconnects: loss != Loss::Pause, vms: vms.into_iter().collect() };
        impacts.entry(resource).or_default().push(impact);
    }
    impacts
}

/// Warns of each host that is drained, and stays a center. `plan` plans `next`.
pub(super) fn kept_roles(
    state: &NetworkState,
    next: &NetworkState,
    plan: impl FnOnce() -> Plan,
) -> Vec<String> {
    let drained = next.hosts().values().filter(|host| {
        host.is_participant()
            && !host.is_eligible()
            && state.hosts().get(&host.id).is_some_and(Host::is_eligible)
    });
    let drained = BTreeSet::from_iter(drained.map(|host| host.id));
    if drained.is_empty() {
        return Vec::new();
    }
    let mut kept: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for finding in plan().findings {
        if let Finding::CenterKept { network, host, .. } = finding
            && drained.contains(&host)
        {
            kept.entry(host).or_default().extend(next.members_of(network).map(|it| &it.name));
        }
    }
    let warnings = kept.into_iter().map(|(host, networks)| {
        let (host, networks) = (next.host_label(host), Listing::from_iter(networks));
        format!(
            "host/{host}: it stays star-center of {networks}, since no other host can take over; `asterctl whatif \
             {host}` shows what stopping it would cut"
        )
    });
    warnings.collect()
}
