//! Finds whose fault a bad path is, by comparing it with others.
//!
//! # Example
//!
//! One pool has the center `a` and the leaves `b`, `c` and `d`. A bad cable at `a` loses 2 % of all packets.
//!
//! ```text
//!        a            a-b, a-c, a-d   have tunnels, and lose packets
//!      / | \
//!     b  c  d         b-c, b-d, c-d   have no tunnels, and lose nothing
//! ```
//!
//! 1. A test of the path `a-b` misses a packet. The cause may be `a`, `b`, or the network between them.
//! 2. The next rounds add `c` and `d` as *witnesses*, and test all six paths among the four hosts.
//! 3. `a-b` keeps losing packets, so it has a fault. Meanwhile `b-c` carries enough packets without a loss
//!    to be clearly better. So `b` is not the cause, and accuses `a`. One accuser is not enough, since only
//!    the path `a-b` might be bad.
//! 4. `a-c` has a fault too, and `c` accuses `a` in the same way. No host has a clearly better path to `a`.
//!    So `a` is *sick*, and hands its role over to a healthy host.
//!
//! If only `a-b` had lost packets, both `a` and `b` would have a better path, and no host would be sick.
//!
//! # Rules
//!
//! A peer *accuses* a host if its path to that host has a fault, while its path to a comparable host is
//! clearly better. A higher MTU limit is better than a lower one, so a limit that all paths have hides no
//! host with a lower one.
//!
//! | evidence | blame |
//! |---|---|
//! | two peers accuse a host, and in its own pool more peers accuse it than reach it clearly better | that host is sick |
//! | the same for a host without peers in its pool, from two other pools | that host is sick |
//! | no path between two pools is clearly better | their link |
//! | three paths in a pool are bad, and none is clearly better | the whole pool |
//! | both ends have a clearly better path | this path alone |
//! | anything else | unknown: too few witnesses |

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{NetworkState, PoolId, PoolLink};

use super::{End, Fault, Pair, PathHistory, PathTable};
use crate::base::tick::Tick;

/// The number of bad paths from which a whole pool may be blamed. Fewer could be the paths of one host.
const MIN_PATHS_TO_BLAME_POOL: usize = 3;

/// The fault of a sick host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sickness {
    /// The faults of the host's paths, merged and seen from the host: the first count is of what it sends.
    pub fault: Fault,
    /// When the first packet was missed.
    pub since: Tick,
    /// When the latest test of these paths began.
    pub measured_at: Tick,
}

/// What is to blame for the fault of a path, if no host is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Culprit {
    /// The link between two pools: no path over it is clearly better.
    Link(PoolLink),
    /// The physical network of a pool: several of its paths are bad, and none is clearly better.
    Pool(PoolId),
    /// Only this path: both of its ends have a clearly better one.
    Path,
    /// There are too few other paths to tell.
    Unknown,
}

impl PathTable {
    /// Decides anew which hosts are sick or suspected, and what is to blame for each remaining fault.
    pub(super) fn assign_blame(&mut self, state: &NetworkState, now: Tick) {
        let paths = self.paths.iter().take(if self.is_troubled() { usize::MAX } else { 0 });
        let comparison = PathComparison::of(state, paths.map(|(pair, path)| (*pair, &path.history)));
        let mut sick = BTreeMap::new();
        for end in comparison.by_end.keys() {
            let (known, Some(found)) = (self.sick.get(end), comparison.sickness(*end)) else { continue };
            // A host that is sick already stays so while it has its fault, even without accusers. After its
            // limit has risen, the rest may be that of its whole pool.
            let has_risen = matches!(
                (known.map(|it| it.fault), found.fault),
                (Some(Fault::Limit { largest: before, is_exact: true }), Fault::Limit { largest, .. }) if largest > before
            );
            if known.is_some() && !has_risen || comparison.is_to_blame(*end) {
                sick.insert(*end, Sickness { since: known.unwrap_or(&found).since, ..found });
            } else if has_risen && self.loses_nothing(*end) {
                self.healed.insert(*end);
            }
        }
        let is_unexplained = |pair: &Pair| !pair.iter().any(|end| sick.contains_key(end));
        let culprits = comparison.culprits(is_unexplained);
        self.suspects = comparison
            .by_end
            .keys()
            .copied()
            .filter(|end| comparison.is_suspect(*end, is_unexplained))
            .collect();
        for end in Vec::from_iter(self.sick.keys().copied().filter(|end| !sick.contains_key(end))) {
            self.drop_blame(end, now);
        }
        self.sick = sick;
        self.paths.iter_mut().for_each(|(pair, path)| path.culprit = culprits.get(pair).copied());
    }

    /// Stops blaming a host, since one of its paths has healed. Its record ends too, unless packets are still
    /// lost: a port can have a second defect, and further tests must then decide.
    pub(super) fn recover(&mut self, end: End, now: Tick) {
        if self.sick.contains_key(&end) && self.loses_nothing(end) {
            self.healed.insert(end);
        }
        self.drop_blame(end, now);
    }

    fn loses_nothing(&self, end: End) -> bool {
        self.paths.iter().all(|(pair, path)| !pair.contains(&end) || !path.history.has_recent_loss())
    }

    /// Stops blaming a host. Its paths lose their history, so that their old losses blame nobody else.
    /// They may still have a fault, so `verify` waits for their next result.
    fn drop_blame(&mut self, end: End, now: Tick) {
        if self.sick.remove(&end).is_none() {
            return;
        }
        for (pair, path) in self.paths.iter_mut().filter(|(pair, _)| pair.contains(&end)) {
            if !pair.iter().any(|end| self.sick.contains_key(end)) {
                path.history = PathHistory::default();
                path.asked_at = Some(now);
            }
        }
    }

