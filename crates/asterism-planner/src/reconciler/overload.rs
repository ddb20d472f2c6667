//! Slows BFD down on a host whose switch does not keep up with it.
//!
//! Such a switch misses packets. Its tunnels then fail and return, and each of these false alarms stops
//! traffic for longer than the switch had paused. A single bad path looks the same, so most peers must agree.
//! Both ends see each alarm; it counts against the one that has trouble with more peers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use asterism_model::{HostId, NetworkState, Operation};

use super::{
    base::{Action, Context, Outbox, Wait},
    hosts::{Lanes, Seen},
};
use crate::{Tick, evidence::TunnelEvidence, timing};

/// The values of [`asterism_model::Host::min_bfd_ms`]. The first one slows only networks with fast detection.
const STEPS_MS: [u32; 4] = [100, 300, 1000, 3000];
/// This many false alarms within [`timing::ALARM_WINDOW`] make a path unstable.
const ALARMS: usize = 4;

#[derive(Default)]
pub struct Overload {
    /// By host and peer: when the last false alarms ended, oldest first.
    alarms: BTreeMap<HostId, BTreeMap<HostId, VecDeque<Tick>>>,
    /// The hosts with a new alarm.
    due: BTreeSet<HostId>,
    /// When each slowed host tries a shorter interval.
    retries: BTreeMap<HostId, Tick>,
}

impl Overload {
    pub fn observe(&mut self, context: &Context, lanes: &Lanes, seen @ Seen { host, now, .. }: Seen<'_>) {
        let returned = seen.changed.iter().filter(|[before, after]| before.is_down() && after.lives());
        for [down, _] in returned.filter(|[down, _]| is_false_alarm(context, lanes, host, down, now)) {
            for (one, other) in [(host, down.peer), (down.peer, host)] {
                let alarms = self.alarms.entry(one).or_default().entry(other).or_default();
                // Both ends and all networks report the same pause.
                if alarms.back().is_none_or(|last| *last < down.since) {
                    alarms.push_back(now);
                    alarms.drain(..alarms.len().saturating_sub(ALARMS));
                    self.due.insert(one);
                }
            }
        }
    }

    pub fn follow_state(&mut self, before: &NetworkState, state: &NetworkState, now: Tick) {
        let limit = |state: &NetworkState, host| state.hosts().get(host).map(|host| host.min_bfd_ms);
        let hosts = before.hosts().keys().chain(state.hosts().keys());
        for host in hosts.filter(|host| limit(before, *host) != limit(state, *host)) {
            // A new limit needs new evidence.
            self.forget_alarms(*host);
            match limit(state, host) {
                Some(1..) => self.retries.insert(*host, now + timing::OVERLOAD_RETRY),
                Some(0) | None => self.retries.remove(host),
            };
        }
    }

    pub fn step(&mut self, context: &Context, lanes: &Lanes, outbox: &mut Outbox, now: Tick) {
        let mut limits = BTreeMap::new();
        for (host, at) in self.retries.iter_mut().filter(|(_, at)| **at <= now) {
            *at = now + timing::OVERLOAD_RETRY;
            let current = context.state.hosts().get(host).map_or(0, |host| host.min_bfd_ms);
            let has_effect = |ms| ms > STEPS_MS[0] || context.budget.host(*host).sessions.fast > 0;
            let shorter = STEPS_MS.into_iter().rfind(|ms| *ms < current && has_effect(*ms));
            limits.insert(*host, shorter.unwrap_or(0));
        }
        while let Some(host) = self.due.pop_first() {
            if self.is_overloaded(lanes, host, now)
                && let Some(current) = context.budget.host(host).shortest_ms()
            {
                limits.extend(STEPS_MS.into_iter().find(|ms| *ms > current).map(|ms| (host, ms)));
            }
        }
        for (host, min_ms) in limits {
            // If the proposal is lost, further alarms repeat it.
            self.forget_alarms(host);
            let operation = Operation::LimitBfd { host, epoch: context.leadership.epoch, min_ms };
            if !context.is_held() && context.state.check_open(&operation).is_ok() {
                outbox.push(Action::Propose(operation));
            }
        }
    }

    pub fn waits(&self) -> impl Iterator<Item = Wait> {
        self.retries.iter().map(|(host, at)| Wait::new("the next try of faster BFD", *at).at(*host))
    }

    fn forget_alarms(&mut self, host: HostId) {
        for peer in self.alarms.remove(&host).unwrap_or_default().into_keys() {
            self.alarms.entry(peer).or_default().remove(&host);
        }
    }

    fn is_overloaded(&self, lanes: &Lanes, host: HostId, now: Tick) -> bool {
        let is_most = |count: usize, host| {
            let peers = lanes.get(host).into_iter().flat_map(|lane| lane.evidence().paths.keys());
            count * 2 > peers.filter(|peer| lanes.answers(**peer)).count()
        };
        // The other peers may not have reported the last alarm yet.
        let troubled = |host| self.peers_with(ALARMS - 1, host, now).count();
        let own = troubled(host);
        let is_to_blame = |peer| troubled(peer) > own && is_most(troubled(peer), peer);
        is_most(self.peers_with(ALARMS, host, now).filter(|peer| !is_to_blame(*peer)).count(), host)
    }

    /// The peers with which a host had at least so many recent false alarms.
    fn peers_with(&self, alarms: usize, host: HostId, now: Tick) -> impl Iterator<Item = HostId> {
        let is_recent = move |end: &&Tick| now.since(**end) <= timing::ALARM_WINDOW;
        let peers = self.alarms.get(&host).into_iter().flatten();
        peers.filter(move |(_, ends)| ends.iter().filter(is_recent).count() >= alarms).map(|(peer, _)| *peer)
    }
}

/// Whether a tunnel was down briefly and by itself. New ports, addresses and keys interrupt it too.
fn is_false_alarm(context: &Context, lanes: &Lanes, host: HostId, down: &TunnelEvidence, now: Tick) -> bool {
    let is_unchanged = |near, far| {
        let end = lanes.view(down.network, near).and_then(|view| view.evidence(far));
        let rekeyed = lanes.get(near).and_then(|lane| lane.evidence().agreeing_since);
        end.is_some_and(|end| end.configured < down.since)
            && rekeyed.is_none_or(|since| since + context.settings.timeouts.agreement < now)
    };
    now.since(down.since) <= timing::FALSE_ALARM
        && is_unchanged(host, down.peer)
        && is_unchanged(down.peer, host)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use asterism_model::NetworkId;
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
        world.pass(Duration::from_secs(1));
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
    fn with_single_resilience_only_the_busy_host_is_slowed_down() {
        for (busy, limits) in [(HostId(1), [300, 0, 0]), (LEAF, [0, 0, 300])] {
            let mut world = world(4);
            world.operate("update n resilience=single");
            world.settle();
            assert_eq!(flap(&mut world, [500, 2000], |world, is_cut| world.set_cut(busy, is_cut)), limits);
        }
    }

    #[test]
    fn alarms_outlast_changes_of_networks() {
        let cut = |world: &mut World, is_cut| {
            world.operate(if is_cut { "network other p" } else { "delete other" });
            cut_leaf(world, is_cut);
        };
        assert_eq!(flap(&mut world(4), [500, 2000], cut), [0, 0, 300]);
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
