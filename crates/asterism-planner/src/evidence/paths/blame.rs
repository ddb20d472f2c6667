//! Finds whose fault a bad path is, by comparing it with others.
//!
//! A peer *accuses* a host if its path to that host has a fault, while its path to a comparable host is
//! clearly better.
//!
//! | evidence | blame |
//! |---|---|
//! | two peers accuse a host, and most of its own pool agrees | that host is sick |
//! | the same for a host without peers in its pool, from two other pools | that host is sick |
//! | no path between two pools is clearly better | their link |
//! | three paths in a pool are bad, and none is clearly better | the whole pool |
//! | both ends have a clearly better path | this path alone |
//! | anything else | unknown: too few witnesses |

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{NetworkState, PoolId, PoolLink};

use super::{End, Fault, History, Pair, PathTable};
use crate::base::{tick::Tick, timing};

/// Fewer bad paths could be those of one host.
const PATHS_OF_A_POOL: usize = 3;

/// The fault of a sick host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sickness {
    /// The host is its first end.
    pub fault: Fault,
    /// When the first packet was missed.
    pub since: Tick,
    pub measured_at: Tick,
}

/// What is to blame if no host is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Culprit {
    Link(PoolLink),
    Pool(PoolId),
    Path,
    Unknown,
}

impl PathTable {
    pub(super) fn assign_blame(&mut self, state: &NetworkState, now: Tick) {
        let paths = self.paths.iter().take(if self.is_troubled() { usize::MAX } else { 0 });
        let comparison = Comparison::of(state, paths.map(|(pair, path)| (*pair, &path.history)));
        let mut sick = BTreeMap::new();
        for end in comparison.by_end.keys() {
            let (known, Some(found)) = (self.sick.get(end), comparison.sickness(*end)) else { continue };
            // A sick host needs no further witnesses.
            if known.is_some() || comparison.convicts(*end) {
                sick.insert(*end, Sickness { since: known.unwrap_or(&found).since, ..found });
            }
        }
        let is_open = |pair: &Pair| !pair.iter().any(|end| sick.contains_key(end));
        let culprits = comparison.culprits(is_open);
        self.suspects =
            comparison.by_end.keys().copied().filter(|end| comparison.suspects(*end, is_open)).collect();
        for end in Vec::from_iter(self.sick.keys().copied().filter(|end| !sick.contains_key(end))) {
            self.recover(end, now);
        }
        self.sick = sick;
        self.paths.iter_mut().for_each(|(pair, path)| path.culprit = culprits.get(pair).copied());
    }

    /// One healed path shows that a sick host is well. Its other paths start anew, so that they blame nobody.
    pub(super) fn recover(&mut self, end: End, now: Tick) {
        if self.sick.remove(&end).is_none() {
            return;
        }
        self.recovering.insert(end, now + timing::RECOVERY);
        for (pair, path) in self.paths.iter_mut().filter(|(pair, _)| pair.contains(&end)) {
            if !pair.iter().any(|end| self.sick.contains_key(end)) {
                path.history = History::default();
            }
        }
    }

    pub(crate) fn has_sick_end(&self, pair: &Pair) -> bool {
        pair.iter().any(|end| self.sick.contains_key(end))
    }
}

