//! What a gateway adds to the choices: directed keys, and a root and a standby that have its VLAN.
//!
//! Gateways on shared tunnels have one root. A move of that root never gives up a working gateway to gain
//! others.

use std::collections::BTreeSet;

use asterism_model::{Cause, DirectedKeys, HostId, NetworkId, NextCenter, PoolId, Star, Vni};

use super::{Step, Succession};
use crate::{
    choices::{
        finding::{Finding, Motion},
        vni,
    },
    evidence::gateway::{Obstacle, Proof},
};

impl Succession<'_> {
    /// The directed keys after one step. `taken` has all VNIs in use.
    pub fn step_keys(&self, taken: &BTreeSet<Vni>) -> Step<Option<DirectedKeys>> {
        let (network, current) = (self.network.id, self.topology.directed);
        let is_wanted = self.network.gateway.is_some() && !self.topology.is_mesh();
        if is_wanted == current.is_some() {
            return Step::to(current);
        }
        let known = self.members.state().topologies().get(&network);
        let is_in_use = !self.topology.is_mesh() && known.is_some_and(|known| known.root().is_some());
        if let Some(wait) = self.wait_for_silent_host().filter(|_| is_in_use) {
            return Step { findings: vec![self.waiting(Motion::Keys, wait)], ..Step::to(current) };
        }
        match vni::DIRECTED.map(|first| vni::in_range(self.members.state(), network, first, taken)) {
            _ if !is_wanted => Step::to(None),
            [Some(up), Some(down)] if up != down => Step::to(Some(DirectedKeys { up, down })),
            _ => Step { findings: vec![Finding::NoVni { network }], ..Step::to(None) },
        }
    }

    /// The gateway's pool, or else the one that the operator prefers.
    pub(super) fn preferred_pool(&self) -> Option<PoolId> {
        self.election.gateway_pool.or(self.network.preferred_pool)
    }

    /// Why `host` is strictly worse than `other`: it lacks a VLAN of `other`, and `other` lacks none of its
    /// VLANs.
    pub(super) fn vlan_deficit(&self, host: HostId, other: HostId) -> Option<Obstacle> {
        self.vlan_loss(host, other).filter(|_| self.vlan_loss(other, host).is_none())
    }

    /// Why `host` lacks a VLAN that `other` has, so that a move from `other` to `host` would lose a gateway.
    pub(super) fn vlan_loss(&self, host: HostId, other: HostId) -> Option<Obstacle> {
        self.election.gateway_pool?;
        let is_plugged_by_pool = self.host(host)?.xapi.is_some();
        let [own, others] = [host, other]
            .map(|host| self.host(host).map(|host| self.election.vlans(host)).unwrap_or_default());
        // If probes fail on `other` and none passes, its port has probably lost the VLANs without probes too.
        if others.values().any(|found| matches!(found, Err(Obstacle::Silent { .. })))
            && others.values().all(|found| *found != Ok(Proof::Proven))
        {
            return None;
        }
        let serves_any = own.values().any(Result::is_ok);
        let is_loss = |network: NetworkId, found: &Result<Proof, Obstacle>| match found {
            Ok(_) => false,
            Err(_) if others.get(&network).is_some_and(Result::is_err) => false,
            // Probes count only if both hosts have them.
            Err(Obstacle::Silent { .. }) => self.topology.probers.contains(&other),
            // A pool plugs a new VLAN host by host, which must not move the gateways that work.
            Err(Obstacle::NoBridge { .. }) if is_plugged_by_pool && serves_any => {
                others.get(&network) == Some(&Ok(Proof::Proven))
            }
            Err(_) => true,
        };
        own.into_iter().find(|(network, found)| is_loss(*network, found)).and_then(|(_, found)| found.err())
    }

    /// The best host, apart from `except`, that has all VLANs of `model`.
    pub(super) fn best_with_vlans_of(&self, pool: PoolId, model: HostId, except: HostId) -> Option<HostId> {
        let mut hosts = self.members.of_star(self.network, pool).to_vec();
        hosts.retain(|host| self.vlan_loss(host.id, model).is_none());
        self.election.best(&hosts, Some(except))
    }

    /// The host that should replace a center without the VLAN.
    pub(super) fn center_with_vlan(&self, pool: PoolId, star: &Star) -> Option<NextCenter> {
        let center = star.center.holder;
        self.election.vlan_obstacle(self.host(center)?)?;
        let best = self.best_with_vlans_of(pool, center, center);
        let is_better =
            |host: &HostId| self.is_electable(*host) && self.vlan_deficit(center, *host).is_some();
        let host =
            [star.standby, star.next.map(|next| next.host), best].into_iter().flatten().find(is_better)?;
        Some(NextCenter { host, cause: Cause::CutOff })
    }

    /// The host that should replace a standby without the VLAN. The center's VLANs count first.
    pub(super) fn standby_with_vlan(&self, pool: PoolId, star: &Star) -> Option<HostId> {
        let (center, standby) = (star.center.holder, star.standby?);
        self.election.vlan_obstacle(self.host(standby)?)?;
        self.vlan_loss(standby, center)
            .and_then(|_| self.best_with_vlans_of(pool, center, center))
            .or_else(|| self.best_with_vlans_of(pool, standby, center))
            .filter(|best| self.vlan_loss(standby, *best).is_some())
    }
}
