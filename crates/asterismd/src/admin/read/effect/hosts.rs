//! Warns of hosts that a change brings into a network with their VMs, and of a network that no host can join.

use asterism_model::{Listing, NetworkState, PrivateNetwork, config::Resource};

use super::{Index, warning_about};
use crate::leader::LeadingView;

/// VMs keep their ports on the bridge of a host that has left their network. They reach all other VMs again
/// when the host returns, whichever change brings it back.
pub(super) fn reconnected(state: &NetworkState, next: &NetworkState, leading: &LeadingView) -> Vec<String> {
    let (has_same_hosts, mut index) = (std::ptr::eq(state.hosts(), next.hosts()), None);
    let warning = |new: &PrivateNetwork| {
        let old =
            state.networks().get(&new.id).filter(|old| !has_same_hosts || old.revision != new.revision)?;
        let returns = |id| state.hosts().get(&id).is_some_and(|host| !old.spans(host));
        let hosts = Vec::from_iter(next.participants_of(new).map(|host| host.id).filter(|id| returns(*id)));
        hosts.first()?;
        let index = index.get_or_insert_with(|| Index::of(state, leading));
        let vms = index.running(new.id, |host| hosts.contains(&host.id)).vms;
        (!vms.is_empty())
            .then(|| warning_about(&Resource::Network(new.name.clone()), "VMs get this network back", &vms))
    };
    next.networks().values().filter_map(warning).collect()
}

/// The networks that become encrypted, although none of their hosts can encrypt.
pub(super) fn none_encrypts(state: &NetworkState, next: &NetworkState) -> Vec<String> {
    let is_new =
        |new: &&PrivateNetwork| state.networks().get(&new.id).is_none_or(|old| old.ipsec() != new.ipsec());
    let encrypted = next.networks().values().filter(|it| it.is_encrypted).filter(is_new);
    let warning = |network: &PrivateNetwork| {
        let hosts = next.hosts_in_pools_of(network);
        let why = hosts.iter().find_map(|host| network.obstacle_on(host))?;
        let names = Listing::from_iter(hosts.iter().map(|host| next.host_label(host.id)));
        Some(format!(
            "network/{}: no host can encrypt it, so it will reach none of {names}: {why}",
            network.name
        ))
    };
    encrypted.filter(|it| next.participants_of(it).next().is_none()).filter_map(warning).collect()
}
