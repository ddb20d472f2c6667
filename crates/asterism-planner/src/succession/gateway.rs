//! What a gateway adds to the choices: directed keys, and a root and a standby that have its VLAN.
//!
//! Gateways on shared tunnels have one root. A host is better for them only if it lacks fewer VLANs.

use std::{cmp::Ordering, collections::BTreeSet};

use asterism_model::{Cause, DirectedKeys, HostId, NetworkId, NextCenter, PoolId, Star, Vni};

use super::{Step, Succession};
use crate::{
    Finding,
    finding::Motion,
    gateway::{Obstacle, Proof},
    vni,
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
        if let Some(wait) = self.silent_host().filter(|_| is_in_use) {
            return Step { findings: vec![self.waiting(Motion::Keys, wait)], ..Step::to(current) };
        }
        match vni::DIRECTED.map(|first| vni::allocate(network, first, taken)) {
            _ if !is_wanted => Step::to(None),
            [Some(up), Some(down)] if up != down => Step::to(Some(DirectedKeys { up, down })),
            _ => Step { findings: vec![Finding::NoVni { network }], ..Step::to(None) },
        }
    }

    /// The gateway's pool, or else the one that the operator prefers.
    pub(super) fn preferred_pool(&self) -> Option<PoolId> {
        self.election.gateway_pool.or(self.network.preferred_pool)
    }

    /// Why `host` lacks a VLAN of `other`, if it lacks more VLANs than `other` does.
    pub(super) fn vlan_deficit(&self, host: HostId, other: HostId) -> Option<Obstacle> {
        self.compare_vlans(host, other).filter(|(order, _)| order.is_gt()).map(|(_, obstacle)| obstacle)
    }

    /// Why a move would take a gateway down, unless it brings more of them up.
    pub(super) fn vlan_loss(&self, successor: HostId, center: HostId) -> Option<Obstacle> {
        self.compare_vlans(successor, center).filter(|(order, _)| order.is_ge()).map(|(_, obstacle)| obstacle)
    }

    /// Compares how many VLANs both lack, and says why `host` lacks one of `other`. `None` if it has all.
    fn compare_vlans(&self, host: HostId, other: HostId) -> Option<(Ordering, Obstacle)> {
        self.election.gateway_pool?;
        let is_plugged_by_pool = self.host(host)?.xapi.is_some();
        let [mut own, others] = [host, other]
            .map(|host| self.host(host).map(|host| self.election.vlans(host)).unwrap_or_default());
        let serves_any = own.values().any(Result::is_ok);
        let other_lacks = |network: &NetworkId| others.get(network).is_some_and(Result::is_err);
        own.retain(|network, found| match found {
            Ok(_) => false,
            Err(_) if other_lacks(network) => true,
            // Probes count only if both have them.
            Err(Obstacle::Silent { .. }) => self.topology.probers.contains(&other),
            // A pool plugs a new VLAN host by host, which must not move the gateways that work.
            Err(Obstacle::NoBridge { .. }) if is_plugged_by_pool && serves_any => {
                others.get(network) == Some(&Ok(Proof::Proven))
            }
            Err(_) => true,
        });
        let order = own.len().cmp(&others.keys().filter(|network| other_lacks(network)).count());
        let (_, found) = own.into_iter().find(|(network, _)| !other_lacks(network))?;
        Some((order, found.err()?))
    }

    /// The host that should replace a center without the VLAN.
    pub(super) fn center_with_vlan(&self, pool: PoolId, star: &Star) -> Option<NextCenter> {
        let center = star.center.holder;
        self.election.vlan_obstacle(self.host(center)?)?;
        let best = self.election.best(self.members.of_star(self.network, pool), Some(center));
        let is_better =
            |host: &HostId| self.is_electable(*host) && self.vlan_deficit(center, *host).is_some();
        let host =
            [star.standby, star.next.map(|next| next.host), best].into_iter().flatten().find(is_better)?;
        Some(NextCenter { host, cause: Cause::CutOff })
    }

    /// The host that should replace a standby without the VLAN.
    pub(super) fn standby_with_vlan(&self, pool: PoolId, star: &Star) -> Option<HostId> {
        let standby = star.standby?;
        self.election.vlan_obstacle(self.host(standby)?)?;
        let best = self.election.best(self.members.of_star(self.network, pool), Some(star.center.holder))?;
        self.vlan_deficit(standby, best).map(|_| best)
    }
}
