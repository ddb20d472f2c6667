//! Decides which hosts may be center or standby, which have failed, and which candidate is the best.
//!
//! Roles are sticky: [`crate::succession`] replaces a host only if it has failed, or if an operator wants
//! another one. The best candidate is the center of the fewest stars, then the standby of the fewest, then
//! the one with the lowest id. Hosts without a gateway's VLAN, with bad paths, or without bonds come last.

use std::collections::BTreeMap;

use asterism_model::{
    Cause, Host, HostId, NetworkId, NetworkState, PoolAttachment, PoolId, Star, Uplinks, pool::Standing,
};

use crate::{
    base::{tick::Tick, timing::HealthTimeouts},
    evidence::{
        Evidence,
        gateway::{self, Obstacle, Proof},
        judge::{Verdict, Verdicts},
        paths::Health,
    },
};

/// The roles of each host, and the number of networks that each pool is the center of.
#[derive(Debug, Default)]
pub struct Load {
    hosts: BTreeMap<HostId, Roles>,
    pools: BTreeMap<PoolId, usize>,
}

/// The number of one host's roles.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Roles {
    /// Stars whose center it is.
    pub centers: usize,
    /// Stars whose standby it is.
    pub standbys: usize,
}

impl Load {
    pub fn of(state: &NetworkState) -> Self {
        let mut load = Self::default();
        for topology in state.topologies().values() {
            for star in topology.stars.values() {
                load.move_star(None, Some(star));
            }
            if let Some(choice) = &topology.pool_center {
                load.move_pool(None, Some(choice.holder));
            }
        }
        load
    }

    pub fn host(&self, host: HostId) -> Roles {
        self.hosts.get(&host).copied().unwrap_or_default()
    }

    /// Updates the counts when a star gets another center or standby.
    pub fn move_star(&mut self, from: Option<&Star>, to: Option<&Star>) {
        if let Some(star) = from {
            let center = self.hosts.entry(star.center.holder).or_default();
            center.centers = center.centers.saturating_sub(1);
            if let Some(standby) = star.standby {
                let standby = self.hosts.entry(standby).or_default();
                standby.standbys = standby.standbys.saturating_sub(1);
            }
        }
        if let Some(star) = to {
            self.hosts.entry(star.center.holder).or_default().centers += 1;
            if let Some(standby) = star.standby {
                self.hosts.entry(standby).or_default().standbys += 1;
            }
        }
    }

    /// Updates the counts when a network gets another pool-center.
    pub fn move_pool(&mut self, from: Option<PoolId>, to: Option<PoolId>) {
        if let Some(count) = from.and_then(|from| self.pools.get_mut(&from)) {
            *count = count.saturating_sub(1);
        }
        if let Some(to) = to {
            *self.pools.entry(to).or_default() += 1;
        }
    }

    pub fn pool(&self, pool: PoolId) -> usize {
        self.pools.get(&pool).copied().unwrap_or(0)
    }

    /// Lower is better.
    pub fn score(&self, host: &Host) -> (bool, Roles, HostId) {
        (host.uplinks == Uplinks::One, self.host(host.id), host.id)
    }
}

/// Why a host can no longer keep its role.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub cause: Cause,
    /// The evidence for it.
    pub evidence: Option<String>,
}

/// The input for the elections of one network.
#[derive(Clone, Copy)]
pub struct Election<'a> {
    pub state: &'a NetworkState,
    pub network: NetworkId,
    pub gateway_pool: Option<PoolId>,
    pub evidence: &'a Evidence,
    pub verdicts: &'a Verdicts,
    pub timeouts: &'a HealthTimeouts,
    pub now: Tick,
    pub load: &'a Load,
}

