//! When a host takes another uplink, switches still expect the VMs at and below it on the old path. This
//! follows the uplinks that hosts really use, and finds the ports of both paths.
//!
//! Each change counts, whether a bond or the leader made it. So if changes overlap, the part of an old path
//! that has moved meanwhile is flushed for the host that moved it.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkId, NetworkState, Topology};

use crate::{Tick, evidence::View, reconciler::hosts::Seen, timing};

/// An entry outlives the host's rows, so that a host that returns empty still has a previous uplink.
#[derive(Default)]
pub struct Paths(BTreeMap<NetworkId, BTreeMap<HostId, LastUplink>>);

/// The peer to which a host sends; `None` for a root.
pub type Uplink = Option<HostId>;

#[derive(Clone, Copy)]
pub struct LastUplink {
    pub peer: Uplink,
    pub since: Tick,
    /// The one that the host used before, if this leader saw it.
    pub before: Option<Uplink>,
    is_bond: bool,
    /// Whether its own port may have addresses from before the change. A plain port is new or reversed.
    has_kept_port: bool,
}

impl Paths {
    /// Returns the uplinks that the host has left.
    pub fn observe(&mut self, state: &NetworkState, seen: Seen<'_>) -> Vec<(NetworkId, Uplink)> {
        let Seen { host, picture, now, .. } = seen;
        let mut left = Vec::new();
        for (row, bridge) in picture.wired_bridges() {
            let earlier = seen.before.filter(|before| before.lags == picture.lags);
            if earlier.and_then(|before| before.bridges.get(row)).is_some_and(|same| same.is_one_with(bridge))
            {
                continue;
            }
            let Some(network) = bridge.network.filter(|network| has_stars(state, *network)) else { continue };
            let view = View { picture, network };
            let Some(peer) = uplink_in_use(view) else { continue };
            let is_bond = view.uplink().is_some_and(|(_, port)| port.members() > 1);
            let first = LastUplink { peer, since: now, before: None, is_bond, has_kept_port: false };
            let last = self.0.entry(network).or_default().entry(host).or_insert(first);
            if last.peer != peer {
                left.push((network, last.peer));
                let has_kept_port = last.peer.is_some() && (last.is_bond || is_bond);
                *last = LastUplink { before: Some(last.peer), has_kept_port, ..first };
            }
            last.is_bond = is_bond;
        }
        left
    }

    /// A removed host stays as long as it is part of another's path.
    pub fn follow_state(&mut self, before: &NetworkState, state: &NetworkState) {
        let has_lost_hosts = before.hosts().keys().any(|host| !state.hosts().contains_key(host));
        self.0.retain(|network, hosts| {
            if has_lost_hosts {
                let used =
                    BTreeSet::from_iter(hosts.values().flat_map(|last| [last.peer, last.before.flatten()]));
                hosts.retain(|host, _| state.hosts().contains_key(host) || used.contains(&Some(*host)));
            }
            has_stars(state, *network)
        });
    }

    pub fn uplink(&self, network: NetworkId, host: HostId) -> Option<LastUplink> {
        self.0.get(&network)?.get(&host).copied()
    }

    /// The ports that are outdated after a host has left an uplink, each as its host and its peer. These are
    /// the downlinks of the old path until it meets the new one, and the uplinks of the whole new path. The
    /// host itself can learn its VMs there, from their last broadcasts.
    pub fn outdated_ports(
        &self,
        network: NetworkId,
        host: HostId,
        left: Uplink,
        down_since: impl Fn(HostId, HostId) -> Option<Tick>,
    ) -> Vec<(HostId, HostId)> {
        let Some(last) = self.uplink(network, host) else { return Vec::new() };
        let new = self.hops(network, host, last.peer);
        // The port to a host that has become the root is removed or reversed, which flushes it.
        let old = self.hops(network, host, left).into_iter().skip(usize::from(new.is_empty()));
        let downlinks = old.filter(|hop| !new.contains(hop)).map(|(lower, upper)| (upper, lower));
        let uplinks = new.iter().copied().skip(usize::from(!last.has_kept_port));
        // An uplink that was reversed meanwhile may have learned the old path after that, unless it was down.
        let former_uplinks = new.iter().filter_map(|&(lower, upper)| {
            let above = self.uplink(network, upper).filter(|above| above.since > last.since)?;
            let former = above.before??;
            let was_down = down_since(upper, former).is_some_and(|it| it + timing::RELEARNING <= last.since);
            (former != lower && !was_down).then_some((upper, former))
        });
        // A bond on the old path that has switched meanwhile has announced these VMs to their own hosts.
        let has_announced = |(upper, _): (HostId, HostId)| {
            let above = self.uplink(network, upper).filter(|it| it.is_bond && it.before.is_some());
            above.is_some_and(|above| above.since + timing::RELEARNING >= last.since)
        };
        let below = downlinks.clone().any(has_announced).then(|| self.uplinks_below(network, host));
        downlinks.chain(uplinks).chain(former_uplinks).chain(below.into_iter().flatten()).collect()
    }

