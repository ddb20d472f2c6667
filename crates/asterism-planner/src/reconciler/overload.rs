//! Slows BFD down on a host whose switch does not keep up with it.
//!
//! Such a switch misses packets. Its tunnels then fail and return, and each of these false alarms stops
//! traffic for longer than the switch had paused. A single bad path looks the same, so most peers must agree.

use std::collections::{BTreeMap, VecDeque};

use asterism_model::{BfdState, Host, HostId, NetworkId, NetworkState, Operation};

use super::{
    base::{Action, Context, Outbox},
    hosts::Lanes,
    observers::{Observer, Seen, Task},
};
use crate::{Picture, Tick, timing};

/// The values of [`Host::min_bfd_ms`]. The first one slows only networks with fast detection.
const STEPS_MS: [u32; 4] = [100, 300, 1000, 3000];
/// This many false alarms within [`timing::ALARM_WINDOW`] make a path unstable.
const ALARMS: usize = 4;

#[derive(Default)]
pub struct Overload {
    /// By host: the tunnels that have just failed, and when.
    down: BTreeMap<HostId, BTreeMap<(NetworkId, HostId), Tick>>,
    /// By host and peer: when the last false alarms ended, oldest first.
    alarms: BTreeMap<HostId, BTreeMap<HostId, VecDeque<Tick>>>,
    /// The hosts with a new alarm.
    due: Vec<HostId>,
    /// When each slowed host tries a shorter interval.
    retries: BTreeMap<HostId, Tick>,
}

impl Observer for Overload {
    fn observe(&mut self, _: &Context, lanes: &mut Lanes, Seen { host, before, now, .. }: Seen<'_>) {
        let (Some(before), Some(picture)) = (before, lanes.picture(host)) else { return };
        let down = self.down.entry(host).or_default();
        down.retain(|_, since| now.since(*since) <= timing::FALSE_ALARM);
        for (network, peer, _) in picture.tunnels().filter(|(.., state)| *state == BfdState::Down) {
            // A move removes the far end of some tunnels for a moment.
            let has_far_end =
                || lanes.picture(peer).is_some_and(|it| it.tunnels_of(network).any(|(far, _)| far == host));
            if lanes.answers(peer) && is_up(before, network, peer) && has_far_end() {
                down.insert((network, peer), now);
            }
        }
        for ((_, peer), since) in down.extract_if(.., |(network, peer), _| is_up(picture, *network, *peer)) {
            for (one, other) in [(host, peer), (peer, host)] {
                let alarms = self.alarms.entry(one).or_default().entry(other).or_default();
                // Both ends and all networks report the same pause.
                if alarms.back().is_none_or(|last| *last < since) {
                    alarms.push_back(now);
                    alarms.drain(..alarms.len().saturating_sub(ALARMS));
                    self.due.push(one);
                }
            }
        }
    }
}

impl Task for Overload {
    /// Its deadlines are minutes away.
    fn has_pending_steps(&self, _: &Lanes) -> bool {
        false
    }

    fn follow_state(&mut self, context: &Context, before: &NetworkState, now: Tick) {
        let state = &*context.state;
        // New addresses, keys and shapes interrupt tunnels too, and a new limit needs new evidence.
        if (before.hosts(), before.networks(), before.tunnel_secret())
            == (state.hosts(), state.networks(), state.tunnel_secret())
        {
            return;
        }
        let retry = |host: &Host| {
            let is_same = before.hosts().get(&host.id).is_some_and(|it| it.min_bfd_ms == host.min_bfd_ms);
            (
                host.id,
                self.retries
                    .get(&host.id)
                    .copied()
                    .filter(|_| is_same)
                    .unwrap_or(now + timing::OVERLOAD_RETRY),
            )
        };
        let retries = state.hosts().values().filter(|host| host.min_bfd_ms > 0).map(retry).collect();
        *self = Self { retries, ..Self::default() };
    }

