//! Adds, changes and removes pools.

use std::collections::BTreeMap;

use super::{ApplyResult, exhausted};
use crate::{
    base::{
        id::{HostId, PoolId, XapiUuid},
        name::Name,
    },
    state::{
        NetworkState,
        pools::{
            pool::{Host, Pool, Standing},
            pool_link::PoolLink,
            pool_report::PoolReport,
            xapi::{Management, XapiAccess, XapiPool},
        },
        records::event::EventKind,
        requests::{
            command::Effect,
            refusal::{Listing, Refusal},
        },
    },
};

/// The most pools: four times the largest installation that is measured (`docs/tasks/SIZING.md`).
pub const MAX_POOLS: usize = 256;

impl NetworkState {
    pub(super) fn add_pool(&mut self, name: &Name) -> ApplyResult {
        match self.pool_to_keep(name) {
            Some(pool) => self.keep_pool(pool),
            None => self.insert_pool(name, Management::Static),
        }
    }

    pub(super) fn add_xapi_pool(&mut self, name: &Name, uuid: XapiUuid, access: &XapiAccess) -> ApplyResult {
        check_access(access)?;
        let same = |pool: &&Pool| pool.xapi().is_some_and(|xapi| xapi.uuid == uuid);
        if let Some(pool) = self.pools.values().find(same) {
            if let Some(kept) = self.pool_to_keep(name).filter(|kept| *kept == pool.id) {
                self.change_xapi_access(name, access)?;
                return self.keep_pool(kept);
            }
            return Err(Refusal::PoolKnown { pool: pool.name.clone(), uuid: uuid.to_string() });
        }
        let access = access.clone();
        let xapi = XapiPool {
            uuid,
            access,
            inventory: None,
            is_leaving: false,
            has_carried: false,
            authority: None,
            refused_at: None,
        };
        self.insert_pool(name, Management::Xapi(Box::new(xapi)))
    }

    fn insert_pool(&mut self, name: &Name, management: Management) -> ApplyResult {
        if self.pool_named(name).is_some() {
            return Err(Refusal::PoolNameTaken { name: name.clone() });
        }
        if self.pools.len() >= MAX_POOLS {
            return Err(Refusal::TooMany { what: "pools".into(), limit: MAX_POOLS });
        }
        self.last_pool = self.last_pool.checked_add(1).ok_or_else(|| exhausted("pool"))?;
        let id = PoolId(self.last_pool);
        self.raise_revision();
        self.pools.insert(
            id,
            Pool { id, name: name.clone(), management, is_removed: false, bfd_multipliers: BTreeMap::new() },
        );
        self.record_event(EventKind::PoolAdded { pool: name.clone() });
        Ok(Effect::Pool(id))
    }

    pub(super) fn change_xapi_access(&mut self, name: &Name, access: &XapiAccess) -> ApplyResult {
        check_access(access)?;
        let id = self.find_pool(name)?;
        let Some(Pool { management: Management::Xapi(xapi), .. }) = self.pools.get_mut(&id) else {
            return Err(Refusal::PoolIsStatic { pool: name.clone() });
        };
        if xapi.access != *access {
            xapi.access = access.clone();
            // The operator has examined the pool, so a refused account is tried again.
            xapi.refused_at = None;
            if let Some(authority) = &mut xapi.authority {
                authority.replaced.clear();
            }
            self.raise_revision();
            self.record_event(EventKind::PoolAccessChanged { pool: name.clone() });
        }
        Ok(Effect::Done)
    }

    /// Records whether a pool trusts the cluster. The revision stays, since no intent and no host changes.
    pub(super) fn record_pool_report(&mut self, id: PoolId, epoch: u64, report: PoolReport) -> ApplyResult {
        self.require_epoch(epoch)?;
        let now = self.clock;
        // The pool may have been removed since the leader read it.
        let Some(pool) = self.pools.get_mut(&id) else { return Ok(Effect::Done) };
        let Management::Xapi(xapi) = &mut pool.management else {
            return Err(Refusal::PoolIsStatic { pool: pool.name.clone() });
        };
        if xapi.record_report(report, now) {
            let pool = pool.name.clone();
            self.record_event(EventKind::PoolReported { pool, report });
        }
        Ok(Effect::Done)
    }

    pub(super) fn remove_pool(&mut self, name: &Name, force: bool) -> ApplyResult {
        let id = self.find_pool(name)?;
        let is_static = self.pools.get(&id).is_some_and(|pool| pool.xapi().is_none());
        if is_static && self.hosts_of(id).next().is_some() {
            let hosts = self.hosts_of(id).map(|host| host.name.clone()).collect();
            return Err(Refusal::PoolHasHosts { pool: name.clone(), hosts });
        }
        self.remove_pool_with_hosts(id, name, force)
    }

