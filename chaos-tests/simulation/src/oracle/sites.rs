//! Trouble between pools stays between pools: it replaces no center or standby, and slows no host's BFD.
//!
//! Other faults and operators have the same effects. So this is checked only in runs without other faults,
//! whose operators stop early, and only if the cluster has converged before the first fault.

use asterism_model::{Cause, NetworkState, Resilience};

use crate::sim::{Time, world::World};

const OPERATORS_UNTIL: Time = Time(8_000_000);
pub const FAULTS_FROM: Time = Time(12_000_000);

impl World {
    /// Whether operators must leave the pools alone.
    pub fn is_trial_of_sites(&self) -> bool {
        let mut faults = self.plan.iter();
        self.now >= OPERATORS_UNTIL
            && !self.plan.is_empty()
            && faults.all(|fault| fault.kind.is_of_site() && fault.at >= FAULTS_FROM)
    }

    /// A fault of a site is about to begin.
    pub fn watch_pools(&mut self) {
        if self.is_trial_of_sites() && self.tally.faults.is_empty() && self.what_differs(None).is_ok() {
            self.oracles.are_pools_watched = true;
            self.tally.count("runs with faults of sites alone");
        }
    }
}

/// Compares two consecutive states.
pub fn undisturbed(before: &NetworkState, after: &NetworkState) -> Result<(), String> {
    for (network, topology) in before.topologies() {
        let is_single =
            after.network_or_trunk(*network).is_some_and(|it| it.resilience == Resilience::Single);
        for (pool, old) in &topology.stars {
            let Some(new) = after.topologies().get(network).and_then(|it| it.stars.get(pool)) else {
                continue;
            };
            // A preferred host takes over after some seconds, also in a converged cluster.
            let is_planned = old.next.or(new.next).is_some()
                || old.drained.is_some()
                || old.center != new.center && new.center.cause == Cause::Preferred;
            // `single` has a standby only for a move. If the move is given up, the standby goes later.
            let keeps_standby = old.standby == new.standby || is_single && new.standby.is_none();
            let keeps_roles = old.center.holder == new.center.holder && keeps_standby;
            if !is_planned && !keeps_roles {
                return Err(format!("{network} changed its star in {pool}: {old:?} to {new:?}"));
            }
        }
    }
    let mut slowed = after.hosts().values().filter(|host| host.min_bfd_ms > 0);
    let slowed = slowed.find(|host| after.hosts_of(host.pool).filter(|it| it.is_participant()).count() > 1);
    slowed.map_or(Ok(()), |host| Err(format!("BFD of {} is slowed down", after.host_label(host.id))))
}