    pub(crate) fn has_sick_end(&self, pair: &Pair) -> bool {
        pair.iter().any(|end| self.sick.contains_key(end))
    }
}

/// The histories of all paths, indexed for comparing them.
struct PathComparison<'a> {
    state: &'a NetworkState,
    /// The paths of each end, with their other end.
    by_end: BTreeMap<End, Vec<(End, &'a PathHistory)>>,
    /// The paths inside each pool, and over each link.
    by_area: BTreeMap<Culprit, Vec<(Pair, &'a PathHistory)>>,
}

impl<'a> PathComparison<'a> {
    fn of(state: &'a NetworkState, paths: impl Iterator<Item = (Pair, &'a PathHistory)>) -> Self {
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

    /// The peers to which `end` has a path that is clearly better than `bad`.
    fn better_peers(&self, end: End, bad: &PathHistory) -> impl Iterator<Item = End> {
        self.by_end[&end].iter().filter(|(_, path)| path.is_better_than(bad)).map(|(peer, _)| *peer)
    }

    /// The merged faults of an end's paths. If it has peers in its own pool, only the paths to them count,
    /// since a link between pools may add its own loss.
    fn sickness(&self, end: End) -> Option<Sickness> {
        let is_alone_in_pool = self.is_alone_in_pool(end);
        let paths =
            self.by_end[&end].iter().filter(|(peer, _)| is_alone_in_pool || self.share_pool(end, *peer));
        let mut paths = Vec::from_iter(paths.filter(|(_, path)| path.fault().is_some()));
        // A limit is the host's own if the peer passes more to others. The rest may be those of its peers.
        let is_own = |(peer, path): &&(End, &PathHistory)| {
            limit_of(path).is_none() || self.better_peers(*peer, path).next().is_some()
        };
        if paths.iter().any(is_own) {
            paths.retain(is_own);
        }
        let all = paths.into_iter().filter_map(|(peer, path)| {
            let fault = path.fault()?.seen_from(end < *peer);
            Some(Sickness { fault, since: path.troubled_since()?, measured_at: path.measured_at()? })
        });
        all.reduce(|one, other| Sickness {
            fault: one.fault.merge(other.fault),
            since: one.since.min(other.since),
            measured_at: one.measured_at.max(other.measured_at),
        })
    }

    /// Whether all measured paths of an end lead to other pools.
    fn is_alone_in_pool(&self, end: End) -> bool {
        !self.by_end[&end].iter().any(|(peer, _)| self.share_pool(end, *peer))
    }

    /// Whether an end has enough accusers to be sick: the first two rows of the module's table.
    fn is_to_blame(&self, end: End) -> bool {
        let is_alone_in_pool = self.is_alone_in_pool(end);
        // A path that avoids the link to the host's pool says nothing about the host.
        let is_comparable = |peer: End, witness: End| match is_alone_in_pool {
            true => !self.share_pool(peer, witness),
            false => self.share_pool(end, peer) || self.share_pool(end, witness),
        };
        let accusers = Vec::from_iter(self.by_end[&end].iter().filter(|(peer, path)| {
            path.fault().is_some() && self.better_peers(*peer, path).any(|it| is_comparable(*peer, it))
        }));
        let [(first, bad), _, ..] = accusers[..] else { return false };
        let has_vote = |peer: &End| is_alone_in_pool || self.share_pool(end, *peer);
        let votes_against = accusers.iter().filter(|(peer, _)| has_vote(peer)).count();
        let is_one_link = is_alone_in_pool && accusers.iter().all(|(peer, _)| self.share_pool(*first, *peer));
        votes_against > self.better_peers(end, bad).filter(has_vote).count() && !is_one_link
    }

    /// Whether an end has several troubled paths inside its pool that no sick host explains. The
    /// examination of a limit ends with its search.
    fn is_suspect(&self, end: End, is_unexplained: impl Fn(&Pair) -> bool) -> bool {
        let troubled = self.by_end[&end]
            .iter()
            .filter(|(_, path)| path.troubled_since().is_some() && !path.has_only_known_limit());
        troubled.filter(|(peer, _)| self.share_pool(end, *peer) && is_unexplained(&[end, *peer])).count() > 1
    }

    /// What is to blame for each fault that no sick host explains: the last four rows of the module's table.
    fn culprits(&self, is_unexplained: impl Fn(&Pair) -> bool) -> BTreeMap<Pair, Culprit> {
        let mut culprits = BTreeMap::new();
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (area, paths) in &self.by_area {
            // Loss and each limit have their own cause.
            for bad in paths.iter().filter(|(pair, path)| path.fault().is_some() && is_unexplained(pair)) {
                groups.entry((area, limit_of(bad.1))).or_default().push(bad);
            }
        }
        for ((area, limit), bad) in groups {
            let (paths, (_, example)) = (&self.by_area[area], bad[0]);
            // A path with a further fault still has the limit.
            let alike =
                limit.map_or(bad.len(), |it| paths.iter().filter(|(_, path)| path.drops(it + 1)).count());
            // An end is a host with one transport and encapsulation. Only paths of the same ends compare.
            let ends = BTreeSet::from_iter(bad.iter().flat_map(|(pair, _)| pair));
            let mut near = paths.iter().filter(|(pair, _)| pair.iter().any(|end| ends.contains(end)));
            let is_everywhere = (matches!(area, Culprit::Link(_)) || alike >= MIN_PATHS_TO_BLAME_POOL)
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

/// The largest payload that passes, if the path's fault is a limit.
fn limit_of(path: &PathHistory) -> Option<u16> {
    match path.fault()? {
        Fault::Limit { largest, .. } => Some(largest),
        Fault::Loss(_) => None,
    }
}
