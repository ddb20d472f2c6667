//! The VMs that an alarm affects.

use std::collections::BTreeSet;

use asterism_client::health::{Place, Severity, Symptom};
use asterism_model::NetworkState;

/// One port of a VM, by names.
pub struct Vm {
    pub name: String,
    pub network: String,
    /// `pool/host`.
    pub host: String,
    pub port: String,
}

/// Such as `web (blue)`, sorted.
pub fn affected(state: &NetworkState, symptoms: &[&Symptom], vms: &[Vm]) -> Vec<String> {
    let affected = vms.iter().filter(|vm| symptoms.iter().any(|symptom| affects(state, symptom, vm)));
    Vec::from_iter(BTreeSet::from_iter(affected.map(|vm| format!("{} ({})", vm.name, vm.network))))
}

fn affects(state: &NetworkState, symptom: &Symptom, vm: &Vm) -> bool {
    let Place { network, host, peer, pools, ports } = &symptom.place;
    let is_on_host = host.as_ref().is_none_or(|host| *host == vm.host);
    if !ports.is_empty() {
        return is_on_host && ports.contains(&vm.port);
    }
    // With a warning, frames get through. For a broken link, another alarm names the host that is cut off.
    if symptom.severity != Severity::Critical
        || peer.is_some() && symptom.alarm == "link_down"
        || symptom.place == Place::default()
    {
        return false;
    }
    let spans_pools = || {
        let network = vm.network.parse().ok().and_then(|name| state.network_named(&name));
        let spanned = network.into_iter().flat_map(|it| it.pools.keys()).map(|id| state.pool_label(*id));
        spanned.filter(|pool| pools.contains(pool)).count() == pools.len()
    };
    (is_on_host || symptom.alarm == "gateway")
        && network.as_ref().is_none_or(|name| *name == vm.network || symptom.networks.contains(&vm.network))
        && (pools.is_empty()
            || pools.iter().any(|pool| vm.host.split('/').next() == Some(pool)) && spans_pools())
}
