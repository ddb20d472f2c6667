//! The recent results of one path, and whether they show a fault.
//!
//! Any lost packet makes a path *troubled*, so that it gets more packets. Only loss in several tests is a
//! fault: a failover or a hiccup of a switch spoils one.

use std::{collections::VecDeque, fmt, iter::Sum, ops::Add};

use super::Volley;
use crate::base::{tick::Tick, timing};

/// The tests that are remembered.
const WINDOW: usize = 16;
/// A fault must show in so many of them.
const LEAST_TESTS: usize = 3;
/// Loss needs so many lost packets in one direction, apart from those of the worst test.
const LEAST_LOST: u32 = 4;
/// Losses in parts of a thousand: where a fault begins, where it ends, and where loss from load is reported.
const LOSSY: u32 = 10;
const HEALED: u32 = 4;
const CONGESTED: u32 = 20;
/// So many packets in a row end the trouble, or a fault. At 2 %, they would have lost 8 and 20.
const CLEAN_AFTER_TROUBLE: u32 = 384;
const CLEAN_AFTER_FAULT: u32 = 1024;
/// A clearly better path would have lost this many packets if it were as bad, and has lost a sixth at most.
const EXPECTED_LOSS: u32 = 10;
const BETTER_FACTOR: u32 = 6;
/// The frames of one burst.
const BURST: u32 = 16;
/// The payload of the shortest Ethernet frame.
const SMALLEST: u16 = 46;
/// The most that fits into an OpenFlow message beside its actions.
const LARGEST: u16 = 64_000;
/// One test divides the range of a limit into so many parts. Loss may keep the search from ending.
const SEARCH_STEPS: u32 = 12;
const MOST_SEARCHES: usize = 6;

/// The test packets of one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Count {
    pub sent: u32,
    pub lost: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// From the first end of the path, and towards it.
    Loss([Count; 2]),
    /// No frame with a larger payload passes.
    Limit { largest: u16, is_exact: bool },
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct History {
    /// Oldest first.
    samples: VecDeque<Sample>,
    troubled_since: Option<Tick>,
    /// The packets since the last test with a loss.
    clean: u32,
    /// The evidence for [`Fault::Loss`].
    lossy: Option<[Count; 2]>,
    limit: Option<Limit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Sample {
    at: Tick,
    /// Without the packets above a limit.
    counts: [Count; 2],
    /// The largest payload that has arrived in both directions.
    largest: u16,
    is_under_load: bool,
}

/// The search for the largest payload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Limit {
    passes: u16,
    fails: u16,
    /// The tests in a row without a frame of full size.
    tests: usize,
}

impl History {
    pub fn measured_at(&self) -> Option<Tick> {
        self.samples.back().map(|sample| sample.at)
    }

    pub fn troubled_since(&self) -> Option<Tick> {
        self.troubled_since
    }

    /// The largest payload that has passed in the last test.
    pub fn largest(&self) -> Option<u16> {
        self.samples.back().map(|sample| sample.largest)
    }

    /// Whether the last test has shown a limit below this payload, which need not be a fault yet.
    pub fn drops(&self, size: u16) -> bool {
        self.limit.is_some_and(|limit| limit.passes < size)
    }

    /// Whether a limit has just appeared, so that its blame is still open.
    pub fn has_new_limit(&self) -> bool {
        self.limit.is_some_and(|limit| limit.tests < MOST_SEARCHES)
    }

    /// The packets of the present trouble, or else those since the last.
    pub fn counts(&self) -> [Count; 2] {
        self.lossy.unwrap_or_else(|| match self.troubled_since {
            Some(since) => total(self.since(since)),
            None => total(self.samples.iter().rev().take_while(|sample| !sample.has_loss())),
        })
    }

