//! Runs the planner over simulated time, with evidence that ages accordingly.
//!
//! A host that loses power closes no connection: its last report remains until a probe goes unanswered.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{
    Choice, Command, HostId, NetworkId, NetworkState, Operation, PoolId, Reply, Star, Topology,
};

use super::{
    Delays, Kill, Remedy, Succession,
    reach::{Damage, ordered_pair},
};
use crate::{
    base::{tick::Tick, timing},
    choices::plan::plan,
    evidence::{Evidence, HostEvidence, Path, SessionEvidence},
    layout::{
        budget::{BfdClass, Budget},
        links::Fabric,
        participants::Participants,
    },
};

/// When the failure happens on the simulated clock: after an hour, so that every grace period since the start
/// is over.
const FAILURE_TIME: Tick = Tick(3_600_000);
/// Ends the simulation if the planner never comes to rest. This is more than any failure takes; too low a
/// value would leave later elections out of the forecast.
const MAX_PLANS: usize = 64;

/// The result of running the planner after a failure.
pub(super) struct ElectionTrial {
    /// The state with all new choices.
    pub state: NetworkState,
    pub successions: BTreeMap<NetworkId, Vec<Succession>>,
    /// The time from the failure to each network's last choice.
    pub elected_within: BTreeMap<NetworkId, Duration>,
}

impl ElectionTrial {
    pub fn run(
        state: &NetworkState,
        known: Option<&Evidence>,
        delays: &Delays,
        kill: &Kill,
        before: &Damage,
    ) -> Self {
        let timeouts = &delays.timeouts;
        let mut trial =
            Self { state: state.clone(), successions: BTreeMap::new(), elected_within: BTreeMap::new() };
        if kill.has_no_quorum {
            return trial;
        }
        let evidence_at = |state: &NetworkState, peers: &DetectionTimes, kill: Option<&Kill>, now: Tick| {
            SimulatedMoment { peers, known, before, kill, delays, now }.evidence(state)
        };
        // A choice that would be made anyway is not a consequence of the failure.
        let well = evidence_at(&trial.state, &peers(&trial.state), None, FAILURE_TIME);
        for _ in 0..MAX_PLANS {
            let planned = plan(&trial.state, &well, timeouts, FAILURE_TIME);
            if planned.changes.is_empty() || !trial.adopt(&planned) {
                break;
            }
        }
        let mut now = FAILURE_TIME + kill.leaderless;
        let end = FAILURE_TIME + timing::FORECAST_HORIZON;
        let mut joined = peers(&trial.state);
        let mut moments: BTreeSet<Tick> =
            joined.values().flat_map(BTreeMap::values).map(|noticed| FAILURE_TIME + *noticed).collect();
        moments.insert(FAILURE_TIME + delays.session);
        for _ in 0..MAX_PLANS {
            let evidence = evidence_at(&trial.state, &joined, Some(kill), now);
            let planned = plan(&trial.state, &evidence, timeouts, now);
            if !planned.changes.is_empty() {
                let earlier = trial.state.clone();
                if !trial.adopt(&planned) {
                    break;
                }
                trial.record_successions(&earlier, now);
                joined = peers(&trial.state);
                continue;
            }
            let later = moments.iter().copied().chain(planned.plan_again).filter(|at| *at > now);
            match later.min().filter(|at| *at <= end) {
                Some(at) => now = at,
                None => break,
            }
        }
        trial
    }

    /// Applies a plan to the simulated state, and returns whether it was accepted.
    fn adopt(&mut self, planned: &crate::choices::plan::Plan) -> bool {
        let operation = Operation::AdoptTopology {
            epoch: self.state.epoch(),
            based_on: planned.based_on,
            changes: planned.changes.clone(),
        };
        let command = Command { caller: None, request: None, at: self.state.clock(), operation };
        matches!(self.state.apply(&command), Reply::Applied { .. })
    }

    fn record_successions(&mut self, earlier: &NetworkState, now: Tick) {
        for (id, after) in self.state.topologies() {
            let before = earlier.topologies().get(id);
            if before == Some(after) || after.is_mesh() {
                continue;
            }
            let found = successions(before, after);
            if !found.is_empty() {
                self.elected_within.insert(*id, now.since(FAILURE_TIME));
                self.successions.entry(*id).or_default().extend(found);
            }
        }
    }
}

/// For each host: its tunnel peers, and how long after the failure it detects that no tunnel to the peer
/// works.
type DetectionTimes = BTreeMap<HostId, BTreeMap<HostId, Duration>>;

