//! What else writes flows into a network's bridges in an XCP-ng pool. A firewall or a subnet removes such
//! flows.

use asterism_model::{
    Listing, NetworkId, NetworkState, ObservedPool, ObservedVm, Pool, PoolId, PrivateNetwork, Refusal, VmKind,
};

use super::{PoolPictures, pool_networks};

/// One sentence, with a remedy, for each thing in a pool that can't work beside a network's firewall or
/// subnet.
pub fn firewall_conflicts(
    state: &NetworkState,
    network: NetworkId,
    pool: PoolId,
    picture: &ObservedPool,
) -> Vec<String> {
    let (pool, mut conflicts) = (state.pool_label(pool), Vec::new());
    let purpose = state.networks().get(&network).map_or("firewall", PrivateNetwork::purpose_of_flows);
    for (reference, found) in pool_networks(state, network, picture) {
        let vms = |has: fn(&ObservedVm) -> bool| {
            let vms = found.vms.iter().filter(|(_, vm)| vm.kind == VmKind::Vm && has(vm));
            let names = vms.map(|(reference, vm)| if vm.label.is_empty() { &reference.0 } else { &vm.label });
            Some(Listing::from_iter(names))
                .filter(|it| !it.is_empty())
                .map(|it| format!("interfaces of {it}"))
        };
        let own = picture.traffic_rules.networks.contains(reference).then(|| "the network".to_owned());
        conflicts.extend(own.into_iter().chain(vms(|vm| vm.has_rules)).map(|what| {
            format!(
                "in pool {pool}, Xen Orchestra has traffic rules for {what}, which can't work beside a {purpose}; \
                 delete them in Xen Orchestra"
            )
        }));
        conflicts.extend(vms(|vm| vm.is_locked).map(|what| {
            format!(
                "in pool {pool}, {what} are locked, but a {purpose} removes the flows of a lock until the \
                 interface is plugged again without it; run `xe vif-param-set uuid=VIF locking-mode=unlocked`, and \
                 use the firewall's `addresses` instead"
            )
        }));
    }
    conflicts
}

/// Checks each pool in which a change starts to audit, to enforce or to answer DHCP, and returns warnings.
/// Conflicts that came later block no change of rules.
///
/// # Errors
/// There is a conflict.
pub fn admit_firewalls(
    state: &NetworkState,
    next: &NetworkState,
    pictures: &PoolPictures<'_>,
) -> Result<Vec<String>, Refusal> {
    let mut warnings = lifted_locks(state, next, pictures);
    for network in next.networks().values() {
        let Some(policy) = network.member_record().filter(|_| network.has_flows()).map(|it| it.policy())
        else {
            continue;
        };
        let former = state.networks().get(&network.id);
        for pool in network.pools.keys().filter(|pool| next.pools().get(pool).and_then(Pool::xapi).is_some())
        {
            let old = former.filter(|it| it.pools.contains_key(pool) && it.has_flows());
            let old = old.and_then(PrivateNetwork::member_record).map(|it| it.policy());
            let mut warn = |text: &str| {
                warnings.push(format!("network/{}: pool {} {text}", network.name, next.pool_label(*pool)));
            };
            if policy.fails_closed() && !old.is_some_and(|old| old.fails_closed()) {
                warn(
                    "clears a bridge's flows at each toolstack restart. With `fail: closed`, that host's VMs are \
                     then cut off until a leader has written them again",
                );
            }
            if old.is_some_and(|old| old.mode >= policy.mode) {
                continue;
            }
            if let Some(picture) = pictures.get(pool) {
                let problem = firewall_conflicts(next, network.id, *pool, picture).join("; also, ");
                if !problem.is_empty() {
                    return Err(network.refusal_of_flows(problem));
                }
            } else if former.is_some() {
                warn("does not answer, so its VMs' names, tags, locks and traffic rules may be unknown");
            }
        }
    }
    Ok(warnings)
}

/// Warns of locked interfaces in networks whose flows end. XAPI's flows for these locks, which the
/// leader has removed, do not come back by themselves.
fn lifted_locks(state: &NetworkState, next: &NetworkState, pictures: &PoolPictures<'_>) -> Vec<String> {
    let had_flows = |id| state.networks().get(id).is_some_and(PrivateNetwork::has_flows);
    let ended = next.networks().values().filter(|it| !it.has_flows() && had_flows(&it.id));
    let warnings = ended.filter_map(|network| {
        let found = pictures.values().flat_map(|picture| pool_networks(state, network.id, picture));
        let locked = found.flat_map(|(_, it)| it.vms.values()).filter(|vm| vm.is_locked && vm.is_plugged);
        let names = Listing::from_iter(locked.map(|vm| &vm.label));
        (!names.is_empty()).then(|| {
            format!(
                "network/{}: XAPI's locks of {names} are not in force until you run `xe vif-unplug` and \
                 `xe vif-plug` for their interfaces",
                network.name
            )
        })
    });
    warnings.collect()
}
