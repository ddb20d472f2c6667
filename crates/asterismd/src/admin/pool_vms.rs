//! VMs with interfaces on a network, as the leader sees them in XCP-ng pools. Nothing of this is replicated.

use asterism_api::v1;
use asterism_model::{
    NetworkId, NetworkState, ObservedPool, ObservedPoolNetwork, ObservedVm, PoolId, PoolNetworkKey,
    PrivateNetwork, VmKind,
};

use crate::leader::LeadingView;

/// Adds the uuids and VMs of a network, also in pools that the network does not span.
pub(super) fn add(
    state: &NetworkState,
    leading: &LeadingView,
    network: &PrivateNetwork,
    message: &mut v1::Network,
) {
    for (pool, health) in &leading.pools {
        match &health.picture {
            Some(picture) => {
                for shown in objects(state, picture, network.id) {
                    message.vms.extend(of_network(state, *pool, shown));
                    message.xapi_uuids.insert(state.pool_label(*pool), shown.uuid.to_string());
                }
            }
            None if network.pools.contains_key(pool) => message.silent_pools.push(state.pool_label(*pool)),
            None => {}
        }
    }
}

/// A network's objects in a pool. An import of VMs may have added a second one.
pub(super) fn objects<'a>(
    state: &NetworkState,
    picture: &'a ObservedPool,
    network: NetworkId,
) -> impl Iterator<Item = &'a ObservedPoolNetwork> {
    let key = state.cluster().map(|cluster| PoolNetworkKey { cluster: cluster.id, network }.to_string());
    picture.networks.values().filter(move |shown| Some(&shown.key) == key.as_ref())
}

/// Ordered by name.
pub(super) fn of_network(state: &NetworkState, pool: PoolId, shown: &ObservedPoolNetwork) -> Vec<v1::PoolVm> {
    let mut vms: Vec<&ObservedVm> = shown.vms.values().collect();
    vms.sort_by(|a, b| (a.kind, &a.label, a.uuid).cmp(&(b.kind, &b.label, b.uuid)));
    let vms = vms.into_iter().map(|vm| v1::PoolVm {
        pool: state.pool_label(pool),
        name: vm.label.clone(),
        uuid: vm.uuid.map(|uuid| uuid.to_string()).unwrap_or_default(),
        kind: kind(vm.kind).into(),
        is_plugged: vm.is_plugged,
    });
    vms.collect()
}

fn kind(kind: VmKind) -> v1::pool_vm::Kind {
    match kind {
        VmKind::Vm => v1::pool_vm::Kind::Vm,
        VmKind::Snapshot => v1::pool_vm::Kind::Snapshot,
        VmKind::Template => v1::pool_vm::Kind::Template,
    }
}
