//! The recent results of one path, and whether they show a fault.
//!
//! A *test* sends a few bursts of frames over a path in both directions, and counts what arrives. A path has
//! two degrees of failure:
//!
//! | state | begins | ends |
//! |---|---|---|
//! | *troubled* | any packet is lost | after [`CLEAN_AFTER_TROUBLE`] packets without a loss |
//! | *fault* | three tests show loss, or an MTU limit | the loss stops, or frames of full size pass again |
//!
//! A troubled path gets more test packets. A fault raises an alarm and may move a center, so it needs
//! several tests: a failover or a short stall of a switch spoils a single one.
//!
//! Large packets are also judged by their own share. If one of 16 routes drops them, it stops a sixteenth of
//! all TCP connections, however many small packets pass.
//!
//! Duplicates are neither trouble nor a fault: nothing is lost, so no role needs to move.

use std::{
    collections::VecDeque,
    fmt,
    iter::Sum,
    ops::{Add, RangeInclusive},
};

use super::{
    Volley,
    arrivals::Arrivals,
    limit::MtuSearch,
    round::{FRAMES_PER_BURST, MIN_PAYLOAD},
};
use crate::base::{tick::Tick, timing};

/// The number of tests that a path remembers. For a watched path, that is 1,024 packets in each direction.
/// With fewer, slight loss might never add up to [`MIN_LOST_PACKETS`]. With more, old results would hide a
/// change for longer.
const REMEMBERED_TESTS: usize = 16;
/// The number of tests that must show a loss or an MTU limit before it is a fault. A failover or a stall of a
/// switch spoils one test. Each further test delays the replacement of a sick center by a round.
pub(super) const MIN_TESTS_FOR_FAULT: usize = 3;
/// The number of tests after which a path without a fault is known to work. They have at least
/// [`CLEAN_AFTER_TROUBLE`] packets.
const CONCLUSIVE_TESTS: usize = 12;
/// The packets that one direction must lose for a fault, apart from those of its worst test. A test has so
/// few packets that a single loss exceeds [`FAULT_PER_MILLE`]. A higher value would find slight loss later.
const MIN_LOST_PACKETS: u32 = 4;
/// The loss in one direction at which a fault begins: 1 %. That is half of the 2 % that leave TCP a tenth of
/// its rate (ADR 59). A lower value would move centers for loss that does less harm.
const FAULT_PER_MILLE: u32 = 10;
/// The loss below which a fault ends: 0.4 %. The gap to [`FAULT_PER_MILLE`] keeps a path near that threshold
/// from flapping.
const HEALED_PER_MILLE: u32 = 4;
/// The loss at a saturated host from which operators get a warning: 2 %. A full queue loses packets by
/// design, so a lower value would warn of more ordinary load.
const CONGESTED_PER_MILLE: u32 = 20;
/// The packets in a row, of both directions together, that must arrive before a path is no longer troubled. A
/// path that loses 2 % would have lost 8 of them. A higher value would prolong the extra tests.
const CLEAN_AFTER_TROUBLE: u32 = 384;
/// The large packets that must be among those, if only large ones were lost. A path that drops one of 16 in
/// one direction would have lost 6 of them. Only paths between pools send so few that this takes longer.
const LARGE_AFTER_TROUBLE: u32 = 192;
/// The packets in a row, of both directions together, that must arrive before a fault ends. A path that loses
/// 2 % would have lost 20 of them. A higher value would prolong the alarm after a repair.
const CLEAN_AFTER_FAULT: u32 = 1024;
/// A path can be clearly better than a lossy one only if it has carried so many packets that, at the same
/// rate, it would have lost this many. With fewer, a bad path could look good by chance. With more, blame
/// would take longer.
const MIN_EXPECTED_LOSSES: u32 = 10;
/// A clearly better path has lost at most the expected number of packets divided by this. A lower value would
/// blame a host where all paths lose some. A higher one would reject a witness for a stray loss.
const BETTER_FACTOR: u32 = 6;
/// The largest payload that fits into an OpenFlow message beside its actions.
const MAX_PAYLOAD: u16 = 64_000;

/// The test packets of one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PacketCount {
    pub sent: u32,
    pub lost: u32,
}

/// A lasting defect of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The path loses a share of its packets. The counts are those from its first end, and towards it. They
    /// cover only large packets if small ones fare much better.
    Loss([PacketCount; 2]),
    /// An MTU limit: no frame with a payload above `largest` passes. Until the search has ended (`is_exact`),
    /// the real limit may be lower.
    Limit { largest: u16, is_exact: bool },
}

