//! Keeps [`Unseen`] up to date. The state before an operation is compared with the state after it, so
//! commands, files and restored backups need no rules of their own.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::ApplyResult;
use crate::{
    base::{
        id::{HostId, NetworkId, PoolId},
        shared::Shared,
    },
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        networks::{
            firewall::FirewallMode,
            unseen::{Opening, Seen, StricterRules, Unseen, Way},
        },
        requests::command::{Effect, Operation},
    },
};

/// The most openings: four for each possible network. Beyond that, the oldest is dropped.
const MAX_OPENINGS: usize = 16_384;

/// The parts of the state before an operation that are needed to update [`Unseen`] after it.
pub(super) struct StateBefore {
    timeline: u64,
    last_host: u32,
    /// The number of hosts.
    hosts: usize,
    unseen: Shared<Unseen>,
    /// A state with only the pools, hosts and networks. Set only if the operation can remove a way into a
    /// network, or make a firewall stricter.
    intent: Option<NetworkState>,
}

impl StateBefore {
    /// `None` below the feature level that records openings.
    pub(super) fn of(state: &NetworkState, operation: &Operation) -> Option<Self> {
        let may_close = matches!(
            operation,
            Operation::UpdateNetwork { .. }
                | Operation::DeleteNetwork { .. }
                | Operation::RemoveHost { .. }
                | Operation::Batch(_)
                | Operation::RestoreState { .. }
        ) || matches!(operation, Operation::ChangeFirewall(_))
            && state.level >= FeatureLevel::UNSEEN_RULES;
        (state.level >= FeatureLevel::UNSEEN).then(|| Self {
            timeline: state.timeline(),
            last_host: state.last_host,
            hosts: state.hosts.len(),
            unseen: state.unseen.clone(),
            intent: may_close.then(|| NetworkState {
                pools: state.pools.clone(),
                hosts: state.hosts.clone(),
                networks: state.networks.clone(),
                ..NetworkState::default()
            }),
        })
    }
}

impl NetworkState {
    pub(super) fn record_seen(&mut self, seen: &Seen) -> ApplyResult {
        self.require_epoch(seen.epoch)?;
        self.unseen.hosts.retain(|host| !seen.answered.contains(host));
        self.unseen.close(|number, host| seen.closed.get(&number).is_some_and(|it| it.contains(host)));
        self.unseen.confirm_rules(|network, revision, host| {
            seen.rules.get(&network).is_some_and(|it| it.revision == revision && it.hosts.contains(host))
        });
        Ok(Effect::Done)
    }

    /// Updates [`Unseen`] after an operation. New hosts are listed as not yet answered, and each removed way
    /// gets an opening. Openings end for hosts that were forgotten, and for ways that are wanted again.
    pub(super) fn update_unseen(&mut self, before: StateBefore) {
        let mut restored = Shared::default();
        if self.timeline() != before.timeline {
            restored = std::mem::replace(&mut self.unseen, before.unseen);
            // A host may have answered in the other timeline. A restore knows both, but a recovery does not.
            let knows_both = before.intent.is_some() && self.level >= FeatureLevel::NEW_HOSTS_AFTER_RESTORE;
            self.unseen.hosts.retain(|host| knows_both && restored.hosts.contains(host));
        } else if self.last_host != before.last_host {
            self.unseen.hosts.extend(self.hosts.keys().filter(|host| host.0 > before.last_host));
        }
        if (self.last_host, self.hosts.len()) != (before.last_host, before.hosts) {
            self.unseen.hosts.retain(|host| self.hosts.contains_key(host));
            self.unseen.close(|_, host| !self.hosts.contains_key(host));
            self.unseen.confirm_rules(|_, _, host| !self.hosts.contains_key(host));
        }
        if let Some(old) = before.intent.as_ref().filter(|_| self.level >= FeatureLevel::UNSEEN_RULES) {
            self.list_stricter_rules(old);
        }
        let undone = self.unseen.openings.iter().filter(|(_, it)| it.way.is_wanted(self));
        for number in Vec::from_iter(undone.map(|(number, _)| *number)) {
            self.unseen.openings.remove(&number);
        }
        for (way, pools) in before.intent.map(|old| self.ways_removed_since(&old)).unwrap_or_default() {
            let hosts = self.hosts.values().filter(|host| {
                // Removed hosts stay listed as leaving until their own rows are gone.
                let counts = host.is_participant() || way.network().is_some();
                counts && pools.contains(&host.pool) && !self.unseen.hosts.contains(&host.id)
            });
            let hosts = BTreeSet::from_iter(hosts.map(|host| host.id));
            if !hosts.is_empty() {
                self.unseen.add(Opening { way, revision: self.revision, hosts });
            }
        }
        for opening in restored.openings.values() {
            let is_known = self.unseen.openings.values().any(|known| known.way == opening.way);
            if !is_known && !opening.way.is_wanted(self) {
                self.unseen.add(Opening::clone(opening));
            }
        }
    }

