//! Finds networks whose own tunnels use up the BFD budget, although they could share.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{Detection, Host, Listing, NetworkState, PrivateNetwork};

use crate::layout::budget::{Budget, wanted_ms};

/// A sentence that names the networks which should share tunnels; `None` if no failover is slow, or if
/// sharing would save no tunnel on the slowed hosts.
pub fn slowed_failover(state: &NetworkState, budget: &Budget) -> Option<String> {
    // The limit for an overloaded host has its own note.
    let slowed_ms = |host: &Host| {
        let load = budget.host(host.id);
        let used =
            [Detection::Normal, Detection::Fast].into_iter().filter(|it| load.sessions((*it).into()) > 0);
        let intervals = used.map(|it| (load.interval(it.into()), wanted_ms(it).max(host.min_bfd_ms)));
        intervals.filter(|(ms, wanted)| ms > wanted).map(|(ms, _)| ms).max()
    };
    let mut hosts = Vec::from_iter(state.hosts().values().filter(|host| slowed_ms(host).is_some()));
    let mut groups: BTreeMap<_, Vec<&PrivateNetwork>> = BTreeMap::new();
    for owner in state.tunnel_owners().filter(|it| state.can_share(it)) {
        groups.entry(owner.tunnel_settings()).or_default().push(owner);
    }
    groups.retain(|_, alike| alike.len() > 1 && hosts.iter().any(|host| alike[0].spans(host)));
    hosts.retain(|host| groups.values().any(|alike| alike[0].spans(host)));
    let own = groups.values().flatten().filter(|it| state.networks().contains_key(&it.id));
    let names = Listing::from_iter(BTreeSet::from_iter(own.map(|it| &it.name)));
    let ms = hosts.iter().copied().filter_map(slowed_ms).max().filter(|_| !names.is_empty())?;
    let hosts = Listing::from_iter(hosts.iter().map(|host| state.host_label(host.id)));
    Some(format!(
        "own tunnels slow down failovers: BFD intervals are up to {ms} ms on {hosts}; {names} could share tunnels"
    ))
}