/// The recent tests of one path, and the trouble or fault that they show.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PathHistory {
    /// Oldest first.
    samples: VecDeque<TestResult>,
    /// When the first test of the present trouble began. `None` while the path is clean.
    troubled_since: Option<Tick>,
    /// The packets of both directions since the last test with a loss.
    clean_packets: u32,
    /// The proof of [`Fault::Loss`], while that fault lasts.
    lossy: Option<LastingLoss>,
    /// Set while small frames pass and large ones do not.
    limit: Option<MtuSearch>,
}

/// What one test of a path has shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TestResult {
    at: Tick,
    /// The packets of each direction, without those above an MTU limit.
    counts: [PacketCount; 2],
    /// The part of `counts` that is larger than the shortest frame.
    large: [PacketCount; 2],
    /// Whether more packets have arrived than were ever sent.
    has_duplicates: bool,
    /// The largest payload that has arrived in both directions.
    largest: u16,
    /// Whether an end was saturated, so that a full queue may explain the loss.
    is_under_load: bool,
}

/// The packets that a share of loss refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sizes {
    All,
    Large,
}

/// Loss in several tests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LastingLoss {
    sizes: Sizes,
    counts: [PacketCount; 2],
}

impl PathHistory {
    pub fn measured_at(&self) -> Option<Tick> {
        self.samples.back().map(|sample| sample.at)
    }

    /// Whether the path has had enough tests to show any fault.
    pub fn is_conclusive(&self) -> bool {
        self.samples.len() >= CONCLUSIVE_TESTS
    }

    /// Whether enough tests have found no fault, and the latest ones no loss. Slight loss can take more than
    /// [`CONCLUSIVE_TESTS`] to become a fault.
    pub(super) fn is_proven_clean(&self) -> bool {
        self.is_conclusive() && self.fault().is_none() && !self.has_recent_loss()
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
        self.limit.is_some_and(MtuSearch::is_new)
    }

    /// The packets of each direction during the present trouble. Without trouble, those since the last loss.
    pub fn counts(&self) -> [PacketCount; 2] {
        match (self.lossy, self.troubled_since) {
            (Some(loss), _) => loss.counts,
            (None, Some(since)) => total(self.since(since), Sizes::All),
            (None, None) => total(self.since_last_loss(), Sizes::All),
        }
    }

    pub fn fault(&self) -> Option<Fault> {
        self.lossy.map(|loss| Fault::Loss(loss.counts)).or_else(|| self.limit?.fault())
    }

    /// Whether the fault is a loss of large packets, while small ones fare much better.
    pub fn loses_large_packets(&self) -> bool {
        self.lossy.is_some_and(|loss| loss.sizes == Sizes::Large)
    }

    /// The lasting loss of a path with a saturated end.
    pub fn congestion(&self) -> Option<[PacketCount; 2]> {
        let samples = self.since(self.troubled_since?);
        let loss = lasting_loss(samples.clone(), CONGESTED_PER_MILLE)?;
        samples.clone().any(|it| it.is_under_load).then_some(loss.counts)
    }

    /// Whether several recent tests have had duplicates. A switch that floods for a moment spoils one.
    pub fn has_duplicates(&self) -> bool {
        self.tests_with_duplicates() >= MIN_TESTS_FOR_FAULT
    }

    /// Whether duplicates may hide lost packets in the next test.
    pub(super) fn expects_duplicates(&self) -> bool {
        self.tests_with_duplicates() > 0
    }

    /// Whether the only trouble is an MTU limit whose search has ended. Further tests would show nothing new.
    pub(super) fn has_only_known_limit(&self) -> bool {
        self.limit.is_some_and(|limit| !limit.is_new()) && self.lossy.is_none() && !self.has_recent_loss()
    }

    /// Whether a test has lost packets, and too few have arrived since to rule out lasting loss.
    pub(super) fn has_recent_loss(&self) -> bool {
        self.clean_packets < CLEAN_AFTER_TROUBLE && self.samples.iter().any(TestResult::has_loss)
    }

    /// Whether more large frames would tell more: the path is not known to lose small ones too.
    pub(super) fn needs_large_frames(&self) -> bool {
        self.lossy.is_none() || self.loses_large_packets()
    }