struct Comparison<'a> {
    state: &'a NetworkState,
    /// The paths of each end, with their other end.
    by_end: BTreeMap<End, Vec<(End, &'a History)>>,
    /// The paths inside each pool, and over each link.
    by_area: BTreeMap<Culprit, Vec<(Pair, &'a History)>>,
}

impl<'a> Comparison<'a> {
    fn of(state: &'a NetworkState, paths: impl Iterator<Item = (Pair, &'a History)>) -> Self {
        let mut all = Self { state, by_end: BTreeMap::new(), by_area: BTreeMap::new() };
        for (pair @ [one, other], history) in paths {
            let Some(pool) = state.pool_of(one.host) else { continue };
            let area = state.pool_link(one.host, other.host).map_or(Culprit::Pool(pool), Culprit::Link);
            all.by_area.entry(area).or_default().push((pair, history));
            all.by_end.entry(one).or_default().push((other, history));
            all.by_end.entry(other).or_default().push((one, history));
        }
        all
    }

    fn share_pool(&self, one: End, other: End) -> bool {
        self.state.pool_link(one.host, other.host).is_none()
    }

    /// The peers to which an end has a clearly better path than this one.
    fn better_peers(&self, end: End, bad: &History) -> impl Iterator<Item = End> {
        self.by_end[&end].iter().filter(|(_, path)| path.is_better_than(bad)).map(|(peer, _)| *peer)
    }

    /// The sum of an end's faults. Those inside its pool count alone, since a link may add its own.
    fn sickness(&self, end: End) -> Option<Sickness> {
        let is_alone = self.is_alone(end);
        let paths = self.by_end[&end].iter().filter(|(peer, _)| is_alone || self.share_pool(end, *peer));
        let all = paths.filter_map(|(peer, path)| {
            let fault = path.fault()?.seen_from(end < *peer);
            Some(Sickness { fault, since: path.troubled_since()?, measured_at: path.measured_at()? })
        });
        all.reduce(|one, other| Sickness {
            fault: one.fault.merge(other.fault),
            since: one.since.min(other.since),
            measured_at: one.measured_at.max(other.measured_at),
        })
    }

    fn is_alone(&self, end: End) -> bool {
        !self.by_end[&end].iter().any(|(peer, _)| self.share_pool(end, *peer))
    }

    fn convicts(&self, end: End) -> bool {
        let is_alone = self.is_alone(end);
        // A path that avoids the link to the host's pool says nothing about the host.
        let is_comparable = |peer: End, witness: End| match is_alone {
            true => !self.share_pool(peer, witness),
            false => self.share_pool(end, peer) || self.share_pool(end, witness),
        };
        let accusers = Vec::from_iter(self.by_end[&end].iter().filter(|(peer, path)| {
            path.fault().is_some() && self.better_peers(*peer, path).any(|it| is_comparable(*peer, it))
        }));
        let [(first, bad), _, ..] = accusers[..] else { return false };
        let has_vote = |peer: &End| is_alone || self.share_pool(end, *peer);
        let against = accusers.iter().filter(|(peer, _)| has_vote(peer)).count();
        let is_one_link = is_alone && accusers.iter().all(|(peer, _)| self.share_pool(*first, *peer));
        against > self.better_peers(end, bad).filter(has_vote).count() && !is_one_link
    }

    /// Whether several paths in its pool are troubled.
    fn suspects(&self, end: End, is_open: impl Fn(&Pair) -> bool) -> bool {
        let troubled = self.by_end[&end].iter().filter(|(_, path)| path.troubled_since().is_some());
        troubled.filter(|(peer, _)| self.share_pool(end, *peer) && is_open(&[end, *peer])).count() > 1
    }

    fn culprits(&self, is_open: impl Fn(&Pair) -> bool) -> BTreeMap<Pair, Culprit> {
        let mut culprits = BTreeMap::new();
        for (area, paths) in &self.by_area {
            let bad =
                Vec::from_iter(paths.iter().filter(|(pair, path)| path.fault().is_some() && is_open(pair)));
            let Some((_, example)) = bad.first() else { continue };
            // Other transports of the same hosts are no comparison.
            let ends = BTreeSet::from_iter(bad.iter().flat_map(|(pair, _)| pair));
            let mut near = paths.iter().filter(|(pair, _)| pair.iter().any(|end| ends.contains(end)));
            let is_everywhere = (matches!(area, Culprit::Link(_)) || bad.len() >= PATHS_OF_A_POOL)
                && !near.any(|(_, path)| path.is_better_than(example));
            for (pair, path) in bad {
                let culprit = if is_everywhere {
                    *area
                } else if pair.iter().all(|end| self.better_peers(*end, path).next().is_some()) {
                    Culprit::Path
                } else {
                    Culprit::Unknown
                };
                culprits.insert(*pair, culprit);
            }
        }
        culprits
    }
}
