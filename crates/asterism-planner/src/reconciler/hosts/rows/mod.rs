//! Which rows differ between two pictures of a host.

use std::collections::BTreeSet;

use asterism_model::{
    Encapsulation, NetworkId, ObservedBridge, ObservedHost, ObservedPort, Shared, TextMap, carrier_network,
    trunk::is_trunk,
};

use crate::{base::scope::Scope, evidence::picture::Picture};

/// What a host's IPsec daemon gets: the names and options of its carriers.
pub fn carriers_of(picture: &Picture) -> BTreeSet<(&str, &TextMap)> {
    let interfaces = picture.carriers().flat_map(|port| port.interfaces.values());
    interfaces.map(|interface| (interface.name.as_str(), &interface.options)).collect()
}

/// Whether a network with a firewall has lost all tunnels or got its first, as when they change their bridge.
pub fn is_rebuilt(before: &Picture, after: &Picture) -> bool {
    let has_tunnels = |picture: &Picture, network| picture.tunnels().of(network).next().is_some();
    let mut networks = before.firewalls.keys().chain(after.firewalls.keys());
    networks.any(|network| has_tunnels(before, *network) != has_tunnels(after, *network))
}

/// The networks whose rows differ in a way that matters for a comparison. Pictures also change when BFD
/// states or errors of the switch do.
pub fn changed(before: &ObservedHost, after: &ObservedHost) -> Scope {
    // VMs come and go; only names that we may need matter.
    let mut names = before.foreign_names.symmetric_difference(&after.foreign_names);
    if names.any(|name| is_spelt_like_ours(name)) {
        return Scope::All;
    }
    if before.settings != after.settings
        || before.ovs_version != after.ovs_version
        || before.site_bridges != after.site_bridges
        || before.probe_bridge != after.probe_bridge
    {
        return Scope::All;
    }
    // Any of them may belong to an adopted network.
    if before.pool_bridges != after.pool_bridges {
        return Scope::All;
    }
    let mut changed: Vec<&Shared<ObservedBridge>> = Vec::new();
    let mut earlier = before.bridges.iter().peekable();
    for (uuid, bridge) in &after.bridges {
        // Both are sorted, so an earlier one is gone.
        while let Some((_, gone)) = earlier.next_if(|(it, _)| *it < uuid) {
            changed.push(gone);
        }
        let known = earlier.next_if(|(it, _)| *it == uuid).map(|(_, known)| known);
        if !known.is_some_and(|known| known.is_one_with(bridge) || same_bridge(known, bridge)) {
            // The links of its members have waited for it.
            if bridge.network.is_some_and(is_trunk) && known.is_none_or(|it| it.network != bridge.network) {
                return Scope::All;
            }
            changed.extend(known.into_iter().chain([bridge]));
        }
    }
    changed.extend(earlier.map(|(_, gone)| gone));
    // A bridge with another network's name, or with none, may prevent others.
    let its_own = |bridge: &&Shared<ObservedBridge>| bridge.main_of();
    let is_carried_otherwise = before.encrypted_by_others != after.encrypted_by_others;
    match changed.iter().map(its_own).collect::<Option<BTreeSet<NetworkId>>>() {
        Some(mut networks) => {
            let gateways = before.vlan_ports.keys().chain(after.vlan_ports.keys());
            networks.extend(gateways.filter(|id| before.vlan_ports.get(id) != after.vlan_ports.get(id)));
            let (then, now) = (&before.trunk_gateways, &after.trunk_gateways);
            networks.extend(then.keys().chain(now.keys()).filter(|id| then.get(id) != now.get(id)));
            networks.extend(unshared_probes(before, after).chain(unshared_probes(after, before)));
            let (then, now) = (&before.trunk_links, &after.trunk_links);
            if then != now {
                networks.extend(then.keys().chain(now.keys()).filter(|id| then.get(id) != now.get(id)));
            }
            let (then, now) = (&before.firewalls, &after.firewalls);
            let differs = |id: &&NetworkId| before.callback != after.callback || then.get(id) != now.get(id);
            networks.extend(then.keys().chain(now.keys()).filter(differs));
            networks.extend(is_carried_otherwise.then(|| carrier_network(Encapsulation::default(), 0)));
            Scope::Networks(networks)
        }
        None => Scope::All,
    }
}

fn unshared_probes(one: &ObservedHost, other: &ObservedHost) -> impl Iterator<Item = NetworkId> {
    let probes = one.vlan_probes.iter();
    probes
        .filter(|it| !other.vlan_probe(it.id).is_some_and(|known| known.has_rows_of(it)))
        .map(|it| it.id.network)
}

/// Whether a foreign row's name might collide with one of ours. See the names beside
/// [`asterism_model::HostTarget`], [`asterism_model::gateway`], [`asterism_model::vlan_probe`],
/// [`asterism_model::trunk`] and [`asterism_model::firewall_rows`].
fn is_spelt_like_ours(name: &str) -> bool {
    ["ast", "asf", "asg", "at", "au", "ag", "av", "an", "am", "aq", "ap", "ab"]
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

fn same_bridge(one: &ObservedBridge, other: &ObservedBridge) -> bool {
    let ObservedBridge {
        name,
        network,
        owner,
        datapath_type,
        is_secure,
        settings,
        own_interface,
        ports,
        plugin_ports,
        foreign_ports,
        guests: _,
    } = one;
    *name == other.name
        && *network == other.network
        && *owner == other.owner
        && *datapath_type == other.datapath_type
        && *is_secure == other.is_secure
        && settings.forwards_bpdus == other.settings.forwards_bpdus
        && settings.mac_table_size == other.settings.mac_table_size
        && settings.runs_spanning_tree == other.settings.runs_spanning_tree
        && settings.host_ports == other.settings.host_ports
        && *own_interface == other.own_interface
        && *plugin_ports == other.plugin_ports
        && *foreign_ports == other.foreign_ports
        && ports.len() == other.ports.len()
        && ports.iter().zip(&other.ports).all(|(one, other)| one.0 == other.0 && same_port(one.1, other.1))
}

fn same_port(one: &ObservedPort, other: &ObservedPort) -> bool {
    one.name == other.name
        && one.network == other.network
        && one.is_protected == other.is_protected
        && one.is_blocked == other.is_blocked
        && one.needs_reset == other.needs_reset
        && one.mode == other.mode
        && (one.patch, one.announcer, one.has_beacon) == (other.patch, other.announcer, other.has_beacon)
        && (one.interfaces.is_one_with(&other.interfaces) || same_interfaces(one, other))
}

fn same_interfaces(one: &ObservedPort, other: &ObservedPort) -> bool {
    one.interfaces.len() == other.interfaces.len()
        && one.interfaces.iter().zip(other.interfaces.iter()).all(|((uuid, one), (other_uuid, other))| {
            uuid == other_uuid
                && one.name == other.name
                && one.kind == other.kind
                && one.options == other.options
                && one.bfd == other.bfd
        })
}

#[cfg(test)]
mod tests;