    /// Like [`Self::remove_pool`], but a static pool may still have hosts if all of them are leaving.
    pub(super) fn remove_pool_after_hosts(&mut self, name: &Name, force: bool) -> ApplyResult {
        let id = self.find_pool(name)?;
        if self.hosts_of(id).any(Host::is_participant) {
            self.remove_pool(name, force)
        } else {
            self.remove_pool_with_hosts(id, name, force)
        }
    }

    fn remove_pool_with_hosts(&mut self, id: PoolId, name: &Name, force: bool) -> ApplyResult {
        let networks: Listing<Name> = self
            .networks
            .values()
            .filter(|network| network.pools.contains_key(&id))
            .map(|network| network.name.clone())
            .collect();
        let hosts: Vec<HostId> = self.hosts_of(id).map(|host| host.id).collect();
        if !networks.is_empty() {
            return Err(Refusal::PoolInUse { pool: name.clone(), networks });
        }
        if hosts.is_empty() {
            self.drop_pool(id);
            return Ok(Effect::Done);
        }
        self.let_pool_leave(id);
        self.record_event(EventKind::PoolLeaving { pool: name.clone() });
        if force {
            for host in hosts {
                self.delete_host(host)?;
            }
        }
        Ok(Effect::Done)
    }

    /// Marks a pool and its hosts as leaving. Later inventories add no hosts.
    fn let_pool_leave(&mut self, id: PoolId) {
        let revision = self.raise_revision();
        match self.pools.get_mut(&id) {
            Some(Pool { management: Management::Xapi(xapi), .. }) => xapi.is_leaving = true,
            Some(pool) => pool.is_removed = true,
            None => {}
        }
        for host in self.hosts.values_mut().filter(|host| host.pool == id) {
            host.set_standing(Standing::Leaving, self.level);
            host.revision = revision;
        }
    }

    /// Deletes a leaving pool if its last host is gone.
    pub(super) fn drop_pool_if_left(&mut self, id: PoolId) {
        if self.pools.get(&id).is_some_and(Pool::is_leaving) && self.hosts_of(id).next().is_none() {
            self.drop_pool(id);
        }
    }

    fn drop_pool(&mut self, id: PoolId) {
        if let Some(pool) = self.pools.remove(&id) {
            for other in self.pools.values_mut() {
                other.bfd_multipliers.remove(&id);
            }
            self.raise_revision();
            self.record_event(EventKind::PoolRemoved { pool: pool.name });
        }
    }

    pub(super) fn set_bfd_multiplier(
        &mut self,
        link: PoolLink,
        epoch: u64,
        multiplier: Option<u32>,
    ) -> ApplyResult {
        self.require_epoch(epoch)?;
        let [lower, higher] = link.pools();
        let is_change = self.pools.contains_key(&higher) && self.bfd_multiplier(link) != multiplier;
        let (pool, peer) = (self.pool_name(lower), self.pool_name(higher));
        let Some(Pool { bfd_multipliers, .. }) = self.pools.get_mut(&lower).filter(|_| is_change) else {
            return Ok(Effect::Done);
        };
        bfd_multipliers.remove(&higher);
        bfd_multipliers.extend(multiplier.map(|multiplier| (higher, multiplier)));
        self.raise_revision();
        self.record_event(match multiplier {
            Some(multiplier) => EventKind::PoolLinkLossy { pool, peer, multiplier },
            None => EventKind::PoolLinkReset { pool, peer },
        });
        Ok(Effect::Done)
    }

    pub(super) fn check_not_leaving(&self, id: PoolId) -> Result<(), Refusal> {
        match self.pools.get(&id).filter(|pool| pool.is_leaving()) {
            Some(pool) => Err(Refusal::PoolIsLeaving { pool: pool.name.clone() }),
            None => Ok(()),
        }
    }

    pub fn find_pool(&self, name: &Name) -> Result<PoolId, Refusal> {
        self.pool_named(name).map(|pool| pool.id).ok_or_else(|| Refusal::UnknownPool {
            name: name.clone(),
            known: self.pools.values().map(|pool| pool.name.clone()).collect(),
        })
    }
}

fn check_access(access: &XapiAccess) -> Result<(), Refusal> {
    if access.addresses.is_empty() { Err(Refusal::NoXapiAddress) } else { Ok(()) }
}
