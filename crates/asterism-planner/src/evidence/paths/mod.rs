//! What test packets show about the paths between hosts (ADR 59).
//!
//! A *path* is the way through the physical network between two hosts, on one transport and with one
//! encapsulation. All tunnels that take it share its measurement. BFD shows only whether small packets pass;
//! test packets also show partial loss and a wrong MTU. ([`crate::Path`] is something else: a BFD state.)
//!
//! An *owner* of tunnels is a network with its own tunnels, or a trunk whose tunnels several networks share.
//!
//! | file | job |
//! |---|---|
//! | `survey` | which paths the networks need |
//! | `round` | which of them are tested next, within the budget |
//! | `arrivals` | which packets of a test were lost, late or duplicated |
//! | `history` | whether one path has a fault |
//! | `limit` | the largest payload that passes |
//! | `blame` | whose fault that is |
//! | `records` | when a host is sick, and when it has recovered |
//! | `health` | what follows for the roles of a host |
//!
//! The reconciler keeps the [`PathTable`] and ends its waits, so readers need no clock.

mod arrivals;
mod blame;
mod health;
mod history;
mod limit;
mod records;
mod round;
mod survey;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use asterism_model::{
    Encapsulation, HostId, NetworkId, NetworkState, PrivateNetwork, host_record::SicknessRecord,
    path_bridge::TrafficLevel,
};

pub(crate) use self::health::is_slowed;
pub use self::{
    blame::{Culprit, Sickness},
    health::Health,
    history::{Fault, PacketCount, PathHistory},
    round::{Counted, Direction, PathNews, Round, Test, Volley},
    survey::{tag_size, tunnel_pairs},
};
use crate::base::{tick::Tick, timing};

pub use self::{PacketCount as Count, PathHistory as History};

/// After this many tests in a row in which a direction had no packet at all, nobody waits for the path's
/// result. BFD tells whether it is down. A lower value would give up on a path after a short outage, and a
/// higher one would hold up changes for longer.
const MAX_SILENT_TESTS: u8 = 3;

/// One end of a measured path: a host with its address on a transport, and an encapsulation. A host may be
/// sick on one transport, and well on another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct End {
    pub host: HostId,
    pub address: IpAddr,
    pub encapsulation: Encapsulation,
}

/// The two ends of a path, the lower one first. All networks between them share its measurement.
pub type Pair = [End; 2];

/// All measured paths, and what the leader concludes from them about hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PathTable {
    /// The revision of the state that `paths` follow from.
    pub revision: u64,
    /// The hosts that should have a bridge for test packets. Empty if nothing is measured.
    pub hosts: BTreeMap<HostId, Readiness>,
    pub paths: BTreeMap<Pair, MeasuredPath>,
    /// The hosts that the present results blame. [`Self::records`] also has those whose results are gone.
    pub sick: BTreeMap<End, Sickness>,
    /// For each owner of tunnels: the largest payload of its frames.
    sizes: BTreeMap<NetworkId, u16>,
    /// The hosts that are about to become centers, with their networks.
    successors: BTreeSet<(NetworkId, HostId)>,
    /// The hosts with several troubled paths whose cause is not known yet.
    suspects: BTreeSet<End>,
    /// The hosts that are or were sick.
    records: BTreeMap<HostId, SicknessRecord>,
    /// The sick ends of which a path has healed since the records were last updated.
    healed: BTreeSet<End>,
    /// Since when this leader has known each host with a record to be well.
    well_since: BTreeMap<HostId, Tick>,
    /// When this leader slowed the BFD of a host. The entry ends when the leader knows whether traffic was
    /// the cause.
    slowed_at: BTreeMap<HostId, Tick>,
    /// The hosts whose BFD was slowed although no host of their pool was saturated, and no other one was
    /// slowed.
    stalling: BTreeSet<HostId>,
    /// The traffic level of each host that has a troubled path or slowed BFD.
    traffic: BTreeMap<HostId, TrafficLevel>,
    /// When each host was last seen saturated, within [`timing::PATH_RESULT`].
    saturated_at: BTreeMap<HostId, Tick>,
}

/// Whether a host can send and count test packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readiness {
    Ready,
    /// The host's bridge for test packets is about to connect to the leader.
    Expected {
        since: Tick,
    },
    /// The bridge has not connected in time, or its connection has ended.
    Absent {
        since: Tick,
    },
    /// The host can't have the bridge, for this reason.
    Unable(&'static str),
}

/// One path: what its tests must cover, and what they have shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MeasuredPath {
    /// Whether a tunnel takes this path. A path without one is measured only to compare it with others.
    pub has_tunnel: bool,
    pub history: PathHistory,
    /// What is to blame, while the path has a fault that no sick host explains.
    pub culprit: Option<Culprit>,
    /// The owner of tunnels with the largest frames on this path.
    network: NetworkId,
    /// The payload of that owner's largest frames, which is the full size in tests.
    size: u16,
    is_encrypted: bool,
    /// Since when a change, a move or the end of a blame needs a new result.
    asked_at: Option<Tick>,
    tested_at: Option<Tick>,
    /// The number of tests in a row in which a direction had no packet at all.
    silent_tests: u8,
    /// Whether the last test has no result, so that the next one may count its packets too.
    is_uncounted: bool,
    /// The packets that may still be counted, from the first end and towards it.
    debts: [arrivals::Debts; 2],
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
    /// Whether the last few tests had no packet at all in one direction.
    pub fn is_silent(&self) -> bool {
        self.silent_tests >= MAX_SILENT_TESTS
    }
}

impl PathTable {
    /// A table without results, in which only these records stand.
    pub(crate) fn with_records(records: BTreeMap<HostId, SicknessRecord>) -> Self {
        Self { records, ..Self::default() }
    }

    /// The path of a network's tunnel between two hosts, if it is measured.
    pub fn between(
        &self,
        state: &NetworkState,
        network: &PrivateNetwork,
        hosts: [HostId; 2],
    ) -> Option<&MeasuredPath> {
        self.paths.get(&pair_of(state, network, hosts)?)
    }

    /// Whether the host can send and count test packets, or is about to.
    pub fn expects(&self, host: HostId) -> bool {
        matches!(self.hosts.get(&host), Some(Readiness::Ready | Readiness::Expected { .. }))
    }

    /// Whether a change or a move needs a result of the path, and both of its hosts can deliver one.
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

    /// Asks for a new result of the path, even if it has been silent.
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
            // A path that only waits for its turn keeps its result, since large clusters test a sample.
            let is_stuck = !is_ready
                || path.is_uncounted
                || path.is_silent()
                || path.tested_at > path.history.measured_at();
            if is_old && is_stuck {
                path.history = PathHistory::default();
            }
        }
        self.saturated_at.retain(|_, at| now < *at + timing::PATH_RESULT);
    }

    /// Ends waits, assigns blame, and judges slowed hosts. Returns whether elections may have another result
    /// than before. The leader has read all answers up to `heard`.
    pub(crate) fn review(&mut self, state: &NetworkState, now: Tick, heard: Tick) -> bool {
        let doubts = |it: &Self| (it.suspects.clone(), it.records.clone(), it.stalling.clone());
        let before = doubts(self);
        self.expire(now, heard);
        self.assign_blame(state, now);
        self.update_records(state, now);
        self.judge_slowed(state, now);
        before != doubts(self) || !self.sick.is_empty()
    }
}
