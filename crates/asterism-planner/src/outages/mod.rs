//! Decides when an outage of a host or link has begun or ended, for the history (ADR 44).
//!
//! It compares the evidence with the outages that the state lists, so a new leader continues them.

mod faults;

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkState, history::Fault};

use crate::{Evidence, FlapDamping, HealthTimeouts, Tick, timing};
use faults::Faults;

/// While this many outages last, further links are not recorded. A split mesh can have far more.
const MAX_LINKS: usize = 200;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutageChange {
    Began {
        at: Tick,
        cause: String,
    },
    Ended {
        at: Tick,
    },
    /// Its host was removed from the cluster, which has its own event.
    Dropped,
}

/// Follows the faults during one leadership.
#[derive(Debug, Default)]
pub struct OutageTracker {
    /// Since when a fault is present and not recorded.
    beginning: BTreeMap<Fault, Tick>,
    /// Since when a recorded fault is over.
    ending: BTreeMap<Fault, Tick>,
    flaps: BTreeMap<Fault, FlapDamping>,
}

impl OutageTracker {
    /// Returns each change until the state has recorded it.
    pub fn update(
        &mut self,
        state: &NetworkState,
        evidence: &Evidence,
        timeouts: &HealthTimeouts,
        now: Tick,
    ) -> Vec<(Fault, OutageChange)> {
        let faults = Faults::of(state, evidence, timeouts, now);
        let open: BTreeSet<Fault> = state.history().outages.iter().map(|outage| outage.fault).collect();
        let is_lost = |host: &HostId| {
            let lost = Fault::Lost(*host);
            faults.present.contains_key(&lost) || open.contains(&lost)
        };
        let exists = |fault: &Fault| hosts(*fault).iter().all(|host| state.hosts().contains_key(host));
        // A lost host explains its silence and its links.
        let is_news = |fault: &&Fault| {
            !open.contains(fault) && (matches!(fault, Fault::Lost(_)) || !hosts(**fault).iter().any(is_lost))
        };
        for (recorded, since) in self.ending.iter().filter(|(fault, _)| !open.contains(fault)) {
            self.flaps.entry(*recorded).or_default().add(*since, now);
        }
        self.flaps.retain(|fault, _| exists(fault));
        time(&mut self.beginning, faults.present.keys().filter(is_news).copied().filter(exists), now);
        time(&mut self.ending, open.iter().copied().filter(|it| exists(it) && faults.is_over(*it)), now);

        let mut changes = Vec::new();
        for (fault, at) in self.beginning.iter().filter(|(_, at)| **at + timing::OUTAGE_SHORTEST <= now) {
            if fault.host().is_some() || open.len() + changes.len() < MAX_LINKS {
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

fn hosts(fault: Fault) -> [HostId; 2] {
    match fault {
        Fault::Lost(host) | Fault::Silent(host) => [host, host],
        Fault::Link(host, peer) => [host, peer],
    }
}

/// Keeps or starts the timers of these faults, and drops all others.
fn time(timers: &mut BTreeMap<Fault, Tick>, faults: impl Iterator<Item = Fault>, now: Tick) {
    *timers = faults.map(|fault| (fault, timers.get(&fault).copied().unwrap_or(now))).collect();
}
