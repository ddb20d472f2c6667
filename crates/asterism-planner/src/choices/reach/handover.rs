//! When a leader compares itself with the other voters, and to whom it hands over.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{NetworkState, NodeId, PoolId};

use super::Target;
use crate::base::{
    tick::Tick,
    timing::{FlapDamping, doubled},
};

/// The most targets in a comparison.
pub const SAMPLE: usize = 128;
/// The pause between two comparisons. It doubles while the leader lacks the same targets.
const PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// The time between two handovers of one controller. Each recent one doubles it, unless it reaches no host.
const HOLD: Duration = Duration::from_secs(10);

/// The targets by which controllers are compared.
#[derive(Debug, Clone, Default)]
pub struct Sample {
    /// With the pool of each host.
    targets: BTreeMap<Target, Option<PoolId>>,
    drained: BTreeSet<NodeId>,
}

/// Each handover leads to a greater score, so leadership can't go round in a circle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Score {
    hosts: usize,
    /// The pools of these hosts, and the targets that are no hosts.
    parts: usize,
}

impl Sample {
    pub fn of(state: &NetworkState) -> Self {
        let pool = |target| match target {
            Target::Host(host) => state.hosts().get(&host).map(|host| host.pool),
            Target::Xapi(_) | Target::TunnelSecret => None,
        };
        let targets = super::targets(state).into_iter().take(SAMPLE).map(|it| (it, pool(it))).collect();
        Self { targets, drained: state.membership().drained().clone() }
    }

    pub fn targets(&self) -> impl Iterator<Item = Target> {
        self.targets.keys().copied()
    }

    /// Whether `other` is clearly more than `own`: a further pool, XAPI or secret without fewer hosts, or a
    /// quarter more hosts and at least two.
    pub fn is_clearly_more(&self, other: &BTreeSet<Target>, own: &BTreeSet<Target>) -> bool {
        let (other, own) = (self.score(other), self.score(own));
        other.hosts >= own.hosts && other.parts > own.parts
            || other.hosts >= own.hosts + own.hosts.div_ceil(4).max(2)
    }

    /// The best of the voters that reach clearly more than the leader.
    pub fn successor(
        &self,
        own: &BTreeSet<Target>,
        voters: &BTreeMap<NodeId, BTreeSet<Target>>,
    ) -> Option<NodeId> {
        let better = voters
            .iter()
            .filter(|(node, its)| !self.drained.contains(node) && self.is_clearly_more(its, own));
        better.max_by_key(|(_, its)| self.score(its)).map(|(node, _)| *node)
    }

    fn score(&self, reached: &BTreeSet<Target>) -> Score {
        let (hosts, others): (Vec<Option<PoolId>>, Vec<_>) =
            reached.iter().filter_map(|it| self.targets.get(it).copied()).partition(Option::is_some);
        Score { hosts: hosts.len(), parts: BTreeSet::from_iter(hosts).len() + others.len() }
    }
}

/// Paces the comparisons of one controller, over all its leaderships.
#[derive(Debug, Default)]
pub struct Handover {
    /// The end of the last comparison, and what the leader had at its start.
    compared: Option<(Tick, BTreeSet<Target>)>,
    repeats: u32,
    handed_over: Option<Tick>,
    damping: FlapDamping,
}

impl Handover {
    /// Whether a leader that has `own` compares now.
    pub fn is_due(&mut self, sample: &Sample, own: &BTreeSet<Target>, now: Tick) -> bool {
        if self.compared.as_ref().is_some_and(|(_, had)| had != own) {
            self.repeats = 0;
        }
        let pause = doubled(PAUSE, self.repeats.saturating_sub(1)).min(LONGEST_PAUSE);
        let hold = if sample.score(own).hosts == 0 { HOLD } else { self.damping.extend_timeout(HOLD, now) };
        self.compared.as_ref().is_none_or(|(at, _)| now >= *at + pause)
            && self.handed_over.is_none_or(|at| now >= at + hold)
            && sample.is_clearly_more(&sample.targets().collect(), own)
    }

    pub fn record_comparison(&mut self, own: BTreeSet<Target>, now: Tick) {
        self.compared = Some((now, own));
        self.repeats = self.repeats.saturating_add(1);
    }

    pub fn record_handover(&mut self, now: Tick) {
        self.damping.add(now, now);
        *self = Self { handed_over: Some(now), damping: self.damping, ..Self::default() };
    }
}
