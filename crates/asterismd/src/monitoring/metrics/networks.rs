//! Metrics of each network: its hosts and links, and how many of them work.

use asterism_api::{
    convert,
    v1::{NetworkStatus, gateway_host::State},
};
use asterism_model::NetworkState;

use super::Sheet;
use crate::{
    leader::LeadingView,
    monitoring::live::{gateway, network_status},
};

pub(super) fn fill(sheet: &mut Sheet, state: &NetworkState, leading: Option<&LeadingView>) {
    sheet.gauge("asterism_networks", "Private networks", state.networks().len() as f64);
    sheet.gauge("asterism_hosts", "Hosts", state.hosts().len() as f64);
    let converting = state.networks().values().filter(|_| leading.is_some()).map(|network| {
        ([network.name.to_string()], f64::from(convert::conversion(state, network).is_some()))
    });
    let help = "On the leader: 1 while a network changes its shape";
    sheet.gauges("asterism_network_converting", help, ["network"], converting);
    let sharing = state.networks().values().filter(|_| leading.is_some()).filter_map(|network| {
        let oldest = &state.tunnel_owner(network.id)?.name;
        (*oldest != network.name).then(|| ([network.name.to_string(), oldest.to_string()], 1.0))
    });
    let help = "On the leader: 1 if a network shares its tunnels with older ones; alerts name the `oldest`";
    sheet.gauges("asterism_network_shares_tunnels", help, ["network", "oldest"], sharing);
    let gateways =
        state.networks().values().filter_map(|it| Some((&it.name, gateway(state, leading?, it)?.hosts)));
    let states = [
        (State::Active, "active"),
        (State::Standby, "standby"),
        (State::Down, "down"),
        (State::Unknown, "unknown"),
    ];
    let gateways = gateways.flat_map(|(name, hosts)| {
        states.map(|(state, word)| {
            (
                [name.to_string(), word.into()],
                hosts.iter().filter(|host| host.state() == state).count() as f64,
            )
        })
    });
    let help = "On the leader: the root and the standby of a network's gateway, by state";
    sheet.gauges("asterism_network_gateway_hosts", help, ["network", "state"], gateways);
    let stats: Vec<(String, NetworkStatus)> = leading
        .into_iter()
        .flat_map(|leading| {
            let networks = state.networks().values();
            networks.map(|network| (network.name.to_string(), network_status(state, leading, network)))
        })
        .collect();
    let mut seen = |name, help, value: fn(&NetworkStatus) -> u32| {
        sheet.gauges(
            name,
            help,
            ["network"],
            stats.iter().map(|(label, status)| ([label.clone()], f64::from(value(status)))),
        );
    };
    seen("asterism_network_hosts", "On the leader: hosts that a network spans", |status| status.hosts);
    seen(
        "asterism_network_hosts_programmed",
        "On the leader: hosts of a network that match their target",
        |status| status.hosts_programmed,
    );
    seen("asterism_network_links", "On the leader: links of a network", |status| status.links);
    seen(
        "asterism_network_links_up",
        "On the leader: links of a network with BFD up at both ends",
        |status| status.links_up,
    );
    seen(
        "asterism_network_pairs_disconnected",
        "On the leader: pairs of answering hosts of a mesh whose link is not up",
        |status| status.pairs_disconnected,
    );
}