    /// Whether this path has clearly been free of the other path's fault since the other's trouble began. A
    /// path with a higher limit is better than one with a lower limit.
    pub(super) fn is_better_than(&self, other: &Self) -> bool {
        let Some(since) = other.troubled_since else { return false };
        let Some(LastingLoss { sizes, counts }) = other.lossy else {
            let passes = |limit: MtuSearch| {
                self.samples.back().is_some_and(|it| it.at >= limit.since && it.largest >= limit.dropped())
            };
            return other.limit.is_some_and(passes);
        };
        let [bad, own] = [counts, total(self.since(since), sizes)].map(|[there, back]| there + back);
        // The other path was singled out for its loss, so two standard deviations of it may be chance.
        let expected = own.sent * bad.lost.saturating_sub((4 * bad.lost).isqrt()) / bad.sent;
        self.lossy.is_none() && expected >= MIN_EXPECTED_LOSSES && own.lost * BETTER_FACTOR <= expected
    }

    /// One burst of the next test. Full frames come first, so that a full queue does not look like a limit.
    pub(super) fn volleys(&self, size: u16, full: u32) -> Vec<Volley> {
        let size = size.min(MAX_PAYLOAD);
        match self.limit.filter(|limit| limit.passes < size) {
            Some(limit) => limit.volleys(size),
            None => vec![
                Volley { size, copies: full },
                Volley { size: MIN_PAYLOAD, copies: FRAMES_PER_BURST - full },
            ],
        }
    }

    /// Records a test. The caller ensures that some packets have arrived in both directions.
    pub(super) fn add(&mut self, directions: &[Arrivals; 2], at: Tick) {
        let was_known = self.has_only_known_limit();
        // With duplicates, a surplus does not prove that a missed packet has arrived.
        if !self.expects_duplicates() {
            for (direction, arrivals) in directions.iter().enumerate() {
                arrivals.late.iter().for_each(|(size, late)| self.take_back(direction, *size, *late));
            }
        }
        let largest_of = |all: &Arrivals| {
            all.counts.iter().filter(|(_, it)| it.lost < it.sent).map(|(size, _)| *size).max()
        };
        let largest = directions.iter().filter_map(largest_of).min().unwrap_or(0);
        let within = |sizes: RangeInclusive<u16>| -> [PacketCount; 2] {
            directions.each_ref().map(|all| {
                all.counts.iter().filter(|(size, _)| sizes.contains(size)).map(|(_, it)| *it).sum()
            })
        };
        let mut counted = largest;
        match directions[0].counts.iter().map(|(size, _)| *size).filter(|size| *size > largest).min() {
            None => self.limit = None,
            // With that much loss, the large frames may have been unlucky.
            Some(_) if within(0..=largest).iter().any(|it| it.lost * 2 > it.sent) => counted = u16::MAX,
            Some(fails) => self.limit = Some(MtuSearch::after(self.limit, largest, fails, at)),
        }
        let sample = TestResult {
            at,
            counts: within(0..=counted),
            large: within(MIN_PAYLOAD + 1..=counted),
            has_duplicates: directions.iter().any(|it| it.has_duplicates),
            largest,
            is_under_load: false,
        };
        self.clean_packets = if sample.has_loss() {
            0
        } else {
            self.clean_packets.saturating_add((sample.counts[0] + sample.counts[1]).sent)
        };
        // A known limit may last for months. Further trouble on its path is new, and needs its own blame.
        if was_known && (sample.has_loss() || self.has_new_limit()) {
            self.troubled_since = None;
        }
        if sample.has_loss() || self.limit.is_some() {
            self.troubled_since.get_or_insert(at);
        }
        if self.samples.len() == REMEMBERED_TESTS {
            self.samples.pop_front();
        }
        self.samples.push_back(sample);
    }

    /// Judges the loss after a test. `is_saturated` is `None` while the traffic of an end is unknown.
    pub(super) fn conclude(&mut self, is_saturated: Option<bool>, now: Tick) {
        let Some(since) = self.troubled_since else { return };
        if is_saturated == Some(true) {
            // Traffic is known only afterwards.
            self.samples.iter_mut().for_each(|sample| sample.is_under_load = true);
        }
        let sizes = self.lossy.map_or(Sizes::All, |loss| loss.sizes);
        let is_slight = |it: &PacketCount| {
            it.sent * 2 >= CLEAN_AFTER_FAULT && it.lost * 1000 < it.sent * HEALED_PER_MILLE
        };
        if self.clean_packets >= CLEAN_AFTER_FAULT || total(self.since(since), sizes).iter().all(is_slight) {
            self.lossy = None;
        } else if self.clean_packets == 0 && (is_saturated.is_some() || since + timing::TRAFFIC_KNOWN <= now)
        {
            self.lossy = lasting_loss(self.since(since).filter(|it| !it.is_under_load), FAULT_PER_MILLE)
                .or(self.lossy);
        }
        if self.lossy.is_none() && self.limit.is_none() && self.is_clean_again() {
            self.troubled_since = None;
        }
    }