    pub fn fault(&self) -> Option<Fault> {
        let limit = self.limit.filter(|limit| limit.tests >= LEAST_TESTS).map(|limit| {
            let is_exact = limit.fails == limit.passes + 1 || limit.tests >= MOST_SEARCHES;
            Fault::Limit { largest: if is_exact { limit.passes } else { limit.fails - 1 }, is_exact }
        });
        self.lossy.map(Fault::Loss).or(limit)
    }

    /// The lasting loss of a path with a saturated end.
    pub fn congestion(&self) -> Option<[Count; 2]> {
        let samples = self.since(self.troubled_since?);
        lasting_loss(samples.clone(), CONGESTED).filter(|_| samples.clone().any(|it| it.is_under_load))
    }

    /// Whether this path has clearly been free of the other's fault, while that had it.
    pub(super) fn is_better_than(&self, other: &Self) -> bool {
        let Some(since) = other.troubled_since else { return false };
        let Some(counts) = other.lossy else {
            return self
                .since(since)
                .last()
                .zip(other.limit)
                .is_some_and(|(it, limit)| self.limit.is_none() && it.largest >= limit.fails);
        };
        let [bad, own] = [counts, total(self.since(since))].map(|[there, back]| there + back);
        // The other path was singled out for its loss, so two standard deviations of it may be chance.
        let expected = own.sent * bad.lost.saturating_sub((4 * bad.lost).isqrt()) / bad.sent;
        self.lossy.is_none() && expected >= EXPECTED_LOSS && own.lost * BETTER_FACTOR <= expected
    }

    /// One burst of the next test. Full frames come first, so that a full queue does not look like a limit.
    pub(super) fn volleys(&self, size: u16, full: u32) -> Vec<Volley> {
        let size = size.min(LARGEST);
        let Some(Limit { passes, fails, .. }) = self.limit.filter(|limit| limit.passes < size) else {
            return vec![Volley { size, copies: full }, Volley { size: SMALLEST, copies: BURST - full }];
        };
        let step = |number| u16::try_from(u32::from(fails - passes) * number / SEARCH_STEPS).unwrap_or(0);
        let between = (0..=SEARCH_STEPS).map(|number| (passes + step(number)).min(size));
        let others = [SMALLEST].into_iter().chain(between).map(|size| Volley { size, copies: 1 });
        [Volley { size, copies: 2 }].into_iter().chain(others).collect()
    }

    /// Adds a test: the payloads with their packets, for each direction. Some have arrived in both.
    pub(super) fn add(&mut self, directions: &[Vec<(u16, Count)>; 2], at: Tick) {
        let largest_of = |all: &Vec<(u16, Count)>| {
            all.iter().filter(|(_, it)| it.lost < it.sent).map(|(size, _)| *size).max()
        };
        let largest = directions.iter().filter_map(largest_of).min().unwrap_or(0);
        let up_to = |limit: u16| -> [Count; 2] {
            directions
                .each_ref()
                .map(|all| all.iter().filter(|(size, _)| *size <= limit).map(|(_, it)| *it).sum())
        };
        let mut counts = up_to(largest);
        match directions[0].iter().map(|(size, _)| *size).filter(|size| *size > largest).min() {
            None => self.limit = None,
            // With that much loss, the large frames may have been unlucky.
            Some(_) if counts.iter().any(|it| it.lost * 2 > it.sent) => counts = up_to(u16::MAX),
            Some(fails) => {
                self.limit =
                    Some(Limit { passes: largest, fails, tests: self.limit.map_or(0, |it| it.tests) + 1 });
            }
        }
        let sample = Sample { at, counts, largest, is_under_load: false };
        self.clean =
            if sample.has_loss() { 0 } else { self.clean.saturating_add((counts[0] + counts[1]).sent) };
        if sample.has_loss() || self.limit.is_some() {
            self.troubled_since.get_or_insert(at);
        }
        if self.samples.len() == WINDOW {
            self.samples.pop_front();
        }
        self.samples.push_back(sample);
    }

