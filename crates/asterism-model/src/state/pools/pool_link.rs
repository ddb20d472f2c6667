//! The links between pools, which may be at different sites (ADR 49).

use serde::{Deserialize, Serialize};

use crate::{
    base::id::{HostId, PoolId},
    state::NetworkState,
};

/// The network between two pools. The lower id is first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PoolLink([PoolId; 2]);

impl PoolLink {
    /// The link between two pools, in either order. `None` if both are the same pool.
    pub fn between(one: PoolId, other: PoolId) -> Option<Self> {
        (one != other).then(|| Self([one.min(other), one.max(other)]))
    }

    pub fn pools(self) -> [PoolId; 2] {
        self.0
    }
}

impl NetworkState {
    pub fn pool_of(&self, host: HostId) -> Option<PoolId> {
        self.hosts.get(&host).map(|host| host.pool)
    }

    /// The link that tunnels between these hosts cross. `None` inside a pool.
    pub fn pool_link(&self, host: HostId, peer: HostId) -> Option<PoolLink> {
        PoolLink::between(self.pool_of(host)?, self.pool_of(peer)?)
    }

    /// A link's name for operators, such as `p1 and p2`.
    pub fn pool_link_label(&self, link: PoolLink) -> String {
        link.pools().map(|pool| self.pool_label(pool)).join(" and ")
    }

    /// The [multiplier](crate::Bfd::multiplier) of the tunnels on a link, if it loses packets.
    pub fn bfd_multiplier(&self, PoolLink([pool, peer]): PoolLink) -> Option<u32> {
        self.pools.get(&pool)?.bfd_multipliers.get(&peer).copied()
    }

    /// All links that lose packets, with their multipliers.
    pub fn lossy_links(&self) -> impl Iterator<Item = (PoolLink, u32)> {
        self.pools.values().flat_map(|pool| {
            pool.bfd_multipliers.iter().map(|(peer, multiplier)| (PoolLink([pool.id, *peer]), *multiplier))
        })
    }
}
