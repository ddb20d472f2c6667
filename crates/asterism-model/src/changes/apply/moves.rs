//! Checks an operator's request to move a center, and records it in the topology.
//!
//! Nothing moves here. The planner reads `next` and `next_pool` and proposes each step; `adopt_topology`
//! changes the center.

use super::{ApplyResult, gateway::check_pool_center};
use crate::{
    base::{id::NetworkId, name::Name},
    state::{
        NetworkState,
        networks::topology::{Cause, NextCenter, NextPool, Topology},
        pools::pool::{Host, Standing},
        requests::{
            command::{Effect, HostRef},
            refusal::Refusal,
        },
    },
};

impl NetworkState {
    pub(super) fn move_center(&mut self, network: &Name, host: &HostRef) -> ApplyResult {
        let (id, pool) = (self.find_active_network(network)?.id, self.find_pool(&host.pool)?);
        self.check_has_centers(self.find_network(network)?)?;
        let found = self.find_host(host)?;
        let is_eligible = self.hosts.get(&found).is_some_and(Host::is_eligible);
        match self.hosts.get(&found).map(|host| host.standing) {
            Some(Standing::Enabled) if is_eligible => {}
            Some(Standing::Enabled) => return Err(Refusal::HostOutOfService { host: host.clone() }),
            Some(Standing::Drained) => return Err(Refusal::HostDrained { host: host.clone() }),
            Some(Standing::Leaving) | None => return Err(Refusal::HostLeaving { host: host.clone() }),
        }
        self.find_attached_pool(self.find_network(network)?, &host.pool)?;
        self.check_spanned(network, found)?;
        let preferred = self.networks.get(&id).and_then(|network| network.pools.get(&pool)?.preferred_host);
        if let Some(other) = preferred.filter(|preferred| *preferred != found) {
            let preferred = HostRef { pool: host.pool.clone(), host: self.host_name(other) };
            return Err(Refusal::OtherHostPreferred { network: network.clone(), preferred });
        }
        let star = self.topology(id).and_then(|topology| topology.stars.get(&pool));
        let Some(star) = star else {
            return Err(Refusal::NoStar { network: network.clone(), pool: host.pool.clone() });
        };
        let next = (star.center.holder != found).then_some(NextCenter { host: found, cause: Cause::Moved });
        self.set_topology(id, |topology| {
            if let Some(star) = topology.stars.get_mut(&pool) {
                star.next = next;
            }
        })
    }

    pub(super) fn move_pool_center(&mut self, network: &Name, pool: &Name) -> ApplyResult {
        let id = self.find_active_network(network)?.id;
        self.check_has_centers(self.find_network(network)?)?;
        self.check_not_one_star(self.find_network(network)?)?;
        let found = self.find_attached_pool(self.find_network(network)?, pool)?;
        check_pool_center(self.find_network(network)?, pool)?;
        let preferred = self.networks.get(&id).and_then(|network| network.preferred_pool);
        if let Some(other) = preferred.filter(|preferred| *preferred != found) {
            let preferred = self.pool_name(other);
            return Err(Refusal::OtherPoolPreferred { network: network.clone(), preferred });
        }
        let topology = self
            .topology(id)
            .filter(|topology| topology.stars.contains_key(&found))
            .ok_or_else(|| Refusal::NoStar { network: network.clone(), pool: pool.clone() })?;
        let is_there = topology.pool_center.as_ref().is_some_and(|choice| choice.holder == found);
        // A repeated request does not restart the move.
        let under_way = topology.next_pool.filter(|next| next.pool == found);
        let is_announced = under_way.is_some_and(|next| next.is_announced);
        let is_drained = under_way.is_some_and(|next| next.is_drained);
        let next =
            (!is_there).then_some(NextPool { pool: found, cause: Cause::Moved, is_announced, is_drained });
        self.set_topology(id, |topology| topology.next_pool = next)
    }

    /// Changes the planned moves in the topology that a network uses, and records the events.
    fn set_topology(&mut self, id: NetworkId, change: impl FnOnce(&mut Topology)) -> ApplyResult {
        let id = self.owner_id(id);
        let Some(before) = self.topologies.get(&id).cloned() else { return Ok(Effect::Done) };
        let mut after = before.clone();
        change(&mut after);
        if after == before {
            return Ok(Effect::Done);
        }
        after.revision = self.raise_revision();
        self.topologies.insert(id, after.clone());
        self.record_elections(id, Some(&before), &after);
        Ok(Effect::Done)
    }
}
