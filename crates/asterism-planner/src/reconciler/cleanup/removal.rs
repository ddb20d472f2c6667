//! Decides when a host that was removed, or that its pool no longer lists, is deleted from the state.

use asterism_model::{BridgeOwner, FeatureLevel, Host, HostId, NetworkState, ObservedHost, PoolId, XapiPool};

use crate::{
    SessionEvidence, Tick,
    pools::{PoolSession, leftovers},
    reconciler::{
        hosts::{Lane, Lanes},
        pools::Pools,
    },
    timing,
};

#[derive(Clone, Copy)]
pub struct Removal<'a> {
    pub state: &'a NetworkState,
    pub lanes: &'a Lanes,
    pub pools: &'a Pools,
}

impl<'a> Removal<'a> {
    /// Whether a removed host has no rows of ours. A removed pool goes with its last host, so its hosts also
    /// wait until its XAPI has no networks of ours.
    pub fn has_left(self, host: HostId, now: Tick) -> bool {
        let Some(host) = self.state.hosts().get(&host).filter(|host| !host.is_participant()) else {
            return false;
        };
        self.is_clean(host.id) && !self.keeps_networks(host.pool, now)
    }

    /// The hosts that can be deleted now without a comparison: those of XCP-ng pools, and twins.
    pub fn due(self, now: Tick) -> impl Iterator<Item = HostId> {
        let unlisted = self.unlisted().filter(move |(_, at)| *at <= now).map(|(host, _)| host);
        let twins = self.lanes.iter().filter(|(_, lane)| lane.twin().why().is_some()).map(|(host, _)| *host);
        let clean = self
            .waiting_for_pool()
            .map(|host| host.id)
            .chain(twins)
            .filter(move |host| self.has_left(*host, now));
        unlisted.chain(clean).chain(self.never_used(now))
    }

    /// When hosts become due without any event, and why.
    pub fn deadlines(self) -> impl Iterator<Item = (HostId, Tick, &'static str)> {
        let unlisted =
            self.unlisted().map(|(host, at)| (host, at, "silence of a host that its pool no longer lists"));
        let waiting =
            self.waiting_for_pool().filter_map(move |host| match self.pools.get(host.pool)?.session {
                PoolSession::Up { .. } => None,
                PoolSession::Down { since, .. } => {
                    Some((host.id, since + timing::REMOVED_POOL, "last report of a removed pool"))
                }
            });
        unlisted.chain(waiting)
    }

    /// Silent hosts that their pool no longer lists, and when they are due.
    fn unlisted(self) -> impl Iterator<Item = (HostId, Tick)> {
        let unlisted =
            self.state.hosts().values().filter(|host| host.may_be_forgotten() && host.is_participant());
        unlisted.filter_map(move |host| match self.lanes.get(host.id)?.evidence().session {
            SessionEvidence::Up { .. } => None,
            SessionEvidence::Awaited { since, .. } | SessionEvidence::Down { since, .. } => {
                Some((host.id, since + timing::UNLISTED_HOST))
            }
        })
    }

    /// Hosts of removed pools without rows of ours.
    fn waiting_for_pool(self) -> impl Iterator<Item = &'a Host> {
        let removed = self.pools.iter().filter(move |(pool, _)| self.removed(*pool).is_some());
        let hosts = removed.flat_map(move |(pool, _)| self.state.hosts_of(pool));
        hosts.filter(move |host| {
            self.lanes.get(host.id).is_some_and(Lane::is_settled) && self.is_clean(host.id)
        })
    }

    /// Silent hosts of removed pools that never had a network. They accept no controller and have no rows of
    /// ours.
    fn never_used(self, now: Tick) -> impl Iterator<Item = HostId> {
        let unused = self.pools.iter().filter(move |(pool, lane)| {
            self.state.level() >= FeatureLevel::POOLS_REMEMBER
                && self.removed(*pool).is_some_and(|xapi| !xapi.has_carried)
                && lane.picture.is_some()
                && !self.keeps_networks(*pool, now)
        });
        let hosts = unused.flat_map(move |(pool, _)| self.state.hosts_of(pool)).map(|host| host.id);
        hosts.filter(move |host| !self.lanes.answers(*host))
    }

    /// Whether a removed pool still has networks of ours. Nothing would delete them after the pool is gone.
    fn keeps_networks(self, pool: PoolId, now: Tick) -> bool {
        let Some(lane) = self.removed(pool).and(self.pools.get(pool)) else { return false };
        match (&lane.picture, &lane.session) {
            (Some(picture), _) => leftovers(self.state, pool, picture).next().is_some(),
            (None, PoolSession::Down { since, .. }) => now < *since + timing::REMOVED_POOL,
            (None, PoolSession::Up { .. }) => true,
        }
    }

    fn removed(self, pool: PoolId) -> Option<&'a XapiPool> {
        self.state.pools().get(&pool)?.xapi().filter(|xapi| xapi.is_leaving)
    }

    fn is_clean(self, host: HostId) -> bool {
        self.lanes.picture(host).is_some_and(|picture| !has_our_rows(picture))
    }
}

fn has_our_rows(picture: &ObservedHost) -> bool {
    !picture.vlan_ports.is_empty()
        || picture.bridges.values().any(|bridge| {
            bridge.owner != BridgeOwner::Pool && bridge.network.is_some() || !bridge.ports.is_empty()
        })
}