    /// Lists the hosts of each network whose firewall may be stricter than in `old`. A firewall that is no
    /// longer enforced needs no list.
    fn list_stricter_rules(&mut self, old: &Self) {
        for (id, before) in old.networks.iter() {
            let (network, before) = (self.networks.get(id), before.policy());
            let policy = network.and_then(|it| it.policy()).filter(|it| it.mode == FirewallMode::Enforce);
            let Some((network, policy)) = network.zip(policy) else {
                if self.unseen.rules.contains_key(id) {
                    self.unseen.rules.remove(id);
                }
                continue;
            };
            if before != Some(policy) && policy.may_be_stricter_than(before.map(|it| &**it)) {
                let hosts = self.participants_of(network).map(|host| host.id);
                let hosts = BTreeSet::from_iter(hosts.filter(|host| !self.unseen.hosts.contains(host)));
                if !hosts.is_empty() {
                    self.unseen.rules.insert(*id, StricterRules { revision: self.revision, hosts });
                }
            }
        }
    }

    /// The ways that `old` has and this state lacks, each with the pools whose hosts may have its rows. Roles
    /// do not narrow the hosts down: a silent host keeps the rows of a role that it has lost.
    fn ways_removed_since(&self, old: &Self) -> Vec<(Way, BTreeSet<PoolId>)> {
        let mut removed = Vec::new();
        for (&network, record) in old.networks.iter().filter(|(id, it)| self.networks.get(id) != Some(it)) {
            if let Some((pool, gateway)) = old.gateway_of(record) {
                removed.push((Way::Gateway { network, gateway: gateway.clone() }, [pool].into()));
            }
            // The tunnels of a deleted network connect only VMs that were meant to reach each other.
            if self.networks.contains_key(&network) {
                let ways = record.pools.keys().map(|&pool| Way::Pool { network, pool });
                let ways = ways.chain((!record.is_encrypted).then_some(Way::Unencrypted { network }));
                removed.extend(ways.map(|way| (way, record.pools.keys().copied().collect())));
            }
        }
        let mut joined: BTreeMap<PoolId, BTreeSet<PoolId>> = BTreeMap::new();
        for host in old.hosts.values().filter(|it| it.is_participant() && self.hosts.get(&it.id) != Some(it))
        {
            let pools = joined.entry(host.pool).or_insert_with(|| {
                let networks = old.networks.values().filter(|it| it.pools.contains_key(&host.pool));
                networks.flat_map(|it| it.pools.keys().copied()).collect()
            });
            removed.push((Way::Host { host: host.id, name: old.host_ref(host) }, pools.clone()));
        }
        removed.retain(|(way, _)| !way.is_wanted(self));
        removed
    }
}

impl Unseen {
    fn add(&mut self, opening: Opening) {
        self.last_opening = self.last_opening.saturating_add(1);
        self.openings.insert(self.last_opening, Arc::new(opening));
        if self.openings.len() > MAX_OPENINGS {
            self.openings.pop_first();
        }
    }

    /// Strikes hosts off the lists of stricter rules. `is_done` gets the network and the revision of a list.
    fn confirm_rules(&mut self, is_done: impl Fn(NetworkId, u64, &HostId) -> bool) {
        self.rules.retain(|network, StricterRules { revision, hosts }| {
            hosts.retain(|host| !is_done(*network, *revision, host));
            !hosts.is_empty()
        });
    }

    /// Strikes the hosts for which `is_closed` holds off each opening, and removes the openings without
    /// hosts.
    fn close(&mut self, is_closed: impl Fn(u64, &HostId) -> bool) {
        self.openings.retain(|number, opening| {
            if opening.hosts.iter().any(|host| is_closed(*number, host)) {
                Arc::make_mut(opening).hosts.retain(|host| !is_closed(*number, host));
            }
            !opening.hosts.is_empty()
        });
    }
}