    /// The uplinks of a host, and of all hosts whose path leads through it.
    fn uplinks_below(&self, network: NetworkId, top: HostId) -> impl Iterator<Item = (HostId, HostId)> {
        self.0.get(&network).into_iter().flatten().filter_map(move |(host, last)| {
            let hops = self.hops(network, *host, last.peer);
            hops.first().copied().filter(|_| hops.iter().any(|(lower, _)| *lower == top))
        })
    }

    /// The ports at both ends of a tunnel, and of each hop from there to the root. There are none if the
    /// tunnel has become the host's uplink, since frames then keep their way.
    pub fn ports_around(&self, network: NetworkId, host: HostId, peer: HostId) -> Vec<(HostId, HostId)> {
        let uplink = |host| self.uplink(network, host).and_then(|last| last.peer);
        if uplink(host) == Some(peer) {
            return Vec::new();
        }
        let hops = [host, peer].into_iter().flat_map(|end| self.hops(network, end, uplink(end)));
        hops.chain([(host, peer)]).flat_map(|(one, other)| [(one, other), (other, one)]).collect()
    }

    /// The path to the root that begins with this uplink. Pictures of different ages may show a loop.
    fn hops(&self, network: NetworkId, mut lower: HostId, mut next: Uplink) -> Vec<(HostId, HostId)> {
        let mut hops = Vec::new();
        while let Some(upper) = next.filter(|upper| hops.iter().all(|(passed, _)| passed != upper)) {
            hops.push((lower, upper));
            (lower, next) = (upper, self.uplink(network, upper).and_then(|uplink| uplink.peer));
        }
        hops
    }
}

fn has_stars(state: &NetworkState, network: NetworkId) -> bool {
    !state.topologies().get(&network).is_none_or(Topology::is_mesh)
}

/// `None` if the picture does not tell. A bond reports its member; other rows count once the switch has them.
fn uplink_in_use(view: View<'_>) -> Option<Uplink> {
    match view.uplink() {
        Some((_, bond)) if bond.members() > 1 => {
            view.members(bond).find(|peer| view.sends_by(*peer)).map(Some)
        }
        _ if view.picture.lags => None,
        Some((_, port)) => Some(view.members(port).next()),
        None => view.peers().next().map(|_| None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::state;

    const NETWORK: NetworkId = NetworkId(1);

    /// Hosts 1, 2 and so on use these uplinks; 0 stands for none.
    fn paths(uplinks: &[u32]) -> Paths {
        let last = |peer: &u32| LastUplink {
            peer: uplink(*peer),
            since: Tick(0),
            before: None,
            is_bond: true,
            has_kept_port: true,
        };
        Paths([(NETWORK, (1..).map(HostId).zip(uplinks.iter().map(last)).collect())].into())
    }

    fn uplink(peer: u32) -> Uplink {
        (peer > 0).then_some(HostId(peer))
    }

    fn outdated(uplinks: &[u32], host: u32, left: u32) -> Vec<(u32, u32)> {
        let ports = paths(uplinks).outdated_ports(NETWORK, HostId(host), uplink(left), |_, _| None);
        ports.into_iter().map(|(host, peer)| (host.0, peer.0)).collect()
    }

    #[test]
    fn the_old_path_is_flushed_until_it_meets_the_new_one() {
        assert_eq!(outdated(&[0, 1, 2, 2], 4, 3), [(3, 4), (2, 3), (4, 2), (2, 1)]);
    }

    #[test]
    fn a_standby_that_becomes_the_root_needs_no_flush() {
        assert_eq!(outdated(&[2, 0], 2, 1), []);
    }

    #[test]
    fn the_uplinks_of_a_deleted_network_are_forgotten() {
        let (mut paths, state) = (paths(&[0, 1]), state("pool p"));
        paths.follow_state(&state, &state);
        assert!(paths.0.is_empty());
    }
}
