//! The tunnels that follow from a network's choices: the uplinks of every host, always to a lower rank, and
//! the direct tunnels of a mesh.

use std::{
    array,
    cell::{LazyCell, OnceCell},
    collections::BTreeMap,
    fmt,
    iter::Take,
    ops::Deref,
};

use asterism_model::{
    Drain, DrainExtent, Host, HostId, NetworkState, PoolId, PrivateNetwork, Rank, Shape, Star, Topology,
    Uplinks, Wiring,
};

use crate::layout::participants::Participants;

/// The tunnels of one network, derived on demand from its choices. Hosts that have left have none.
pub struct Fabric<'a> {
    members: &'a Participants<'a>,
    network: &'a PrivateNetwork,
    topology: &'a Topology,
    /// The center and standby of the pool-center, and those of the next pool-center. Computed on first use.
    roots: OnceCell<[CenterAndStandby<'a>; 2]>,
}

impl<'a> Fabric<'a> {
    /// The network with its current choices. `None` if it has no topology yet.
    pub fn of(members: &'a Participants<'a>, network: &'a PrivateNetwork) -> Option<Self> {
        let topology = members.state().topologies().get(&network.id)?;
        Some(Self::with(members, network, topology))
    }

    /// The network with the given choices, which need not be the current ones.
    pub fn with(members: &'a Participants<'a>, network: &'a PrivateNetwork, topology: &'a Topology) -> Self {
        Self { members, network, topology, roots: OnceCell::new() }
    }

