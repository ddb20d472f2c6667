//! Replicas at different sites. They talk over TCP, so a lost packet delays its message and those behind it.

use std::{collections::BTreeMap, time::Duration};

use openraft::Instant as _;

use super::runtime::SimInstant;
use crate::sim::Rng;

/// What Linux adds at least to the round trip before it retransmits.
const RETRANSMISSION: Duration = Duration::from_millis(200);

/// The links between any two sites.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Distance {
    /// Nodes are assigned to the sites in turn.
    pub sites: u64,
    pub round_trip_ms: u64,
    pub jitter_ms: u64,
    pub loss_percent: u64,
}

impl Distance {
    /// Half of the draws are the worst that the product promises to tolerate.
    pub(super) fn draw(rng: &mut Rng, replicas: u64) -> Self {
        let sites = rng.between(2, replicas);
        let round_trip_ms = if rng.chance(50) { 300 } else { rng.between(10, 300) };
        Self { sites, round_trip_ms, jitter_ms: 20, loss_percent: 1 }
    }

    pub(super) fn site_of(self, node: u64) -> u64 {
        node % self.sites
    }
}

/// One direction of a TCP connection.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Flow {
    pub from: u64,
    pub to: u64,
    pub is_answer: bool,
    pub carries_entries: bool,
}

#[derive(Default)]
pub(super) struct Sites {
    pub distance: Option<Distance>,
    /// When the last message of each flow arrives.
    arrivals: BTreeMap<Flow, SimInstant>,
}

impl Sites {
    /// What distance adds to the time of a message.
    pub fn delay(&mut self, flow: Flow, rng: &mut Rng) -> Duration {
        let is_apart = |distance: &Distance| distance.site_of(flow.from) != distance.site_of(flow.to);
        let Some(distance) = self.distance.filter(is_apart) else { return Duration::ZERO };
        let (now, round_trip) = (SimInstant::now(), Duration::from_millis(distance.round_trip_ms));
        let mut arrival = now + round_trip / 2 + rng.millis(0, distance.jitter_ms);
        let mut stall = round_trip + RETRANSMISSION;
        while rng.chance(distance.loss_percent) {
            arrival += stall;
            stall *= 2;
        }
        let last = self.arrivals.entry(flow).or_default();
        *last = arrival.max(*last);
        *last - now
    }
}
