//! Applies a batch to a copy of the state, which replaces the state only if every step succeeds.
//!
//! Only the result has to be valid: two hosts may swap addresses, and a network may change its transport
//! together with its hosts. For this, the hosts and networks to update are first detached from the copy. Each
//! returns at its own step, which checks it against all that are already in their final form.

use std::collections::BTreeMap;

use super::ApplyResult;
use crate::{
    base::name::Name,
    state::{
        NetworkState,
        networks::network::PrivateNetwork,
        pools::pool::Host,
        requests::{
            batch::{Batch, Step},
            command::{Effect, HostRef, Operation},
            refusal::Refusal,
        },
    },
};

/// The hosts and networks that were taken out of the state until their step updates them.
#[derive(Default)]
struct DetachedRecords {
    hosts: BTreeMap<HostRef, Host>,
    networks: BTreeMap<Name, PrivateNetwork>,
}

impl NetworkState {
    pub(super) fn apply_batch(&mut self, batch: &Batch) -> ApplyResult {
        self.check_preconditions(&batch.preconditions)?;
        *self = self.after_batch(batch)?;
        Ok(Effect::Done)
    }

    /// The state after a batch whose preconditions hold.
    pub(crate) fn after_batch(&self, batch: &Batch) -> Result<Self, Refusal> {
        let mut next = self.clone();
        if let Some(identity) = &batch.identity {
            next.reserve_ids(identity, batch.takes_over)?;
        }
        let last_known = next.last_network;
        let ids = batch.identity.as_ref().filter(|_| self.is_unused());
        let mut detached = next.detach_updated(&batch.steps);
        for Step { resource, operation } in &batch.steps {
            let effect = next.apply_step(operation, &mut detached, self).map_err(|it| it.of(resource))?;
            if let Effect::Pool(pool) = effect
                && let Some(inventory) = batch.inventories.get(&next.pool_name(pool))
            {
                next.record_inventory(pool, next.epoch, inventory)?;
            }
            if let Some(identity) = ids {
                next.restore_ids(identity, effect).map_err(|it| it.of(resource))?;
            }
        }
        next.regroup_trunks(last_known);
        Ok(next)
    }

    /// Takes the hosts and networks that the steps will update out of the state.
    fn detach_updated(&mut self, steps: &[Step]) -> DetachedRecords {
        let mut detached = DetachedRecords::default();
        for Step { operation, .. } in steps {
            if let Operation::UpdateHost { host, .. } = operation
                && let Some(id) = self.host_named(host).map(|found| found.id)
            {
                detached.hosts.extend(self.hosts.remove(&id).map(|found| (host.clone(), found)));
            } else if let Operation::UpdateNetwork { network, .. } = operation
                && let Some(id) = self.network_named(network).map(|found| found.id)
            {
                detached.networks.extend(self.networks.remove(&id).map(|found| (network.clone(), found)));
            }
        }
        detached
    }

    /// Applies one operation of a batch. If it updates a detached host or network, that record returns first.
    fn apply_step(
        &mut self,
        operation: &Operation,
        detached: &mut DetachedRecords,
        before: &Self,
    ) -> ApplyResult {
        if let Operation::UpdateHost { host, .. } = operation {
            if let Some(host) = detached.hosts.remove(host) {
                self.hosts.insert(host.id, host);
            }
            self.dispatch(operation)
        } else if let Operation::UpdateNetwork { network, .. } = operation {
            if let Some(network) = detached.networks.remove(network) {
                self.networks.insert(network.id, network);
            }
            self.dispatch(operation)?;
            self.check_preferred_hosts(network, before)
        } else if let Operation::RemovePool { pool, force } = operation {
            self.remove_pool_after_hosts(pool, *force)
        } else {
            self.dispatch(operation)
        }
    }

    /// Refuses a network that prefers a host which was removed while the network was detached.
    fn check_preferred_hosts(&self, network: &Name, before: &Self) -> ApplyResult {
        let mut preferred = self.find_network(network)?.pools.values().filter_map(|pool| pool.preferred_host);
        let removed = preferred.find(|host| !self.hosts.get(host).is_some_and(Host::is_participant));
        let Some(host) = removed.and_then(|host| before.hosts.get(&host)) else { return Ok(Effect::Done) };
        Err(Refusal::HostPreferred {
            host: before.host_ref(host),
            networks: [network.clone()].into_iter().collect(),
        })
    }
}
