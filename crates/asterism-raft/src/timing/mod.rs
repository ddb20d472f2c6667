//! How long replicas wait for each other (docs/adr/0046).
//!
//! [`Timing`] has the times for a LAN. [`Timeouts`] adds a margin for the measured round trips and delays.
//! `election` decides what follows from a silence.

mod election;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_model::NodeId;
pub(crate) use election::{Contact, ElectionTimer, Seen};

use crate::net::Clock;

/// The deadline of Raft's calls: a new connection around the earth, a retransmission, and a sync of a busy
/// disk. A late answer is still useful, and a repeated call would wait in the same TCP connection.
pub const ANSWER: Duration = Duration::from_secs(3);
/// The upper bound of an adaptive lease.
pub(crate) const MAX_LEASE: Duration = Duration::from_secs(3);
/// A round trip is the median of that many, which excludes handshakes and retransmissions.
const SAMPLES: usize = 5;
/// One round trip between two heartbeats, and two for a retransmission.
const MARGIN_FACTOR: u32 = 3;
/// Delays up to this occur on an idle machine too.
const USUAL_DELAY: Duration = Duration::from_millis(50);
/// How long a delay counts.
const DELAY_MEMORY: Duration = Duration::from_secs(10);

/// Election timeouts. A silent leader is replaced after `election_max` (its lease) and one more wait between
/// `election_min` and `election_max`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    pub heartbeat: Duration,
    pub election_min: Duration,
    pub election_max: Duration,
    /// Whether distance and load lengthen the lease.
    pub is_adaptive: bool,
}

impl Default for Timing {
    /// On a LAN, four heartbeats may be missed, and a silent leader is replaced in 0.7 to 0.9 s. The sum of
    /// both waits has to stay below the second that operators are promised.
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(225),
            election_max: Duration::from_millis(450),
            is_adaptive: true,
        }
    }
}

/// The timeouts that apply now.
pub struct Timeouts {
    pub timing: Timing,
    clock: Clock,
    measured: Mutex<Measured>,
}

#[derive(Default)]
struct Measured {
    members: BTreeMap<NodeId, RoundTrips>,
    /// When each recent delay ended, and its length.
    delays: Vec<(Duration, Duration)>,
}

#[derive(Default)]
struct RoundTrips {
    is_voter: bool,
    samples: VecDeque<Duration>,
    median: Option<Duration>,
}

impl Timeouts {
    pub(crate) fn new(timing: Timing, clock: Clock) -> Self {
        Self { timing, clock, measured: Mutex::default() }
    }

    /// To each member that has ever answered. A silent member keeps its last value.
    pub fn round_trips(&self) -> BTreeMap<NodeId, Duration> {
        self.lock().members.iter().filter_map(|(node, trips)| Some((*node, trips.median?))).collect()
    }

    /// Zero until it is measured.
    pub fn round_trip(&self, node: NodeId) -> Duration {
        self.lock().members.get(&node).and_then(|trips| trips.median).unwrap_or_default()
    }

    /// The round trip to the farthest voter, whose vote may be needed.
    pub(crate) fn farthest(&self) -> Duration {
        let measured = self.lock();
        let voters = measured.members.values().filter(|trips| trips.is_voter);
        voters.filter_map(|trips| trips.median).max().unwrap_or_default()
    }

    /// What distance and load add to a timeout.
    pub(crate) fn margin(&self) -> Duration {
        if !self.timing.is_adaptive {
            return Duration::ZERO;
        }
        let (now, farthest, mut measured) = (self.now(), self.farthest(), self.lock());
        measured.delays.retain(|(at, _)| now < *at + DELAY_MEMORY);
        measured.delays.sort_unstable_by_key(|(_, delay)| *delay);
        // A single stall is no sign of load.
        let repeated = measured.delays.iter().nth_back(1).map_or(Duration::ZERO, |(_, delay)| *delay);
        // Distance explains delays up to two retransmissions. They must not count twice.
        let load = repeated.saturating_sub(USUAL_DELAY + farthest * 2 * MARGIN_FACTOR);
        ((farthest + load) * MARGIN_FACTOR).min(MAX_LEASE.saturating_sub(self.timing.election_max))
    }

    /// How long a leader and its followers count on each other after their last message.
    pub(crate) fn lease(&self) -> Duration {
        self.timing.election_max + self.margin()
    }

    /// The longest time until another replica leads after the leader falls silent: the lease, the election
    /// timeout, a pre-vote and a vote. Also how long a voter may take to answer.
    pub fn failover(&self) -> Duration {
        self.lease() + self.timing.election_max + self.farthest() * 2
    }

    /// Names the other members, and whether each votes.
    pub(crate) fn set_members(&self, members: &BTreeMap<NodeId, bool>) {
        let mut measured = self.lock();
        measured.members.retain(|node, _| members.contains_key(node));
        for (node, is_voter) in members {
            measured.members.entry(*node).or_default().is_voter = *is_voter;
        }
    }

    pub(crate) fn record_round_trip(&self, node: NodeId, took: Duration) {
        let mut measured = self.lock();
        let trips = measured.members.entry(node).or_default();
        trips.samples.truncate(SAMPLES - 1);
        trips.samples.push_front(took);
        let mut sorted = Vec::from(trips.samples.clone());
        sorted.sort_unstable();
        trips.median = Some(sorted[(sorted.len() - 1) / 2]);
    }

    /// A message or a timer was late. A delay above the failover time is an outage, and predicts no other.
    fn record_delay(&self, delay: Duration) {
        if delay > USUAL_DELAY && delay < self.failover() {
            self.lock().delays.push((self.now(), delay));
        }
    }

    pub(crate) fn now(&self) -> Duration {
        (self.clock)()
    }

    fn lock(&self) -> MutexGuard<'_, Measured> {
        self.measured.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