    fn is_clean_again(&self) -> bool {
        let last_loss = self.samples.iter().rfind(|sample| sample.has_loss());
        let was_of_large =
            last_loss.is_some_and(|it| it.counts.map(|all| all.lost) == it.large.map(|large| large.lost));
        let [there, back] = total(self.since_last_loss(), Sizes::Large);
        self.clean_packets >= CLEAN_AFTER_TROUBLE
            && (!was_of_large || (there + back).sent >= LARGE_AFTER_TROUBLE)
    }

    /// Takes back the latest losses of packets of this size, which the switch has now counted.
    fn take_back(&mut self, direction: usize, size: u16, mut late: u32) {
        for sample in self.samples.iter_mut().rev() {
            let (all, large) = (&mut sample.counts[direction].lost, &mut sample.large[direction].lost);
            let found = late.min(if size > MIN_PAYLOAD { *large } else { *all - *large });
            *large -= if size > MIN_PAYLOAD { found } else { 0 };
            *all -= found;
            late -= found;
        }
    }

    fn tests_with_duplicates(&self) -> usize {
        self.samples.iter().filter(|sample| sample.has_duplicates).count()
    }

    fn since(&self, since: Tick) -> impl Iterator<Item = &TestResult> + Clone {
        self.samples.iter().filter(move |sample| sample.at >= since)
    }

    fn since_last_loss(&self) -> impl Iterator<Item = &TestResult> + Clone {
        self.samples.iter().rev().take_while(|sample| !sample.has_loss())
    }
}

fn total<'a>(samples: impl Iterator<Item = &'a TestResult> + Clone, sizes: Sizes) -> [PacketCount; 2] {
    [0, 1].map(|direction| samples.clone().map(|sample| sample.of(sizes)[direction]).sum())
}

/// The total of the samples, if several of them have loss, and one direction loses at least `per_mille` even
/// without its worst sample. Only large packets count if small ones fare clearly better.
fn lasting_loss<'a>(
    samples: impl Iterator<Item = &'a TestResult> + Clone,
    per_mille: u32,
) -> Option<LastingLoss> {
    let [all, large] = [Sizes::All, Sizes::Large]
        .map(|sizes| total(samples.clone(), sizes).into_iter().sum::<PacketCount>());
    let small = PacketCount { sent: all.sent - large.sent, lost: all.lost - large.lost };
    let spares_small = small.lost * BETTER_FACTOR * large.sent < large.lost * small.sent;
    let sizes = if spares_small { Sizes::Large } else { Sizes::All };
    let counts = total(samples.clone(), sizes);
    let is_lossy = |direction: usize| {
        let worst = samples.clone().map(|sample| sample.of(sizes)[direction].lost).max().unwrap_or(0);
        let lost = counts[direction].lost - worst;
        lost >= MIN_LOST_PACKETS && lost * 1000 >= counts[direction].sent * per_mille
    };
    let is_repeated = samples.clone().filter(|sample| sample.has_loss()).count() >= MIN_TESTS_FOR_FAULT;
    (is_repeated && (is_lossy(0) || is_lossy(1))).then_some(LastingLoss { sizes, counts })
}

impl TestResult {
    fn has_loss(&self) -> bool {
        self.counts.iter().any(|count| count.lost > 0)
    }

    fn of(&self, sizes: Sizes) -> [PacketCount; 2] {
        match sizes {
            Sizes::All => self.counts,
            Sizes::Large => self.large,
        }
    }
}

impl Fault {
    /// Whether the fault harms a network whose frames have up to this payload.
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
            (
                Self::Limit { largest: one, is_exact: true },
                Self::Limit { largest: other, is_exact: true },
            ) => Self::Limit { largest: one.min(other), is_exact: true },
            (Self::Loss(_) | Self::Limit { is_exact: true, .. }, Self::Limit { .. }) => self,
            (Self::Limit { .. }, _) => other,
        }
    }
}

impl PacketCount {
    /// The lost share, from 0 to 1.
    pub fn ratio(self) -> f64 {
        f64::from(self.lost) / f64::from(self.sent.max(1))
    }
}

impl fmt::Display for PacketCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1} %", self.ratio() * 100.0)
    }
}

impl Add for PacketCount {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { sent: self.sent + other.sent, lost: self.lost + other.lost }
    }
}

impl Sum for PacketCount {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), Add::add)
    }
}
