//! Finds what endangers a pool or its VMs while networks work. Pure. Alarms and `pool check` both use it.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use asterism_api::v1::{CheckItem, Severity};
use asterism_model::{
    Listing, NetworkState, ObservedPool, ObservedPoolNetwork, PoolId, PoolNetworkKey, PrivateNetwork,
    Resilience, Shape, TransportName, XapiAddress, XapiUuid, trunk::TunnelMode,
};

use super::{beside, preflight::item};

const VLAN_DEFECT: &str = "before xapi 26.1.17, a bond change under a VLAN or `xe vlan-destroy` orphans the \
                           tunnel objects that name it, and their host's toolstack no longer starts";
const VLAN_REMEDY: &str =
    "move the networks to another transport before such a change; XCP-NG: VLANs as transports";

/// The state and the pool's id in it; `None` for a pool that is not added.
pub type Stored<'a> = Option<(&'a NetworkState, PoolId)>;

/// `name` gives the name of a host.
pub fn find(pool: &ObservedPool, stored: Stored<'_>, name: impl Fn(XapiUuid) -> String) -> Vec<CheckItem> {
    let (mut found, mut on_vlans) = (Vec::new(), BTreeSet::new());
    for network in pool.networks.values() {
        for (host, tunnel) in &network.tunnels {
            let label = &network.label;
            if tunnel.is_orphaned() {
                let text = format!(
                    "do not restart {} or its toolstack: XAPI would not start again, because the transport PIF \
                     of its tunnel for network {label} is gone. No VM on this network can start or migrate in the \
                     pool (\"Failed to lock all VIFs\")",
                    name(*host)
                );
                let remedy = format!(
                    "delete the rows of tunnel {} and PIF {} from the master's database, together with those \
                     of all other orphans; XCP-NG: An orphaned tunnel",
                    tunnel.tunnel, tunnel.access_pif
                );
                found.push(item(Severity::Blocking, "tunnel", text, remedy));
            } else if let Some(second) = tunnel.duplicate {
                let text =
                    format!("{} has two tunnels for network {label}; traffic is not affected", name(*host));
                let remedy = format!(
                    "evacuate and drain the host, then run `xe tunnel-destroy uuid={second}`; Asterism restores the bridge"
                );
                found.push(item(Severity::Warning, "tunnel", text, remedy));
            }
            if pool.hosts.get(host).zip(tunnel.transport.as_ref()).is_some_and(|(host, it)| host.is_vlan(it))
            {
                on_vlans.insert(label);
            }
        }
    }
    if !on_vlans.is_empty() {
        let text = format!("tunnel objects of {} name a VLAN: {VLAN_DEFECT}", Listing::from_iter(on_vlans));
        found.push(item(Severity::Note, "tunnel", text, VLAN_REMEDY));
    }
    found.extend(former_anchors(pool, stored, name));
    found.extend(former_addresses(stored));
    found.extend(network_rules(pool, stored));
    found.extend(direct_channel(pool));
    found
}

fn configured<'a>(stored: Stored<'a>, network: &ObservedPoolNetwork) -> Option<&'a PrivateNetwork> {
    let (state, key) = (stored?.0, network.key.parse::<PoolNetworkKey>().ok()?);
    state.cluster().filter(|cluster| cluster.id == key.cluster).and(state.networks().get(&key.network))
}

/// Tunnel objects stay on a PIF when the management interface leaves it.
fn former_anchors(
    pool: &ObservedPool,
    stored: Stored<'_>,
    name: impl Fn(XapiUuid) -> String,
) -> Option<CheckItem> {
    let (id, mut pifs) = (stored?.1, BTreeSet::new());
    for network in pool.networks.values() {
        let Some(wanted) = configured(stored, network).and_then(|it| it.pools.get(&id)) else { continue };
        pifs.extend(network.tunnels.iter().filter_map(|(host, tunnel)| {
            let named = tunnel.transport.as_ref().filter(|named| **named != wanted.transport)?;
            (!pool.hosts.get(host)?.transports.get(named)?.has_address).then_some((*host, named))
        }));
    }
    pifs.first()?;
    let text = format!(
        "tunnel objects keep PIFs without an address in use: {}; traffic is not affected",
        Listing::from_iter(pifs.into_iter().map(|(host, named)| format!("{named} of {}", name(host))))
    );
    let remedy = "evacuate and drain the host, then reboot it or run `xe pif-unplug` for that PIF; Asterism \
                  replaces them once the host is enabled";
    Some(item(Severity::Note, "tunnel", text, remedy))
}

