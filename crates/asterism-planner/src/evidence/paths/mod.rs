//! What test packets show about the paths between hosts (ADR 59).
//!
//! | file | job |
//! |---|---|
//! | `survey` | which paths the networks need |
//! | `round` | which of them are tested next, within the budget |
//! | `history` | whether one path has a fault |
//! | `blame` | whose fault that is |
//! | `health` | what follows for the roles of a host |
//!
//! The reconciler keeps the [`PathTable`] and ends its waits, so readers need no clock.

mod blame;
mod health;
mod history;
mod round;
mod survey;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use asterism_model::{
    Encapsulation, HostId, NetworkId, NetworkState, PrivateNetwork, alarms::Alarm, path_bridge::TrafficLevel,
    problem::Kind,
};

pub(crate) use self::health::is_slowed;
pub use self::{
    blame::{Culprit, Sickness},
    health::Health,
    history::{Count, Fault, History},
    round::{Counted, Direction, PathNews, Round, Test, Volley},
    survey::{tag_size, tunnel_pairs},
};
use crate::base::{tick::Tick, timing};

/// After so many tests without any packet, nobody waits for a path. BFD tells whether it is down.
const SILENT_TESTS: u8 = 3;

/// One end of a path. A host may be sick on one transport, and well on another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct End {
    pub host: HostId,
    pub address: IpAddr,
    pub encapsulation: Encapsulation,
}

/// The two ends of a path, the lower one first. All networks between them share its measurement.
pub type Pair = [End; 2];

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PathTable {
    /// The revision of the state that `paths` follow from.
    pub revision: u64,
    /// If the last leader has left an alarm about paths: when this one will have its own results.
    pub inherits_faults_until: Option<Tick>,
    /// The hosts that should have a bridge for test packets. Empty if nothing is measured.
    pub hosts: BTreeMap<HostId, Readiness>,
    pub paths: BTreeMap<Pair, MeasuredPath>,
    pub sick: BTreeMap<End, Sickness>,
    /// For each owner of tunnels: the largest payload of its frames.
    sizes: BTreeMap<NetworkId, u16>,
    /// The hosts that are about to become centers.
    successors: BTreeSet<(NetworkId, HostId)>,
    /// Several of their paths are troubled, and the cause is not known.
    suspects: BTreeSet<End>,
    /// Until when hosts that were sick get no role.
    recovering: BTreeMap<End, Tick>,
    /// When this leader slowed the BFD of a host, until it knows whether traffic was the cause.
    slowed: BTreeMap<HostId, Tick>,
    /// Those for which it was not.
    stalling: BTreeSet<HostId>,
    /// Of the hosts with a troubled path or slowed BFD.
    traffic: BTreeMap<HostId, TrafficLevel>,
    saturated_at: BTreeMap<HostId, Tick>,
}

/// Whether a host can send and count test packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readiness {
    Ready,
    /// Its bridge is about to call the leader.
    Expected {
        since: Tick,
    },
    Absent {
        since: Tick,
    },
    /// Why it can't have the bridge.
    Unable(&'static str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MeasuredPath {
    /// Otherwise it is measured only for a comparison.
    pub has_tunnel: bool,
    pub history: History,
    /// Set while it has a fault that no sick host explains.
    pub culprit: Option<Culprit>,
    /// The owner of tunnels with the largest frames here, and their payload.
    network: NetworkId,
    size: u16,
    is_encrypted: bool,
    /// Since when a change or a move needs a new result.
    asked_at: Option<Tick>,
    tested_at: Option<Tick>,
    /// The last tests in a row in which a direction had no packet at all.
    silent_tests: u8,
    /// Whether the last test has no result, so that the next may count its packets.
    is_uncounted: bool,
}

impl End {
    pub fn of(state: &NetworkState, network: &PrivateNetwork, host: HostId) -> Option<Self> {
        let address = network.transport_of(state.hosts().get(&host)?)?.address;
        Some(Self { host, address, encapsulation: network.encapsulation })
    }
}

/// The path that a network's tunnel between two hosts takes.
pub fn pair_of(state: &NetworkState, network: &PrivateNetwork, [one, other]: [HostId; 2]) -> Option<Pair> {
    Some(ordered(End::of(state, network, one)?, End::of(state, network, other)?))
}