    /// A switch has counted late, so the packets that seemed lost may have arrived.
    pub(super) fn distrust(&mut self) {
        self.samples.retain(|sample| !sample.has_loss());
        self.limit.take_if(|limit| limit.tests < LEAST_TESTS);
    }

    /// Judges the loss after a test. `is_saturated` is `None` while the traffic of an end is unknown.
    pub(super) fn conclude(&mut self, is_saturated: Option<bool>, now: Tick) {
        let Some(since) = self.troubled_since else { return };
        if is_saturated == Some(true) {
            // Traffic is known only afterwards.
            self.samples.iter_mut().for_each(|sample| sample.is_under_load = true);
        }
        let is_slight = |it: &Count| it.sent * 2 >= CLEAN_AFTER_FAULT && it.lost * 1000 < it.sent * HEALED;
        if self.clean >= CLEAN_AFTER_FAULT || total(self.since(since)).iter().all(is_slight) {
            self.lossy = None;
        } else if self.clean == 0 && (is_saturated.is_some() || since + timing::TRAFFIC_KNOWN <= now) {
            self.lossy = lasting_loss(self.since(since).filter(|it| !it.is_under_load), LOSSY).or(self.lossy);
        }
        if self.lossy.is_none() && self.limit.is_none() && self.clean >= CLEAN_AFTER_TROUBLE {
            self.troubled_since = None;
        }
    }

    fn since(&self, since: Tick) -> impl Iterator<Item = &Sample> + Clone {
        self.samples.iter().filter(move |sample| sample.at >= since)
    }
}

fn total<'a>(samples: impl Iterator<Item = &'a Sample> + Clone) -> [Count; 2] {
    [0, 1].map(|direction| samples.clone().map(|sample| sample.counts[direction]).sum())
}

/// The total of the samples, if one direction keeps losing this much.
fn lasting_loss<'a>(samples: impl Iterator<Item = &'a Sample> + Clone, per_mille: u32) -> Option<[Count; 2]> {
    let counts = total(samples.clone());
    let is_lossy = |direction: usize| {
        let worst = samples.clone().map(|sample| sample.counts[direction].lost).max().unwrap_or(0);
        let lost = counts[direction].lost - worst;
        lost >= LEAST_LOST && lost * 1000 >= counts[direction].sent * per_mille
    };
    let is_repeated = samples.clone().filter(|sample| sample.has_loss()).count() >= LEAST_TESTS;
    (is_repeated && (is_lossy(0) || is_lossy(1))).then_some(counts)
}

impl Sample {
    fn has_loss(&self) -> bool {
        self.counts.iter().any(|count| count.lost > 0)
    }
}

impl Fault {
    /// Whether frames with up to this payload suffer from it.
    pub fn affects(self, size: u16) -> bool {
        match self {
            Self::Loss(_) => true,
            Self::Limit { largest, .. } => largest < size,
        }
    }

    /// The fault of a path, as one of its hosts sees it.
    pub fn seen_from(self, is_first_end: bool) -> Self {
        match self {
            Self::Loss([there, back]) if !is_first_end => Self::Loss([back, there]),
            Self::Loss(_) | Self::Limit { .. } => self,
        }
    }

    /// The summary of two paths with one cause.
    pub fn merge(self, other: Self) -> Self {
        match (self, other) {
            (Self::Loss(one), Self::Loss(other)) => Self::Loss([one[0] + other[0], one[1] + other[1]]),
            (Self::Loss(_) | Self::Limit { is_exact: true, .. }, Self::Limit { .. }) => self,
            (Self::Limit { .. }, _) => other,
        }
    }
}

impl Count {
    /// The lost share, from 0 to 1.
    pub fn ratio(self) -> f64 {
        f64::from(self.lost) / f64::from(self.sent.max(1))
    }
}

impl fmt::Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1} %", self.ratio() * 100.0)
    }
}

impl Add for Count {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { sent: self.sent + other.sent, lost: self.lost + other.lost }
    }
}

impl Sum for Count {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), Add::add)
    }
}