    pub(crate) fn state(&self) -> &'a NetworkState {
        self.members.state()
    }

    pub fn topology(&self) -> &'a Topology {
        self.topology
    }

    pub fn network(&self) -> &'a PrivateNetwork {
        self.network
    }

    /// The hosts whose last uplink is the gateway's VLAN: the root and its standby, if they are in the
    /// gateway's pool. None until the tunnels have directed keys.
    pub fn gateways(&self) -> impl Iterator<Item = &'a Host> {
        let pool =
            self.topology.directed.and_then(|_| Some(self.members.state().gateway_of(self.network)?.0));
        let CenterAndStandby { center, standby } = self.heads(pool.and_then(|_| self.root_star()));
        let standby = standby.filter(|(host, _)| host.uplinks == Uplinks::Several);
        center.into_iter().chain(standby).map(|(host, _)| host).filter(move |host| Some(host.pool) == pool)
    }

    /// The hosts toward the root to which `host` has a tunnel, by preference. Empty for the root, and for
    /// hosts whose pool has no star.
    pub fn uplinks(&self, host: &Host) -> UplinkPeers {
        let Some(rank) = self.rank(host) else { return UplinkPeers::default() };
        let own = LazyCell::new(|| self.heads(self.star(host.pool)));
        let [root, next] = self.roots.get_or_init(|| {
            let next = self.topology.next_pool.and_then(|next| self.star(next.pool));
            [self.heads(self.root_star()), self.heads(next)]
        });
        if self.network.shape == Shape::OneStar {
            let peers = match rank {
                Rank::Root => [None; 2],
                Rank::RootStandby => [root.center, None],
                Rank::NextRoot | Rank::NextRootStandby | Rank::StarCenter | Rank::Standby | Rank::Leaf => {
                    [root.center, root.standby]
                }
            };
            return self.possible_uplinks(host, peers);
        }
        let peers = match rank {
            Rank::Root => [None; 5],
            Rank::RootStandby => [root.center, None, None, None, None],
            Rank::NextRoot => [root.center, root.standby, None, None, None],
            Rank::NextRootStandby => [own.center, root.center, root.standby, None, None],
            Rank::StarCenter => [root.center, root.standby, next.center, next.standby, None],
            Rank::Standby => [own.center, root.center, root.standby, next.center, next.standby],
            Rank::Leaf => [own.center, own.standby, None, None, None],
        };
        self.possible_uplinks(host, peers)
    }

    /// The candidates in `peers` to which `host` has a tunnel, in their order. A host without bonds gets only
    /// the first.
    fn possible_uplinks<const N: usize>(
        &self,
        host: &Host,
        peers: [Option<(&Host, &Star)>; N],
    ) -> UplinkPeers {
        let limit = match host.uplinks {
            Uplinks::Several => peers.len(),
            Uplinks::One => 1,
        };
        let possible = peers
            .into_iter()
            .flatten()
            .filter(|(peer, star)| peer.id != host.id && !self.is_cut(peer, star, host.id));
        let mut above = UplinkPeers::default();
        possible.take(limit).for_each(|(peer, _)| above.push(peer.id));
        above
    }

    /// Whether a drained host no longer has a tunnel to this host below it.
    fn is_cut(&self, host: &Host, star: &Star, below: HostId) -> bool {
        let is_drained = |drain: &Drain| drain.host == host.id;
        let Some(drain) = star.drained.filter(is_drained) else { return false };
        let is_root = self.topology.root() == Some(host.id);
        match drain.extent {
            DrainExtent::Announced | DrainExtent::Standby => false,
            DrainExtent::All => !is_root && star.center.holder == host.id && star.standby == Some(below),
            DrainExtent::Cut => !is_root || star.standby != Some(below),
        }
    }

    /// Whether `host` is drained of the traffic of `below`, which then uses another uplink. One tunnel stays
    /// in use each time, to connect the old center with the new one: for a drained root the tunnel to its own
    /// standby, for a pool that ceases to be pool-center the tunnel between the two roots.
    pub fn is_drained(&self, host: &Host, below: HostId) -> bool {
        let is_moving = |star: &&Star| star.drained.is_some() || self.topology.next_pool.is_some();
        let Some(own) = self.star(host.pool).filter(is_moving) else { return false };
        let (Some(below), Some(rank)) = (self.takes_part(below), self.rank(host)) else { return false };
        let is_standby = own.standby == Some(below.id);
        if let Some(drain) = own.drained.filter(|drain| drain.host == host.id) {
            let is_meant = match drain.extent {
                DrainExtent::Announced => false,
                DrainExtent::Standby => is_standby,
                DrainExtent::All | DrainExtent::Cut => rank != Rank::Root || !is_standby,
            };
            if is_meant {
                return true;
            }
        }
        self.is_left_by(host, rank, below)
    }

    /// Whether `below` must stop using `host`, because the pool of `host` ceases to be the pool-center.
    fn is_left_by(&self, host: &Host, rank: Rank, below: &Host) -> bool {
        let Some(next) = self.topology.next_pool.filter(|next| next.is_drained) else {
            return false;
        };
        let loses_role = matches!(rank, Rank::Root | Rank::RootStandby) && below.pool != host.pool;
        let next_root = self.star(next.pool).map(|star| star.center.holder);
        loses_role && !(rank == Rank::Root && next_root == Some(below.id))
    }

    /// The hosts that have `host` as an uplink.
    pub fn downlinks(&self, host: &Host) -> Vec<HostId> {
        let leads_up = |below: &&&Host| below.id != host.id && self.uplinks(below).contains(&host.id);
        if self.network.shape == Shape::OneStar {
            let is_above = matches!(self.rank(host), Some(Rank::Root | Rank::RootStandby));
            let all: Vec<&Host> = self.members.of_network(self.network).filter(|_| is_above).collect();
            return all.iter().filter(leads_up).map(|below| below.id).collect();
        }
        match self.rank(host) {
            Some(Rank::Root | Rank::RootStandby | Rank::NextRoot | Rank::NextRootStandby) => {
                // Centers and standbys of other pools connect to it, but not their leaves.
                let stars = self.topology.stars.iter().filter(|(pool, _)| **pool != host.pool);
                let heads = stars.flat_map(|(_, star)| [Some(star.center.holder), star.standby]).flatten();
                let heads: Vec<&Host> = heads.filter_map(|head| self.takes_part(head)).collect();
                let own = self.members.of_star(self.network, host.pool).iter();
                // Outside of moves, all of them with bonds do. This saves deriving their uplinks.
                let is_at_rest = self.topology.next_pool.is_none()
                    && self.star(host.pool).is_some_and(|star| star.drained.is_none());
                let heads = heads
                    .iter()
                    .filter(|head| is_at_rest && head.uplinks == Uplinks::Several || leads_up(head));
                own.filter(leads_up).chain(heads).map(|below| below.id).collect()
            }
            Some(Rank::StarCenter | Rank::Standby) => self
                .members
                .of_star(self.network, host.pool)
                .iter()
                .filter(leads_up)
                .map(|below| below.id)
                .collect(),
            Some(Rank::Leaf) | None => Vec::new(),
        }
    }

    /// The hosts to which `host` has a tunnel that belongs to no star, in a mesh or while one is probed.
    pub fn direct_peers(&self, host: &Host) -> Vec<HostId> {
        if self.topology.wiring == Wiring::Stars || self.takes_part(host.id).is_none() {
            return Vec::new();
        }
        let excluded = [&[host.id], &*self.uplinks(host), &self.downlinks(host)].concat();
        let all = self.members.of_network(self.network).map(|peer| peer.id);
        all.filter(|peer| !excluded.contains(peer)).collect()
    }

    /// All pairs of [direct peers](Self::direct_peers), the lower id first.
    pub fn direct_links(&self) -> impl Iterator<Item = [HostId; 2]> {
        self.members.of_network(self.network).flat_map(|host| {
            self.direct_peers(host).into_iter().filter(|peer| host.id < *peer).map(|peer| [host.id, peer])
        })
    }

    /// All hosts to which `host` has a tunnel.
    pub fn peers(&self, host: &Host) -> Vec<HostId> {
        [&*self.uplinks(host), &self.downlinks(host), &self.direct_peers(host)].concat()
    }

    /// The role of a host in the network. `None` if it takes no part, or its pool has no star.
    pub fn rank(&self, host: &Host) -> Option<Rank> {
        self.takes_part(host.id).and_then(|host| self.topology.rank(host.id, host.pool))
    }

    fn heads(&self, star: Option<&'a Star>) -> CenterAndStandby<'a> {
        let head = |host: Option<HostId>| self.takes_part(host?).zip(star);
        CenterAndStandby {
            center: head(star.map(|star| star.center.holder)),
            standby: head(star.and_then(|star| star.standby)),
        }
    }

    fn root_star(&self) -> Option<&'a Star> {
        self.topology.pool_center.as_ref().and_then(|choice| self.star(choice.holder))
    }

    fn star(&self, pool: PoolId) -> Option<&'a Star> {
        self.network.pools.contains_key(&pool).then(|| self.topology.stars.get(&pool)).flatten()
    }

    /// The host, if it takes part in the network. A choice may still name a host that was removed or has left
    /// the network. Such a host has no tunnels.
    pub(crate) fn takes_part(&self, host: HostId) -> Option<&'a Host> {
        self.members.get(host).filter(|host| self.network.spans(host))
    }

    /// Whether no planned move or conversion changes the paths of frames now.
    pub fn is_calm(&self) -> bool {
        let Topology { stars, next_pool, wiring, temporary_vni, .. } = self.topology;
        *wiring == Wiring::Stars
            && temporary_vni.is_none()
            && next_pool.is_none_or(|next| !next.is_announced && !next.is_drained)
            && stars.values().all(|star| star.drained.is_none())
    }

    /// Whether every star has a center. If the center leaves the network, its star is broken until the next
    /// election.
    pub fn is_whole(&self) -> bool {
        self.topology.stars.values().all(|star| self.takes_part(star.center.holder).is_some())
    }

    /// All links of the stars, from each host to its uplinks.
    pub fn links(&self) -> BTreeMap<HostId, UplinkPeers> {
        self.members.of_network(self.network).map(|host| (host.id, self.uplinks(host))).collect()
    }
}