fn ordered(one: End, other: End) -> Pair {
    [one.min(other), one.max(other)]
}

impl MeasuredPath {
    pub fn is_silent(&self) -> bool {
        self.silent_tests >= SILENT_TESTS
    }
}

impl PathTable {
    /// The table of a leader that begins to measure.
    pub(crate) fn new(state: &NetworkState, now: Tick) -> Self {
        // A link whose BFD is relaxed has a warning without any measurement.
        let is_measured = |alarm: &Alarm| {
            let kind = alarm.field("alarm").parse().unwrap_or(Kind::Unspecified);
            kind.is_measured() && (alarm.is_critical || kind != Kind::LossyLink)
        };
        let has_faults = state.measures_paths() && state.alarms().open.values().any(|it| is_measured(it));
        Self { inherits_faults_until: has_faults.then(|| now + timing::REMEASURING), ..Self::default() }
    }

    pub fn between(
        &self,
        state: &NetworkState,
        network: &PrivateNetwork,
        hosts: [HostId; 2],
    ) -> Option<&MeasuredPath> {
        self.paths.get(&pair_of(state, network, hosts)?)
    }

    /// Whether the host measures, or is about to.
    pub fn expects(&self, host: HostId) -> bool {
        matches!(self.hosts.get(&host), Some(Readiness::Ready | Readiness::Expected { .. }))
    }

    /// Whether a result is needed, and will come soon.
    pub fn awaits(&self, pair: &Pair) -> bool {
        self.paths.get(pair).is_some_and(|path| path.asked_at.is_some())
            && pair.iter().all(|end| self.expects(end.host))
    }

    /// When the host was last seen saturated.
    pub fn saturated_at(&self, host: HostId) -> Option<Tick> {
        self.saturated_at.get(&host).copied()
    }

    fn is_ready(&self, host: HostId) -> bool {
        self.hosts.get(&host) == Some(&Readiness::Ready)
    }

    /// Whether the path lacks a result although its tunnel may work.
    pub(crate) fn lacks_result(&self, pair: &Pair) -> bool {
        self.paths.get(pair).is_some_and(|path| path.silent_tests > 0 || path.history.measured_at().is_none())
    }

    pub(crate) fn ask_again(&mut self, pair: &Pair, now: Tick) {
        if let Some(path) = self.paths.get_mut(pair) {
            path.asked_at.get_or_insert(now);
            path.silent_tests = 0;
        }
    }

    /// Ends the waits that have lasted too long, and forgets results that can't be renewed.
    fn expire(&mut self, now: Tick, heard: Tick) {
        for readiness in self.hosts.values_mut() {
            if let Readiness::Expected { since } = *readiness
                && since + timing::BRIDGE_CALL <= heard
            {
                *readiness = Readiness::Absent { since };
            }
        }
        for (pair, path) in &mut self.paths {
            // The wait begins when the leader has read both hosts.
            if pair.iter().any(|end| !self.hosts.contains_key(&end.host)) {
                path.asked_at = path.asked_at.map(|_| now);
            }
            path.asked_at.take_if(|at| *at + timing::PATH_PROOF <= heard);
            let is_ready = pair.iter().all(|end| self.hosts.get(&end.host) == Some(&Readiness::Ready));
            let is_old = path.history.measured_at().is_some_and(|at| at + timing::PATH_RESULT <= heard);
            if is_old && (!is_ready || path.is_uncounted || path.is_silent()) {
                path.history = History::default();
            }
        }
        self.recovering.retain(|_, until| now < *until);
        self.saturated_at.retain(|_, at| now < *at + timing::PATH_RESULT);
    }

    /// Draws all conclusions. Returns whether elections may now have another result. The leader has read all
    /// answers up to `heard`.
    pub(crate) fn review(&mut self, state: &NetworkState, now: Tick, heard: Tick) -> bool {
        let doubts = |it: &Self| (it.suspects.clone(), it.recovering.clone(), it.stalling.clone());
        let before = doubts(self);
        self.expire(now, heard);
        self.assign_blame(state, now);
        self.judge_slowed(state, now);
        before != doubts(self) || !self.sick.is_empty()
    }
}
