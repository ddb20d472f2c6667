//! Decides when a leader compares its reach with that of the other voters, and to whom it hands over.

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

/// The most targets in a comparison. More would cost each compared controller more connections. This many
/// cover about 60 XCP-ng pools or 120 plain ones; a leader that lacks only further ones stays (ADR 47).
pub const SAMPLE: usize = 128;
/// The first pause between two comparisons. It is short, so that an unfit leader is replaced within seconds,
/// and doubles while the leader lacks the same targets.
const FIRST_COMPARISON_PAUSE: Duration = Duration::from_secs(2);
/// The limit of the doubled pause. A lower one would make the voters try dead hosts more often. A higher one
/// would delay the handover to a voter that has been repaired.
const MAX_COMPARISON_PAUSE: Duration = Duration::from_secs(30);
/// The least time between two handovers of one controller, so that leadership does not flap. Each recent
/// handover doubles it, unless the controller reaches no host: such a leader can repair nothing.
const HANDOVER_HOLD_DOWN: Duration = Duration::from_secs(10);

/// The targets by which controllers are compared.
#[derive(Debug, Clone, Default)]
pub struct Sample {
    /// Each target, with its pool if it is a host.
    targets: BTreeMap<Target, Option<PoolId>>,
    /// Controllers that an operator has drained. They are never chosen.
    drained: BTreeSet<NodeId>,
}

/// How much of the sample a controller reaches; hosts count first. Each handover leads to a greater score, so
/// leadership can't go round in a circle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ReachScore {
    hosts: usize,
    /// The number of pools with a reached host, plus the reached targets that are not hosts.
    pools_and_services: usize,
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
        other.hosts >= own.hosts && other.pools_and_services > own.pools_and_services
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

    fn score(&self, reached: &BTreeSet<Target>) -> ReachScore {
        let (hosts, others): (Vec<Option<PoolId>>, Vec<_>) =
            reached.iter().filter_map(|it| self.targets.get(it).copied()).partition(Option::is_some);
        ReachScore { hosts: hosts.len(), pools_and_services: BTreeSet::from_iter(hosts).len() + others.len() }
    }
}

/// Paces the comparisons of one controller, over all its leaderships.
#[derive(Debug, Default)]
pub struct Handover {
    /// When the last comparison ended, and the targets that the leader reached at its start.
    compared: Option<(Tick, BTreeSet<Target>)>,
    /// The comparisons in a row at which the leader reached the same targets.
    repeats: u32,
    handed_over: Option<Tick>,
    damping: FlapDamping,
}

impl Handover {
    /// Whether a leader that reaches the targets `own` should compare itself with the other voters now.
    pub fn is_due(&mut self, sample: &Sample, own: &BTreeSet<Target>, now: Tick) -> bool {
        if self.compared.as_ref().is_some_and(|(_, had)| had != own) {
            self.repeats = 0;
        }
        let pause = doubled(FIRST_COMPARISON_PAUSE, self.repeats.saturating_sub(1)).min(MAX_COMPARISON_PAUSE);
        let hold = if sample.score(own).hosts == 0 {
            HANDOVER_HOLD_DOWN
        } else {
            self.damping.extend_timeout(HANDOVER_HOLD_DOWN, now)
        };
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