/// The leader follows a pool to new addresses. The stored ones stay, since they are the operator's setting.
fn former_addresses(stored: Stored<'_>) -> Option<CheckItem> {
    let pool = stored.and_then(|(state, pool)| state.pools().get(&pool))?;
    let (addresses, inventory) = (&pool.xapi()?.access.addresses, pool.xapi()?.inventory.as_ref()?);
    let is_former = |address: &XapiAddress| {
        ip_of(address).is_some_and(|ip| inventory.hosts.values().all(|host| host.address != ip))
    };
    let master = beside(addresses.first()?, inventory.hosts.get(&inventory.master)?.address)?;
    let text = format!(
        "no host has its management interface at {}, which `export` and `pool update` use",
        Listing::from_iter(addresses)
    );
    let remedy = format!("`asterctl pool update {} --xapi {master} --password`", pool.name);
    addresses.iter().all(is_former).then(|| item(Severity::Note, "address", text, remedy))
}

/// `None` for a DNS name.
fn ip_of(address: &XapiAddress) -> Option<IpAddr> {
    let with_port = address.authority().parse().map(|it: SocketAddr| it.ip());
    with_port.or_else(|_| address.authority().trim_matches(['[', ']']).parse()).ok()
}

/// The warning before a transport is used, if it is a VLAN. `may_anchor`: tunnels may name another PIF.
pub fn of_transport(pool: &ObservedPool, transport: &TransportName, may_anchor: bool) -> Option<CheckItem> {
    let mut hosts = pool.hosts.values().filter(|host| host.is_vlan(transport)).peekable();
    hosts.peek()?;
    let remedy = if may_anchor && hosts.all(|host| host.anchor().is_some()) {
        "new tunnel objects name another PIF to avoid that; run `asterctl check pools` after such a change"
    } else {
        VLAN_REMEDY
    };
    Some(item(Severity::Warning, "transport", format!("{transport} is a VLAN: {VLAN_DEFECT}"), remedy))
}

/// Xen Orchestra writes such a rule as one flow for each port that exists at that time. XCP-ng's
/// `sdncontroller.py` finds no port for a member of a bond.
fn network_rules(pool: &ObservedPool, stored: Stored<'_>) -> Vec<CheckItem> {
    const SHORTEN: &str = "the plugin xo-server-asterism only shortens the gap";
    let mut gaps: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for network in pool.traffic_rules.networks.iter().filter_map(|network| pool.networks.get(network)) {
        let gap = match configured(stored, network) {
            Some(it) if it.tunnels == TunnelMode::Shared => {
                ("the port to the shared tunnels once it is replaced, as in a conversion or repair", SHORTEN)
            }
            Some(it) if it.resilience == Resilience::Single || it.shape == Shape::Mesh => {
                ("tunnels that are made later, as after an election or for a new host", SHORTEN)
            }
            Some(_) | None => (
                "tunnels in a bond: with dual resilience, what arrives through an uplink is never filtered",
                "or run `asterctl network update NETWORK` with `--tunnels shared` or `--resilience single`",
            ),
        };
        gaps.entry(gap).or_default().push(&network.label);
    }
    let warnings = gaps.into_iter().map(|((gap, remedy), labels)| {
        let labels = Listing::from_iter(labels);
        let text = format!("Xen Orchestra's network-wide traffic rules of {labels} miss {gap}");
        item(Severity::Warning, "orchestra", text, format!("put the rules on the VMs' interfaces; {remedy}"))
    });
    warnings.collect()
}

/// No XAPI object shows which certificate the plugin uses, so this also warns if the hosts accept it.
fn direct_channel(pool: &ObservedPool) -> Option<CheckItem> {
    let rules = &pool.traffic_rules;
    let text = "Xen Orchestra lists traffic rules that may have no effect: it uses the direct channel, and hosts \
                with this cluster's CA refuse its own certificate";
    let remedy = "set `useDirectChannel = false` for its plugin sdn-controller, and restart xo-server. \
                  Rules on interfaces also work with a certificate from `asterctl pki issue --orchestra`, \
                  which Asterism can't see";
    let has_rules = rules.on_interfaces || !rules.networks.is_empty();
    (has_rules && !rules.uses_xapi).then(|| item(Severity::Warning, "orchestra", text, remedy))
}
