//! Extends a network to a pool in which one of its VMs has arrived, if the operator has enabled that.

use asterism_model::{Command, NetworkState, ObservedPool, Operation, PoolId, Reply, Timestamp, VmKind};

use super::leftovers::{Leftover, leftovers, likely_transport};

/// The next extension for this pool. An extension that the log would refuse is left out, so that it is not
/// proposed again and again; the warning about its VMs stays.
pub(crate) fn extension(state: &NetworkState, pool: PoolId, observed: &ObservedPool) -> Option<Operation> {
    if !state.settings().auto_extend {
        return None;
    }
    leftovers(state, pool, observed).filter(came_with_vm).find_map(|left| {
        let transport = likely_transport(state, pool, state.networks().get(&left.id)?, observed)?;
        let operation = Operation::ExtendNetwork { network: left.id, pool, transport, epoch: state.epoch() };
        let command = Command { caller: None, request: None, at: Timestamp(0), operation };
        matches!(state.clone().apply(&command), Reply::Applied { .. }).then_some(command.operation)
    })
}

/// Whether the import of a VM brought the network to the pool. An import creates no tunnels. A network with
/// tunnels spanned the pool until an operator removed it.
fn came_with_vm(left: &Leftover<'_>) -> bool {
    left.network.tunnels.is_empty() && left.network.vms.values().any(|vm| vm.kind == VmKind::Vm)
}
