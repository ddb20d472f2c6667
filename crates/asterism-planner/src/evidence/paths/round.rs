//! Plans one round of tests within the budget, and takes its result.
//!
//! A round has [`SLOTS`] slots. In each, a host sends at most one burst of 16 frames, and receives at most
//! one. So the leaves of a star never fill a queue of its center. Paths that find no slot come first in the
//! next round, which samples large stars and meshes.
//!
//! A link between pools may be slow, and tests that fill it would cause the loss that they report. So it also
//! takes one burst in a slot, and that has only one frame of full size.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use asterism_model::{HostId, NetworkState, PoolLink, PrivateNetwork, TunnelKind, path_bridge::TrafficLevel};
use serde::{Deserialize, Serialize};

use super::{Count, End, Pair, PathTable, ordered, pair_of};
use crate::{
    base::{tick::Tick, timing},
    layout::participants::Participants,
};

const SLOTS: u32 = 24;
/// A closely watched path between pools leaves these slots free.
const ODD_SLOTS: u32 = 0xaaaa_aaaa;
/// The frames of full size in a burst inside a pool: as many as TCP sends at its start. A bad cable loses
/// them more often than small ones.
const FULL_FRAMES: u32 = 10;
/// The bursts in each direction of a path that is watched closely. Other paths get one.
const CLOSE_BURSTS: usize = 4;
/// The closely watched paths of one host. They leave a third of its slots to the others.
const MOST_CLOSE: usize = 4;
/// Beyond this number of paths, the leader saves its CPU time: those without trouble take turns.
const MANY_PATHS: usize = 256;
/// A host then tests one in so many of its paths in a round, and at least so many. So each round has
/// packets from each center.
const SAMPLING: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Round {
    /// When it was planned. Its result repeats this.
    pub began: Tick,
    pub tests: Vec<Test>,
    /// Whether a change or a move waits for its result.
    pub is_awaited: bool,
    /// The hosts whose traffic the result should tell.
    pub traffic_of: BTreeSet<HostId>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Test {
    /// From the first end of the path, and towards it.
    pub directions: [Direction; 2],
    /// The frames of one burst.
    pub volleys: Vec<Volley>,
    pub is_encrypted: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Direction {
    pub from: End,
    pub to: End,
    /// The address of `to`, or that of its NAT.
    pub destination: IpAddr,
    pub kind: TunnelKind,
    /// When to send a burst, in units of [`timing::TEST_SLOT`].
    pub slots: Vec<u32>,
}

/// Equal frames, which the receiver counts together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Volley {
    /// The bytes after the Ethernet header.
    pub size: u16,
    pub copies: u32,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PathNews {
    /// A host's bridge has called the leader.
    Called(HostId),
    HungUp(HostId),
    Counted(Counted),
}

/// The result of a [`Round`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Counted {
    pub began: Tick,
    /// By test, direction and volley: the frames that have arrived since the last result. `None` unless both
    /// switches have confirmed each step.
    pub arrived: Vec<Option<[Vec<u32>; 2]>>,
    /// As far as it is known yet.
    pub traffic: Vec<(HostId, TrafficLevel)>,
}

impl Direction {
    /// The frames of a volley in all bursts.
    pub fn sent(&self, volley: &Volley) -> u32 {
        self.slots.iter().map(|_| volley.copies).sum()
    }
}

/// How many more paths without trouble each host may test in this round.
struct Shares(BTreeMap<HostId, usize>);

impl Shares {
    fn take(&mut self, pair: &Pair) -> bool {
        let has_room = pair.iter().all(|end| self.0[&end.host] > 0);
        for end in pair.iter().filter(|_| has_room) {
            self.0.entry(end.host).and_modify(|left| *left -= 1);
        }
        has_room
    }
}

impl PathTable {
    /// Whether the next regular round should come early.
    pub(crate) fn is_troubled(&self) -> bool {
        self.paths.values().any(|path| path.history.troubled_since().is_some())
    }

    /// A round that is not regular has only the paths that somebody waits for.
    pub(crate) fn plan_round(&mut self, state: &NetworkState, is_regular: bool, now: Tick) -> Round {
        let close = if is_regular { self.choose_close(state, now) } else { BTreeSet::new() };
        let mut due = Vec::from_iter(self.paths.iter().filter(|(pair, path)| {
            let is_old = path.tested_at.is_none_or(|at| now.since(at) > timing::CLOSE_ROUND * 3 / 2);
            (close.contains(*pair) || path.asked_at.is_some() || is_regular && is_old)
                && pair.iter().all(|end| self.is_ready(end.host))
        }));
        due.sort_by_key(|(pair, path)| (!close.contains(*pair), path.asked_at.is_none(), path.tested_at));
        if self.paths.len() > MANY_PATHS {
            let mut shares = self.shares();
            due.retain(|(pair, path)| close.contains(*pair) || path.asked_at.is_some() || shares.take(pair));
        }
        let is_awaited = due.iter().any(|(_, path)| path.asked_at.is_some());
        let mut slots = Slots::default();
        let tests = due.into_iter().filter_map(|(pair @ &[one, other], path)| {
            let owner = state.network_or_trunk(path.network)?;
            let link = state.pool_link(one.host, other.host);
            // The search for a limit needs many large frames.
            let is_heavy = link.is_some() && path.history.drops(path.size);
            let bursts = if close.contains(pair) && !is_heavy { CLOSE_BURSTS } else { 1 };
            let taken = slots.take([one.host, other.host], link, bursts)?;
            let directions =
                [direction(state, owner, one, other, &taken)?, direction(state, owner, other, one, &taken)?];
            Some(Test {
                directions,
                volleys: path.history.volleys(path.size, if link.is_some() { 1 } else { FULL_FRAMES }),
                is_encrypted: path.is_encrypted,
            })
        });
        let troubled = self.paths.iter().filter(|(_, path)| path.history.troubled_since().is_some());
        let traffic_of =
            troubled.flat_map(|(pair, _)| pair.map(|end| end.host)).chain(self.slowed.keys().copied());
        Round { began: now, tests: tests.collect(), is_awaited, traffic_of: traffic_of.collect() }
    }

    fn shares(&self) -> Shares {
        let mut paths: BTreeMap<HostId, usize> = BTreeMap::new();
        self.paths.keys().flatten().for_each(|end| *paths.entry(end.host).or_default() += 1);
        Shares(paths.into_iter().map(|(host, paths)| (host, (paths / SAMPLING).max(SAMPLING))).collect())
    }

    /// The troubled paths, and the witnesses that they need. Forgets the witnesses that nobody needs.
    fn choose_close(&mut self, state: &NetworkState, now: Tick) -> BTreeSet<Pair> {
        let (mut close, mut in_panel, mut watched) = (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
        let members = std::cell::LazyCell::new(|| Participants::of(state));
        for troubled in self.troubled_by_urgency(state, now) {
            let Some(owner) = state.network_or_trunk(self.paths[&troubled].network) else { continue };
            let mut hosts = Vec::from(troubled.map(|end| end.host));
            if !self.has_sick_end(&troubled) && !hosts.iter().any(|host| in_panel.contains(host)) {
                hosts.extend(self.witnesses(&members, owner, troubled, &in_panel));
                in_panel.extend(hosts.iter().copied());
            }
            let pairs =
                hosts.iter().enumerate().flat_map(|(at, one)| hosts[..at].iter().map(|other| [*one, *other]));
            for pair in pairs.filter_map(|hosts| pair_of(state, owner, hosts)) {
                if pair.iter().all(|end| watched.get(&end.host) < Some(&MOST_CLOSE)) && close.insert(pair) {
                    pair.iter().for_each(|end| *watched.entry(end.host).or_insert(0) += 1);
                    self.require(pair, owner);
                }
            }
        }
        self.paths.retain(|pair, path| path.has_tunnel || close.contains(pair));
        close
    }

    /// The order is stable, so that the same paths collect enough packets.
    fn troubled_by_urgency(&self, state: &NetworkState, now: Tick) -> Vec<Pair> {
        let ranked = self.paths.iter().filter_map(|(pair, path)| {
            let (since, is_explained) = (path.history.troubled_since()?, self.has_sick_end(pair));
            let is_open = !is_explained && now < since + timing::PATH_RESULT;
            let is_between_pools = state.pool_link(pair[0].host, pair[1].host).is_some();
            let is_needed =
                (path.has_tunnel || is_explained) && pair.iter().all(|end| self.is_ready(end.host));
            let is_spare = is_explained && path.history.fault().is_none();
            is_needed.then_some(((!is_open, is_explained, is_spare, is_between_pools, since), *pair))
        });
        BTreeSet::from_iter(ranked).into_iter().map(|(_, pair)| pair).collect()
    }

    /// One more host for each end, from its pool if possible. The paths among all four show who is to blame.
    fn witnesses(
        &self,
        members: &Participants<'_>,
        owner: &PrivateNetwork,
        pair: Pair,
        busy: &BTreeSet<HostId>,
    ) -> Vec<HostId> {
        let (state, mut found) = (members.state(), Vec::new());
        let pools = pair.map(|end| state.pool_of(end.host));
        for pool in pools {
            let free = members.of_network(owner).filter(|host| {
                self.is_ready(host.id)
                    && !busy.contains(&host.id)
                    && !found.contains(&host.id)
                    && End::of(state, owner, host.id)
                        .is_some_and(|it| !pair.contains(&it) && !self.sick.contains_key(&it))
            });
            let best = free.min_by_key(|host| (Some(host.pool) != pool, pools.contains(&Some(host.pool))));
            found.extend(best.map(|host| host.id));
        }
        found
    }

    pub(crate) fn take_result(&mut self, round: &Round, counted: &Counted, now: Tick) {
        self.traffic = counted.traffic.iter().copied().collect();
        let saturated = self.traffic.iter().filter(|(_, level)| **level == TrafficLevel::Saturated);
        self.saturated_at.extend(saturated.map(|(host, _)| (*host, now)));
        for (test, arrived) in round.tests.iter().zip(&counted.arrived) {
            self.take_test(test, arrived.as_ref(), round.began, now);
        }
    }

    fn take_test(&mut self, test: &Test, arrived: Option<&[Vec<u32>; 2]>, began: Tick, now: Tick) {
        let pair = ordered(test.directions[0].from, test.directions[0].to);
        let Some(path) = self.paths.get_mut(&pair) else { return };
        path.tested_at = Some(began);
        let was_uncounted = std::mem::replace(&mut path.is_uncounted, arrived.is_none());
        let Some(arrived) = arrived else { return };
        let [Some(there), Some(back)] = [0, 1].map(|at| losses(test, &test.directions[at], &arrived[at]))
        else {
            if !was_uncounted {
                path.history.distrust();
            }
            return;
        };
        if arrived.iter().any(|volleys| volleys.iter().all(|frames| *frames == 0)) {
            path.silent_tests = path.silent_tests.saturating_add(1);
            path.asked_at = path.asked_at.filter(|_| !path.is_silent());
            return;
        }
        path.silent_tests = 0;
        path.asked_at.take_if(|at| *at <= began);
        let had_fault = path.history.fault().is_some();
        let levels = pair.map(|end| self.traffic.get(&end.host));
        let is_saturated = levels.contains(&Some(&TrafficLevel::Saturated));
        path.history.add(&[there, back], began);
        path.history.conclude((is_saturated || !levels.contains(&None)).then_some(is_saturated), now);
        if had_fault && path.history.fault().is_none() {
            pair.into_iter().for_each(|end| self.recover(end, now));
        }
    }
}

/// `None` if more frames have arrived than were sent.
fn losses(test: &Test, direction: &Direction, arrived: &[u32]) -> Option<Vec<(u16, Count)>> {
    let count = |(volley, arrived): (&Volley, &u32)| {
        let sent = direction.sent(volley);
        Some((volley.size, Count { sent, lost: sent.checked_sub(*arrived)? }))
    };
    test.volleys.iter().zip(arrived).map(count).collect()
}

fn direction(
    state: &NetworkState,
    owner: &PrivateNetwork,
    from: End,
    to: End,
    slots: &[u32],
) -> Option<Direction> {
    let (sender, receiver) = (state.hosts().get(&from.host)?, state.hosts().get(&to.host)?);
    let kind = TunnelKind::of(from.encapsulation, from.address, sender.datapath, state.level());
    Some(Direction {
        from,
        to,
        destination: owner.transport_of(receiver)?.reached_at(),
        kind,
        slots: slots.into(),
    })
}

/// A bit for each slot that is taken.
#[derive(Default)]
struct Slots {
    of_hosts: BTreeMap<HostId, u32>,
    of_links: BTreeMap<PoolLink, u32>,
}

impl Slots {
    /// The first slots that are free at both hosts and on their link, if there are enough.
    fn take(&mut self, hosts: [HostId; 2], link: Option<PoolLink>, count: usize) -> Option<Vec<u32>> {
        let of_link = link.map(|link| self.of_links.entry(link).or_default());
        let spared = if link.is_some() && count > 1 { ODD_SLOTS } else { 0 };
        let of_hosts = hosts.iter().filter_map(|host| self.of_hosts.get(host));
        let taken = of_hosts.chain(of_link.as_deref()).fold(spared, |all, bits| all | bits);
        let free = Vec::from_iter((0..SLOTS).filter(|slot| taken & 1 << slot == 0).take(count));
        if free.len() < count {
            return None;
        }
        let bits: u32 = free.iter().map(|slot| 1 << slot).sum();
        if let Some(taken) = of_link {
            *taken |= bits;
        }
        for host in hosts {
            *self.of_hosts.entry(host).or_default() |= bits;
        }
        Some(free)
    }
}