/// The uplinks of one host, by preference. Stored inline, since it is computed very often.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct UplinkPeers {
    hosts: [HostId; MAX_UPLINKS],
    count: usize,
}

/// The most uplinks of a host in a network: its own center, and the centers and standbys of two other stars.
const MAX_UPLINKS: usize = 5;

impl UplinkPeers {
    fn push(&mut self, host: HostId) {
        if let Some(place) = self.hosts.get_mut(self.count) {
            *place = host;
            self.count += 1;
        }
    }
}

impl Default for UplinkPeers {
    fn default() -> Self {
        Self { hosts: [HostId(0); MAX_UPLINKS], count: 0 }
    }
}

impl fmt::Debug for UplinkPeers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Deref for UplinkPeers {
    type Target = [HostId];

    fn deref(&self) -> &[HostId] {
        &self.hosts[..self.count]
    }
}

impl IntoIterator for UplinkPeers {
    type Item = HostId;
    type IntoIter = Take<array::IntoIter<HostId, MAX_UPLINKS>>;

    fn into_iter(self) -> Self::IntoIter {
        self.hosts.into_iter().take(self.count)
    }
}

/// The center and the standby of a star, if they take part in the network.
struct CenterAndStandby<'a> {
    center: Option<(&'a Host, &'a Star)>,
    standby: Option<(&'a Host, &'a Star)>,
}

#[cfg(test)]
mod tests;
