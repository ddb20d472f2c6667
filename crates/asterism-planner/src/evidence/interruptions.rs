//! The brief outages of each tunnel within the last [`timing::ALARM_WINDOW`].

use std::collections::BTreeMap;

use asterism_model::{HostId, NetworkId, Shared};

use crate::base::{tick::Tick, timing};

/// The outages in one network, by the two hosts of a tunnel, the lower id first.
type InterruptionsByTunnel = BTreeMap<[HostId; 2], Vec<Interruption>>;

/// The recent brief outages of all tunnels, from which `verify` reports flapping.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Interruptions {
    networks: Shared<BTreeMap<NetworkId, InterruptionsByTunnel>>,
    /// When old entries are removed next.
    prune_at: Tick,
}

/// A time in which BFD was reported as down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Interruption {
    pub began: Tick,
    pub ended: Tick,
}

impl Interruptions {
    /// Records an outage of a tunnel. Both ends report it, so reports that overlap are merged.
    pub fn add(&mut self, network: NetworkId, host: HostId, peer: HostId, new: Interruption) {
        self.prune(new.ended);
        let known = self.networks.entry(network).or_default().entry(ends(host, peer)).or_default();
        match known.last_mut().filter(|last| new.began <= last.ended) {
            Some(last) => *last = Interruption { began: last.began.min(new.began), ended: new.ended },
            None => known.push(new),
        }
    }

    /// Whether any outage of the network's tunnels is on record.
    pub fn concerns(&self, network: NetworkId) -> bool {
        self.networks.contains_key(&network)
    }

    /// The ends of all tunnels with a recent outage.
    pub fn hosts(&self, now: Tick) -> impl Iterator<Item = HostId> {
        let tunnels = self.networks.values().flatten();
        tunnels
            .filter(move |(_, all)| all.last().is_some_and(|it| it.is_recent(now)))
            .flat_map(|(ends, _)| *ends)
    }

    /// The times in which the host's tunnels to all of these peers were down, oldest first.
    pub fn of_all(&self, network: NetworkId, host: HostId, peers: &[HostId], now: Tick) -> Vec<Interruption> {
        let of_tunnel = |peer: &HostId| {
            let known = self.networks.get(&network).and_then(|tunnels| tunnels.get(&ends(host, *peer)));
            Vec::from_iter(known.into_iter().flatten().copied().filter(|it| it.is_recent(now)))
        };
        let common = |first: Vec<Interruption>, second: Vec<Interruption>| {
            first.iter().flat_map(|one| second.iter().filter_map(|other| one.overlap(*other))).collect()
        };
        peers.iter().map(of_tunnel).reduce(common).unwrap_or_default()
    }

    fn prune(&mut self, now: Tick) {
        if now < self.prune_at {
            return;
        }
        self.prune_at = now + timing::ALARM_WINDOW;
        for tunnels in self.networks.values_mut() {
            tunnels.values_mut().for_each(|known| known.retain(|it| it.is_recent(now)));
            tunnels.retain(|_, known| !known.is_empty());
        }
        self.networks.retain(|_, tunnels| !tunnels.is_empty());
    }
}

impl Interruption {
    pub fn is_recent(self, now: Tick) -> bool {
        now.since(self.ended) <= timing::ALARM_WINDOW
    }

    fn overlap(self, other: Self) -> Option<Self> {
        let (began, ended) = (self.began.max(other.began), self.ended.min(other.ended));
        (began <= ended).then_some(Self { began, ended })
    }
}

fn ends(host: HostId, peer: HostId) -> [HostId; 2] {
    [host.min(peer), host.max(peer)]
}