impl Election<'_> {
    /// Since when the host may be elected, or why it may not.
    pub fn eligibility(&self, host: &Host) -> Result<Tick, String> {
        if !host.is_eligible() {
            let is_by_pool = host.standing == Standing::Enabled;
            return Err(if is_by_pool { "disabled by its pool" } else { "drained" }.into());
        }
        match (self.verdicts.of(host.id), self.bridge_obstacle(host.id)) {
            (Verdict::Able { since }, None) => Ok(*since),
            (Verdict::Able { .. }, Some(why)) => Err(why.into()),
            (verdict @ (Verdict::Doubtful(_) | Verdict::Unreachable | Verdict::Dead(_)), _) => {
                Err(verdict.to_string())
            }
        }
    }

    pub fn health(&self, host: HostId) -> Health {
        let (state, measured) = (self.state, &self.evidence.measured);
        let health =
            || Some(measured.health(state, state.network_or_trunk(self.network)?, state.hosts().get(&host)?));
        measured.hosts.get(&host).and_then(|_| health()).unwrap_or(Health::Well)
    }

    /// What counts before the number of roles. Lower is better.
    pub fn fitness(&self, host: &Host) -> impl Ord + use<> {
        let vlans = self.vlans(host);
        let lacking = vlans.values().filter(|found| found.is_err()).count();
        let mut proofs = Vec::from_iter(vlans.into_values().flatten());
        proofs.sort_unstable();
        (lacking, self.health(host.id), proofs)
    }

    /// Why the host can't have the network's bridge.
    pub fn bridge_obstacle(&self, host: HostId) -> Option<&str> {
        let seen = self.evidence.hosts.get(&host)?;
        seen.blocked_networks.get(&self.network).map(String::as_str)
    }

    /// Why a host of the gateway's pool lacks a VLAN, if it shows that.
    pub fn vlan_obstacle(&self, host: &Host) -> Option<Obstacle> {
        self.vlans(host).into_values().find_map(Result::err)
    }

    /// What a host of the gateways' pool shows of each VLAN, by network. A silent one has no proof.
    pub fn vlans(&self, host: &Host) -> BTreeMap<NetworkId, Result<Proof, Obstacle>> {
        if self.gateway_pool != Some(host.pool) {
            return BTreeMap::new();
        }
        let examined = self.state.gateways_over(self.network).map(|(network, wanted)| {
            let found = gateway::examine(self.state, network, wanted, host, self.evidence);
            (network, found.map_or(Ok(Proof::Missing), |found| found.map(|vlan| vlan.proof)))
        });
        examined.collect()
    }

    /// Why a host must be replaced: it is dead or unreachable, or it can't have the network's bridge. `None`
    /// for a host that is only disabled or doubtful, since it works until it is replaced.
    pub fn failure(&self, host: HostId) -> Option<Failure> {
        let failure = |cause, why: &str| Some(Failure { cause, evidence: Some(why.into()) });
        match (self.verdicts.of(host), self.bridge_obstacle(host)) {
            (Verdict::Dead(why), _) => failure(Cause::Dead, why),
            (verdict @ Verdict::Unreachable, _) => failure(Cause::CutOff, &verdict.to_string()),
            (Verdict::Able { .. } | Verdict::Doubtful(_), Some(why)) => failure(Cause::CutOff, why),
            (Verdict::Able { .. } | Verdict::Doubtful(_), None) => None,
        }
    }

    /// Whether a preferred host has been available long enough to replace a working one.
    pub fn is_back(&self, since: Tick) -> bool {
        self.now >= since + self.timeouts.fail_back
    }

    /// The pool's preferred host and since when it is available, if it may be elected.
    pub fn able_preferred(&self, hosts: &[&Host], attachment: &PoolAttachment) -> Option<(HostId, Tick)> {
        let preferred = attachment.preferred_host.filter(|host| self.health(*host) == Health::Well)?;
        let host = hosts.iter().find(|host| host.id == preferred && self.vlan_obstacle(host).is_none())?;
        Some((preferred, self.eligibility(host).ok()?))
    }

    /// The best candidate, without `except`.
    pub fn best(&self, hosts: &[&Host], except: Option<HostId>) -> Option<HostId> {
        self.best_by(hosts, except, |_| 0)
    }

    /// The same, among the candidates with the lowest `penalty`.
    pub fn best_by(
        &self,
        hosts: &[&Host],
        except: Option<HostId>,
        penalty: impl Fn(HostId) -> usize,
    ) -> Option<HostId> {
        let able = hosts.iter().filter(|host| Some(host.id) != except && self.eligibility(host).is_ok());
        able.min_by_key(|host| (self.fitness(host), penalty(host.id), self.load.score(host)))
            .map(|host| host.id)
    }
}
