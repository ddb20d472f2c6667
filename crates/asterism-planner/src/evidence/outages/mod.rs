//! Decides when an outage of a host, pool or link has begun or ended, for the history (ADR 44).
//!
//! It compares the evidence with the outages that the state lists, so a new leader continues them.

mod faults;

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
};

use asterism_model::{NetworkState, history::Fault};

use crate::{
    base::{
        tick::Tick,
        timing::{self, FlapDamping, HealthTimeouts},
    },
    evidence::Evidence,
};
use faults::{Faults, causes_of, may_have_faults};

/// While this many outages are open, those of further links between hosts are not recorded. A split mesh can
/// have far more, and each would be an entry in the replicated state.
const MAX_OUTAGES_FOR_LINKS: usize = 200;

/// What the history should record about one fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutageChange {
    Began {
        at: Tick,
        cause: String,
    },
    Ended {
        at: Tick,
    },
    /// The fault's host or pool was removed from the cluster, which has its own event.
    Dropped,
}

/// Follows the faults during one leadership.
#[derive(Debug, Default)]
pub struct OutageTracker {
    /// The faults that are present and not recorded yet, and since when.
    beginning: BTreeMap<Fault, Tick>,
    /// The recorded faults that are over, and since when.
    ending: BTreeMap<Fault, Tick>,
    flaps: BTreeMap<Fault, FlapDamping>,
}

impl OutageTracker {
    /// The outages that have begun or ended. Each call repeats a change until the state has recorded it.
    pub fn update(
        &mut self,
        state: &NetworkState,
        evidence: &Evidence,
        timeouts: &HealthTimeouts,
        now: Tick,
    ) -> Vec<(Fault, OutageChange)> {
        let faults = LazyCell::new(|| Faults::of(state, evidence, timeouts, now));
        let present = may_have_faults(evidence).then(|| faults.present.keys()).into_iter().flatten();
        let open: BTreeSet<Fault> = state.history().outages.iter().map(|outage| outage.fault).collect();
        let exists = |fault: &Fault| exists(state, *fault);
        let is_known = |fault: &Fault| faults.present.contains_key(fault) || open.contains(fault);
        let is_news = |fault: &&Fault| !open.contains(fault) && !causes(state, **fault).iter().any(is_known);
        for (recorded, since) in self.ending.iter().filter(|(fault, _)| !open.contains(fault)) {
            self.flaps.entry(*recorded).or_default().add(*since, now);
        }
        self.flaps.retain(|fault, _| exists(fault));
        update_timers(&mut self.beginning, present.filter(is_news).copied().filter(exists), now);
        update_timers(
            &mut self.ending,
            open.iter().copied().filter(|it| exists(it) && faults.is_over(*it)),
            now,
        );

        let mut changes = Vec::new();
        for (fault, at) in self.beginning.iter().filter(|(_, at)| **at + timing::OUTAGE_SHORTEST <= now) {
            if !matches!(fault, Fault::Link(..)) || open.len() + changes.len() < MAX_OUTAGES_FOR_LINKS {
                changes.push((*fault, OutageChange::Began { at: *at, cause: faults.present[fault].clone() }));
            }
        }
        for (fault, at) in &self.ending {
            if *at
                + self
                    .flaps
                    .get(fault)
                    .map_or(timing::OUTAGE_STABLE, |flaps| flaps.extend_timeout(timing::OUTAGE_STABLE, now))
                <= now
            {
                changes.push((*fault, OutageChange::Ended { at: *at }));
            }
        }
        changes.extend(open.iter().filter(|it| !exists(it)).map(|fault| (*fault, OutageChange::Dropped)));
        changes
    }
}

/// Whether the hosts and pools of a fault are still in the cluster.
fn exists(state: &NetworkState, fault: Fault) -> bool {
    let (has_host, has_pool) = (|id| state.hosts().contains_key(&id), |id| state.pools().contains_key(&id));
    match fault {
        Fault::Lost(host) | Fault::Silent(host) | Fault::Unseen(host) => has_host(host),
        Fault::Link(host, peer) => has_host(host) && has_host(peer),
        Fault::Unreachable(pool) => has_pool(pool),
        Fault::Apart(link) => link.pools().into_iter().all(has_pool),
    }
}

/// The faults that explain this one, which is then not recorded.
fn causes(state: &NetworkState, fault: Fault) -> Vec<Fault> {
    let of_host = |host| [Fault::Lost(host), Fault::Unseen(host)];
    match fault {
        Fault::Unreachable(_) | Fault::Unseen(_) => Vec::new(),
        Fault::Apart(link) => link.pools().map(Fault::Unreachable).into(),
        Fault::Lost(host) => Vec::from_iter(state.pool_of(host).map(Fault::Unreachable)),
        Fault::Silent(host) => of_host(host).into(),
        Fault::Link(host, peer) => {
            let of_pools = state.pool_link(host, peer).into_iter().flat_map(causes_of);
            of_pools.chain(of_host(host)).chain(of_host(peer)).collect()
        }
    }
}

/// Keeps or starts the timers of these faults, and drops all others.
fn update_timers(timers: &mut BTreeMap<Fault, Tick>, faults: impl Iterator<Item = Fault>, now: Tick) {
    *timers = faults.map(|fault| (fault, timers.get(&fault).copied().unwrap_or(now))).collect();
}