fn peers(state: &NetworkState) -> DetectionTimes {
    let members = Participants::of(state);
    let budget = Budget::of(&members);
    let mut peers = DetectionTimes::new();
    for network in state.tunnel_owners() {
        let Some(fabric) = Fabric::of(&members, network) else { continue };
        let links = fabric.links();
        let uplinks = links.iter().flat_map(|(host, uplinks)| uplinks.iter().map(|uplink| [*host, *uplink]));
        let uplinks = uplinks.map(|pair| (pair, budget.noticed(network, pair).with_leader));
        let direct = fabric.direct_links().map(|pair| (pair, budget.noticed_within(pair, BfdClass::Mesh)));
        for ([host, peer], noticed) in uplinks.chain(direct) {
            for (near, far) in [(host, peer), (peer, host)] {
                let slowest = peers.entry(near).or_default().entry(far).or_default();
                *slowest = noticed.max(*slowest);
            }
        }
    }
    peers
}

/// A moment before or after the failure, from which the leader's evidence is derived.
struct SimulatedMoment<'a> {
    peers: &'a DetectionTimes,
    known: Option<&'a Evidence>,
    before: &'a Damage,
    /// `None` before the failure.
    kill: Option<&'a Kill>,
    delays: &'a Delays,
    now: Tick,
}

impl SimulatedMoment<'_> {
    /// What a leader would know: everything works but for the damage, as far as it was noticed.
    fn evidence(&self, state: &NetworkState) -> Evidence {
        let since = Tick(0);
        let why = || "no answer".to_owned();
        let mut evidence = Evidence::default();
        for host in state.hosts().values() {
            let lost = FAILURE_TIME + self.delays.session;
            let session = if self.before.dead.contains(&host.id) {
                SessionEvidence::Down { since, why: why() }
            } else if !self.is_killed(host.id) {
                SessionEvidence::Up { since }
            } else if let Some(begun) = self.new_leader() {
                // The new leader never had a session to this host.
                SessionEvidence::Awaited { since: begun, why: why() }
            } else if self.now >= lost {
                SessionEvidence::Down { since: lost, why: why() }
            } else {
                SessionEvidence::Up { since }
            };
            let mut seen = HostEvidence::new(session);
            for (peer, noticed) in self.peers.get(&host.id).into_iter().flatten() {
                seen.paths.insert(*peer, self.path(host.id, *peer, FAILURE_TIME + *noticed));
            }
            if let Some(known) = self.known.and_then(|known| known.hosts.get(&host.id)) {
                seen.blocked.clone_from(&known.blocked);
                seen.blocked_networks.clone_from(&known.blocked_networks);
            }
            evidence.hosts.insert(host.id, seen);
        }
        if let Some(known) = self.known {
            evidence.pictures.clone_from(&known.pictures);
        }
        evidence
    }

    fn path(&self, host: HostId, peer: HostId, noticed: Tick) -> Path {
        let since = Tick(0);
        let is_hit = self.is_killed(peer) || self.is_cut(host, peer);
        if self.before.dead.contains(&peer) || self.before.lost.contains(&ordered_pair(host, peer)) {
            Path::Down { since }
        } else if is_hit && !self.is_killed(host) && self.now >= noticed {
            // A new leader has no evidence from before its election.
            Path::Down { since: self.new_leader().map_or(noticed, |begun| begun.max(noticed)) }
        } else {
            // This is also the last report of a failed host.
            Path::Up { since }
        }
    }

    /// When the next leader takes over, if the leader is killed.
    fn new_leader(&self) -> Option<Tick> {
        let leaderless = self.kill?.leaderless;
        (!leaderless.is_zero()).then_some(FAILURE_TIME + leaderless)
    }

    fn is_killed(&self, host: HostId) -> bool {
        self.kill.is_some_and(|kill| kill.hosts.contains(&host))
    }

    fn is_cut(&self, one: HostId, other: HostId) -> bool {
        let is_it = |[a, b]: &[HostId; 2]| ordered_pair(*a, *b) == ordered_pair(one, other);
        self.kill.is_some_and(|kill| kill.links.iter().any(is_it))
    }
}

fn successions(before: Option<&Topology>, after: &Topology) -> Vec<Succession> {
    let mut found = Vec::new();
    let star_before = |pool: &PoolId| before.and_then(|topology| topology.stars.get(pool));
    let gone = before.into_iter().flat_map(|topology| topology.stars.keys());
    let pools: BTreeSet<PoolId> = after.stars.keys().chain(gone).copied().collect();
    let center = |star: &Star| star.center.holder;
    let standby = |star: &Star| star.standby;
    for pool in pools {
        let (earlier, later) = (star_before(&pool), after.stars.get(&pool));
        let (from, to) = (earlier.map(center), later.map(center));
        if from != to {
            let successor = earlier.and_then(standby);
            let remedy =
                if successor.is_some() && successor == to { Remedy::DataPlane } else { Remedy::Election };
            found.push(Succession::Center { pool, from, to, remedy });
        }
        let (from, to) = (earlier.and_then(standby), later.and_then(standby));
        if from != to {
            found.push(Succession::Standby { pool, from, to });
        }
    }
    let holder = |choice: &Choice<PoolId>| choice.holder;
    let from = before.and_then(|topology| topology.pool_center.as_ref()).map(holder);
    let to = after.pool_center.as_ref().map(holder);
    if from != to {
        found.push(Succession::PoolCenter { from, to });
    }
    found
}
