//! What test packets add to the choices. Their results only start, delay and cancel planned moves.

use asterism_model::{Cause, Host, HostId, NextCenter, NextPool, PoolId, Star, Topology};

use super::Succession;
use crate::{
    base::timing,
    choices::finding::Wait,
    evidence::paths::{End, Health, pair_of},
    layout::links::Fabric,
};

impl Succession<'_> {
    /// Whether `to` is sick, and in worse health than `from`.
    pub(super) fn is_move_to_sicker_host(&self, from: HostId, to: HostId) -> bool {
        let health = self.election.health(to);
        health.is_sick() && health > self.election.health(from)
    }

    /// Refuses a host that is not well, with its health as the reason. A preferred host takes over only while
    /// it is well.
    pub(super) fn check_well(&self, host: HostId) -> Result<(), String> {
        let health = self.election.health(host);
        if health == Health::Well { Ok(()) } else { Err(health.to_string()) }
    }

    /// The successor of a sick center, or why it stays. `None` if it is not sick.
    pub(super) fn successor_of_sick_center(
        &self,
        pool: PoolId,
        star: &Star,
    ) -> Option<Result<NextCenter, String>> {
        let center = star.center.holder;
        let health = Some(self.election.health(center)).filter(|health| health.is_sick())?;
        if self.suffers_from_role(center, star.center.cause) {
            return Some(Err(format!(
                "{health}, as the last center did; the star's own traffic may be the cause"
            )));
        }
        let successor = self.healthy_replacement(pool, center, star.standby, center);
        let next = successor.map(|host| NextCenter { host, cause: Cause::Sick });
        Some(next.ok_or_else(|| format!("{health}, but no available host is clearly better")))
    }

    /// The host that should replace the standby. `None` if the standby is not sick, or no other host is well.
    pub(super) fn successor_of_sick_standby(&self, pool: PoolId, star: &Star) -> Option<HostId> {
        let standby = star.standby.filter(|host| self.election.health(*host).is_sick())?;
        self.healthy_replacement(pool, standby, None, star.center.holder)
    }

    /// The next pool-center, if the root is sick and its own pool has no successor. With two pools, all
    /// traffic between them would pass that host anyway.
    pub(super) fn successor_of_sick_root(&self, pool: PoolId) -> Option<NextPool> {
        let (stars, choice) = (&self.topology.stars, self.topology.pool_center.as_ref()?);
        let star = stars.get(&pool).filter(|star| self.election.health(star.center.holder).is_sick())?;
        let root = star.center.holder;
        let has_candidate = self
            .members
            .of_star(self.network, pool)
            .iter()
            .any(|host| self.is_electable(host.id) && !self.election.health(host.id).is_sick());
        if has_candidate
            || stars.len() < 3
            || self.election.gateway_pool.is_some()
            || self.suffers_from_role(root, choice.cause)
        {
            return None;
        }
        let well = stars.iter().filter(|(_, star)| self.is_well(star.center.holder)).map(|(pool, _)| *pool);
        let pool = well.min_by_key(|pool| self.election.load.pool(*pool))?;
        Some(NextPool { pool, cause: Cause::Sick, is_announced: false, is_drained: false })
    }

    /// Holds a drain until the paths of the successor have been tested since its move began.
    pub(super) fn wait_for_test_packets(&self, topology: &Topology, successor: &Host) -> Option<Wait> {
        let (state, measured) = (self.members.state(), &self.election.evidence.measured);
        let known = state.topologies().get(&self.network.id).filter(|_| measured.expects(successor.id))?;
        let is_known = known.next_pool.is_some_and(|next| next.pool == successor.pool)
            || known
                .stars
                .get(&successor.pool)
                .and_then(|star| star.next)
                .is_some_and(|it| it.host == successor.id);
        let peers = Fabric::with(self.members, self.network, topology).peers(successor);
        let mut pairs =
            peers.into_iter().filter_map(|peer| pair_of(state, self.network, [successor.id, peer]));
        let is_open = |pair| {
            let is_examined = measured.paths.get(&pair).is_some_and(|path| {
                path.history.has_new_limit()
                    && path
                        .history
                        .measured_at()
                        .is_some_and(|at| self.election.now < at + timing::PATH_PROOF)
            });
            !measured.has_sick_end(&pair) && (is_examined || measured.awaits(&pair))
        };
        (!is_known || measured.revision < known.revision || pairs.any(is_open))
            .then_some(Wait::TestPackets { host: successor.id })
    }

    /// A host to replace a sick one: `first` if it is well, else the best one but `except`.
    fn healthy_replacement(
        &self,
        pool: PoolId,
        sick: HostId,
        first: Option<HostId>,
        except: HostId,
    ) -> Option<HostId> {
        let best = self.best_with_vlans_of(pool, sick, except);
        first
            .into_iter()
            .chain(best)
            .find(|host| self.is_well(*host) && self.vlan_loss(*host, sick).is_none())
    }

    fn is_well(&self, host: HostId) -> bool {
        self.is_electable(host) && self.election.health(host) == Health::Well
    }

    /// Whether a host got its role from a sick one, and the loss has followed the role. Such loss would
    /// follow it to the next host too.
    fn suffers_from_role(&self, host: HostId, cause: Cause) -> bool {
        let evidence = self.election.evidence;
        let found =
            End::of(self.members.state(), self.network, host).zip(evidence.changed_at.get(&self.network.id));
        cause == Cause::Sick && found.is_some_and(|(end, at)| evidence.measured.suffers_from_role(end, *at))
    }
}
