//! Gives new networks to a few hosts at a time, so that the writes of a repair find short queues (ADR 60).
//!
//! A host that is compared for any other reason gets its new networks at once, in the same transaction.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use asterism_model::{HostId, NetworkState, PoolId};

use super::{
    base::Context,
    hosts::{Lane, Lanes},
};
use crate::base::{scope::Scope, tick::Tick, timing};

/// How many hosts may be written at once before new networks must wait. Hosts with any other write count too.
/// A higher value would put more transactions ahead of a repair. A lower one would make a new network take
/// longer to reach many hosts.
const HOSTS_AT_A_TIME: usize = 32;
/// This many hosts get new networks however many other writes are under way, so that these can't starve a
/// rollout. Each further host would compete with repairs.
const MIN_HOSTS_AT_A_TIME: usize = 4;

/// The queue of hosts that have new networks to get.
#[derive(Default)]
pub struct Rollout {
    waiting: VecDeque<HostId>,
    /// The hosts that have their turn, each with the time at which it ends at the latest.
    running: BTreeMap<HostId, Tick>,
}

impl Rollout {
    /// Defers a host's comparison within `scope` until its turn. A host that has its turn is compared at
    /// once.
    pub fn enqueue(&mut self, lanes: &mut Lanes, host: HostId, scope: Scope) {
        let Some(lane) = lanes.get_mut(host) else { return };
        if self.running.contains_key(&host) {
            return lane.schedule(scope);
        }
        self.waiting.extend((!lane.has_deferred()).then_some(host));
        lane.defer(scope);
    }

    /// Ends the turns that are over, and gives the free places to the next hosts.
    pub fn step(&mut self, context: &Context, lanes: &mut Lanes, now: Tick) {
        let is_busy = |lane: &Lane| lane.is_due() || lane.phase().is_under_way();
        self.running.retain(|host, until| {
            context.caught_up_to(now) < *until && lanes.get(*host).is_some_and(|it| it.phase().is_under_way())
        });
        if !self.has_queue() {
            return;
        }
        let others = lanes
            .iter()
            .filter(|(host, it)| is_busy(it) && !it.has_deferred() && !self.running.contains_key(host));
        let room = HOSTS_AT_A_TIME.saturating_sub(others.count()).max(MIN_HOSTS_AT_A_TIME);
        while self.running.len() < room
            && let Some(host) = self.waiting.pop_front()
        {
            let Some(lane) = lanes.get_mut(host) else { continue };
            lane.admit_deferred(now);
            self.running.extend(is_busy(lane).then_some((host, now + timing::ROLLOUT_TURN)));
        }
    }

    pub fn has_queue(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// When the next turn ends, if a host waits for that. The turn of a host that needed no write is over at
    /// once.
    pub fn deadline(&self, lanes: &Lanes) -> Option<(Tick, &'static str)> {
        let ends = self.running.iter().filter(|_| self.has_queue()).map(|(host, until)| {
            lanes.get(*host).filter(|it| it.phase().is_under_way()).map_or(Tick::default(), |_| *until)
        });
        ends.min().map(|at| (at, "next hosts for new networks"))
    }
}

/// The pools that get a network or its first tunnels, and in which no role moves.
pub fn growing_pools(before: &NetworkState, state: &NetworkState) -> BTreeSet<PoolId> {
    let (mut growing, mut moving) = (BTreeSet::new(), BTreeSet::new());
    for network in state.networks().values() {
        let revisions = [before, state].map(|it| it.topology(network.id).map(|topology| topology.revision));
        match revisions {
            [Some(old), new] if Some(old) != new => moving.extend(network.pools.keys()),
            [None, new] if new.is_some() || !before.networks().contains_key(&network.id) => {
                growing.extend(network.pools.keys());
            }
            _ => {}
        }
    }
    &growing - &moving
}