    fn step(&mut self, context: &Context, lanes: &mut Lanes, outbox: &mut Outbox, now: Tick) {
        let mut limits = BTreeMap::new();
        for (host, at) in self.retries.iter_mut().filter(|(_, at)| **at <= now) {
            *at = now + timing::OVERLOAD_RETRY;
            let current = context.state.hosts().get(host).map_or(0, |host| host.min_bfd_ms);
            let has_effect = |ms| ms > STEPS_MS[0] || context.budget.host(*host).sessions.fast > 0;
            limits.insert(
                *host,
                STEPS_MS.into_iter().rfind(|ms| *ms < current && has_effect(*ms)).unwrap_or(0),
            );
        }
        while let Some(host) = self.due.pop() {
            if self.is_overloaded(lanes, host, now)
                && let Some(current) = context.budget.host(host).shortest_ms()
            {
                limits.extend(STEPS_MS.into_iter().find(|ms| *ms > current).map(|ms| (host, ms)));
            }
        }
        for (host, min_ms) in limits {
            // If the proposal is lost, further alarms repeat it.
            self.alarms.remove(&host);
            let operation = Operation::LimitBfd { host, epoch: context.leadership.epoch, min_ms };
            if !context.is_held() && context.state.check_open(&operation).is_ok() {
                outbox.push(Action::Propose(operation));
            }
        }
    }

    fn deadline(&self, _: &Lanes) -> Option<(Tick, &'static str)> {
        self.retries.values().min().map(|at| (*at, "faster BFD on a host that was overloaded"))
    }
}

impl Overload {
    fn is_overloaded(&self, lanes: &Lanes, host: HostId, now: Tick) -> bool {
        let (Some(alarms), Some(lane)) = (self.alarms.get(&host), lanes.get(host)) else { return false };
        let unstable =
            alarms.values().filter(|ends| ends.len() == ALARMS && now.since(ends[0]) <= timing::ALARM_WINDOW);
        unstable.count() * 2 > lane.evidence().paths.keys().filter(|peer| lanes.answers(**peer)).count()
    }
}

fn is_up(picture: &Picture, network: NetworkId, peer: HostId) -> bool {
    picture
        .tunnels_of(network)
        .any(|(other, state)| other == peer && matches!(state, BfdState::Up | BfdState::Drained))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use asterism_testkit::World;

    use super::*;

    const LEAF: HostId = HostId(3);

    fn world(level: u32) -> World {
        let mut world = World::of(&format!(
            "level {level}\npool p\nhost p/a 10.0.0.1\nhost p/b 10.0.0.2\nhost p/c 10.0.0.3"
        ));
        world.elect();
        world.settle();
        world.operate("network n p resilience=dual");
        world.settle();
        world
    }

    /// Four outages, down and then up for these milliseconds. Returns the hosts' limits.
    fn flap(world: &mut World, times_ms: [u64; 2], cut: impl Fn(&mut World, bool)) -> Vec<u32> {
        for (is_cut, ms) in [(true, times_ms[0]), (false, times_ms[1])].repeat(ALARMS) {
            cut(world, is_cut);
            world.deliver_all();
            world.pass(Duration::from_millis(ms));
            world.deliver_all();
        }
        world.state().hosts().values().map(|host| host.min_bfd_ms).collect()
    }

    fn cut_leaf(world: &mut World, is_cut: bool) {
        world.set_cut(LEAF, is_cut);
    }

    #[test]
    fn a_host_is_slowed_down_in_steps_and_returns_in_steps() {
        let mut world = world(4);
        assert_eq!(flap(&mut world, [500, 2000], cut_leaf), [0, 0, 300]);
        assert_eq!(flap(&mut world, [500, 2000], cut_leaf), [0, 0, 1000]);
        world.elect();
        for interval in ["1000", "300", "100"] {
            world.settle();
            let (_, tunnel) = world.hosts[&LEAF].tunnel(NetworkId(1), HostId(1)).unwrap();
            assert_eq!(tunnel.bfd.get("min_rx"), Some(interval));
            world.pass(timing::OVERLOAD_RETRY);
        }
    }

    #[test]
    fn long_or_rare_outages_one_bad_path_and_older_replicas_slow_nothing() {
        assert_eq!(flap(&mut world(4), [6000, 2000], cut_leaf), [0; 3]);
        assert_eq!(flap(&mut world(4), [500, 30_000], cut_leaf), [0; 3]);
        assert_eq!(
            flap(&mut world(4), [500, 2000], |it, is_cut| it.set_link_cut(LEAF, HostId(2), is_cut)),
            [0; 3]
        );
        assert_eq!(flap(&mut world(3), [500, 2000], cut_leaf), [0; 3]);
    }
}
