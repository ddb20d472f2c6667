//! Infers the centers of a foreign network from its tunnels.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{Host, HostId, PoolId, Shape};

/// The centers of a star, or of a star of stars.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Centers {
    pub root: HostId,
    pub shape: Shape,
    /// The center of each pool that has hosts. The root is one of them.
    pub centers: BTreeMap<PoolId, HostId>,
}

/// Why no centers were found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NoCenters {
    NoHosts,
    /// The links between the hosts, which form neither a star nor a star of stars.
    NotAStar(Vec<(HostId, HostId)>),
}

/// Finds the centers of these hosts. `tunnels` are tunnel ends, from a host to a peer; a link needs both
/// ends. If several hosts qualify, the preferred one is chosen, else the first.
pub(super) fn infer_centers(
    hosts: &[&Host],
    tunnels: &BTreeSet<(HostId, HostId)>,
    preferred: Option<HostId>,
) -> Result<Centers, NoCenters> {
    let links: Vec<(HostId, HostId)> = tunnels
        .iter()
        .filter(|(one, other)| one < other && tunnels.contains(&(*other, *one)))
        .copied()
        .collect();
    let pools: BTreeMap<PoolId, Vec<HostId>> = hosts.iter().fold(BTreeMap::new(), |mut pools, host| {
        pools.entry(host.pool).or_insert_with(Vec::new).push(host.id);
        pools
    });
    let all: Vec<HostId> = hosts.iter().map(|host| host.id).collect();
    let pool_of = |host: HostId| hosts.iter().find(|it| it.id == host).map(|it| it.pool);
    let Some(root) = center(&all, &links, preferred) else {
        if all.is_empty() {
            return Err(NoCenters::NoHosts);
        }
        return star_of_stars(&pools, &links, preferred).ok_or(NoCenters::NotAStar(links));
    };
    let own_pool = pool_of(root);
    let others = pools.iter().filter(|(pool, _)| Some(**pool) != own_pool);
    // With one host in each other pool there is no difference.
    let shape = if others.clone().any(|(_, hosts)| hosts.len() > 1) { Shape::OneStar } else { Shape::Stars };
    let joined = |host: &&HostId| links.iter().any(|(one, other)| one == *host || other == *host);
    let mut centers: BTreeMap<PoolId, HostId> = others
        .filter_map(|(pool, hosts)| Some((*pool, *hosts.iter().find(joined).or_else(|| hosts.first())?)))
        .collect();
    centers.extend(own_pool.map(|pool| (pool, root)));
    Ok(Centers { root, shape, centers })
}

/// The host that is an end of all of these links.
fn center(hosts: &[HostId], links: &[(HostId, HostId)], preferred: Option<HostId>) -> Option<HostId> {
    let is_in_all = |host: &&HostId| links.iter().all(|(one, other)| one == *host || other == *host);
    let mut able = hosts.iter().filter(is_in_all);
    let wanted = able.clone().find(|host| Some(**host) == preferred);
    wanted.or_else(|| able.next()).copied()
}

/// Finds the centers if the links form a star in each pool, and a star between the centers of these.
fn star_of_stars(
    pools: &BTreeMap<PoolId, Vec<HostId>>,
    links: &[(HostId, HostId)],
    preferred: Option<HostId>,
) -> Option<Centers> {
    let pool_of = |host: HostId| pools.iter().find(|(_, hosts)| hosts.contains(&host)).map(|(pool, _)| *pool);
    let (within, between): (Vec<_>, Vec<_>) =
        links.iter().copied().partition(|(one, other)| pool_of(*one) == pool_of(*other));
    let mut centers = BTreeMap::new();
    for (pool, hosts) in pools {
        let own: Vec<_> = within.iter().copied().filter(|(one, _)| pool_of(*one) == Some(*pool)).collect();
        // Of two hosts that are joined, the one that leads out of the pool.
        let leads_out = hosts.iter().copied().find(|host| {
            let is_end = between.iter().any(|(one, other)| one == host || other == host);
            is_end && own.iter().all(|(one, other)| one == host || other == host)
        });
        centers.insert(*pool, leads_out.or_else(|| center(hosts, &own, preferred))?);
    }
    let heads: Vec<HostId> = centers.values().copied().collect();
    let is_head = |host: HostId| heads.contains(&host);
    let root = center(&heads, &between, preferred)?;
    between.iter().all(|(one, other)| is_head(*one) && is_head(*other)).then_some(Centers {
        root,
        shape: Shape::Stars,
        centers,
    })
}
