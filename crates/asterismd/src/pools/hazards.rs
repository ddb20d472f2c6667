//! Finds what endangers a pool or its VMs while networks work. Pure. Alarms and `pool check` both use it.

use std::collections::BTreeSet;

use asterism_api::v1::{CheckItem, Severity};
use asterism_model::{Listing, ObservedPool, TransportName, XapiUuid};

use super::preflight::item;

const VLAN_DEFECT: &str = "before xapi 26.1.17, a bond change under a VLAN or `xe vlan-destroy` orphans the \
                           tunnel objects that name it, and their host's toolstack no longer starts";
const VLAN_REMEDY: &str =
    "move the networks to another transport before such a change; XCP-NG: VLANs as transports";

/// `name` gives the name of a host.
pub fn find(pool: &ObservedPool, name: impl Fn(XapiUuid) -> String) -> Vec<CheckItem> {
    let (mut found, mut on_vlans) = (Vec::new(), BTreeSet::new());
    for network in pool.networks.values() {
        for (host, tunnel) in &network.tunnels {
            let label = &network.label;
            if tunnel.is_orphaned() {
                let text = format!(
                    "do not restart {} or its toolstack: XAPI would not start again, because the transport PIF \
                     of its tunnel for network {label} is gone",
                    name(*host)
                );
                let remedy = format!(
                    "delete the rows of tunnel {} and PIF {} from the master's database; XCP-NG: An orphaned tunnel",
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
    found.extend(network_rules(pool).into_iter().chain(direct_channel(pool)));
    found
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
fn network_rules(pool: &ObservedPool) -> Option<CheckItem> {
    let ours = pool.traffic_rules.networks.iter().filter_map(|network| pool.networks.get(network));
    let mut labels = ours.map(|network| &network.label).peekable();
    labels.peek()?;
    let text = format!(
        "Xen Orchestra's network-wide traffic rules of {} miss tunnels in a bond, as with dual resilience, and \
        ports that are made later: own tunnels after an election, the port to shared tunnels after a move or repair",
        Listing::from_iter(labels)
    );
    let remedy = "put the rules on the VMs' interfaces; the plugin xo-server-asterism only shortens the gap";
    Some(item(Severity::Warning, "orchestra", text, remedy))
}

/// No XAPI object shows which certificate the plugin uses, so this also warns if the hosts accept it.
fn direct_channel(pool: &ObservedPool) -> Option<CheckItem> {
    let rules = &pool.traffic_rules;
    let text = "Xen Orchestra lists traffic rules that may have no effect: it uses the direct channel, and hosts \
                with this cluster's CA refuse its own certificate";
    let remedy = "set `useDirectChannel = false` for its plugin sdn-controller, and restart xo-server. The \
                  rules also work with a certificate from `asterctl pki issue --orchestra`, which Asterism \
                  can't see";
    let has_rules = rules.on_interfaces || !rules.networks.is_empty();
    (has_rules && !rules.uses_xapi).then(|| item(Severity::Warning, "orchestra", text, remedy))
}
