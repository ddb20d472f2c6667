//! The next step of a network's pool-center. See the table in [`crate::succession`].

use asterism_model::{
    Cause, Choice, Host, HostId, NextPool, PoolId, PoolLink, Resilience, Shape, Timestamp, Topology,
};

use super::{Step, Succession, cut_off::latest};
use crate::{
    base::{tick::Tick, timing},
    choices::finding::{Finding, Motion, Wait},
    evidence::{judge::Verdict, paths::Health},
};

/// The current and the next pool-center.
pub struct PoolCenters {
    pub center: Option<Choice<PoolId>>,
    pub next: Option<NextPool>,
}

/// Orders the candidates for pool-center; the lowest wins. All traffic between pools passes the winner's
/// star-center, so the quality of its paths counts before an even spread of networks.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PoolOrder {
    center_health: Option<Health>,
    /// See [`Succession::missing_paths`].
    missing_paths: Option<usize>,
    /// A root without a standby fails over only with a leader.
    lacks_standby: bool,
    /// The number of networks whose pool-center the pool is.
    networks: usize,
    pool: PoolId,
}

impl Succession<'_> {
    /// The pool-center after one step; `None` if no pool has a star.
    pub fn step_pool_center(&self) -> Step<PoolCenters> {
        let next = self.topology.next_pool.filter(|next| self.pool_works(next.pool));
        let current = self.topology.pool_center.as_ref();
        let stays = |pool| self.pool_works(pool) || self.stays_unreachable(pool, next);
        let Some(center) = current.filter(|choice| stays(choice.holder)) else {
            return self.elect_pool(next, |_| true);
        };
        let sickens = |pool| {
            let roots = self.star_center(center.holder).zip(self.star_center(pool));
            self.election.gateway_pool.is_none()
                && roots.is_some_and(|(from, to)| self.is_move_to_sicker_host(from, to))
        };
        let next = next.filter(|next| next.pool != center.holder && !sickens(next.pool));
        let mut step = Step::to(PoolCenters { center: Some(center.clone()), next: None });
        match self.isolated_from(center.holder) {
            Some(at) if at <= self.election.now => {
                return self.elect_pool(next, |pool| self.may_connect(pool));
            }
            later => step.look_again = later,
        }
        if let Some(next) = self.next_pool(center.holder, next, &mut step) {
            self.step_toward_pool(center.holder, next, &mut step);
        }
        step
    }

    fn star_center(&self, pool: PoolId) -> Option<HostId> {
        self.topology.stars.get(&pool).map(|star| star.center.holder)
    }

    /// Whether the pool has a star whose center has not failed.
    fn pool_works(&self, pool: PoolId) -> bool {
        self.star_center(pool).is_some_and(|center| self.election.failure(center).is_none())
    }

    /// Whether the pool's star-center is healthy enough to be elected root.
    fn is_able(&self, pool: PoolId) -> bool {
        let center = self.star_center(pool);
        self.pool_works(pool) && center.is_some_and(|center| self.election.verdicts.of(center).is_able())
    }

    /// In the first election, no star has its standby yet.
    fn can_have_standby(&self, pool: PoolId) -> bool {
        let hosts = self.members.of_star(self.network, pool).iter();
        let mut fit = hosts.filter(|host| host.is_eligible() && self.election.failure(host.id).is_none());
        self.network.resilience == Resilience::Dual && fit.nth(1).is_some()
    }

    fn able_others(&self, pool: PoolId) -> impl Iterator<Item = PoolId> {
        self.topology.stars.keys().copied().filter(move |other| *other != pool && self.is_able(*other))
    }

    /// Whether the pool-center is unreachable and keeps its role: its standby still connects the pools, or no
    /// other pool needs a root. A pool needs one to reach a third pool, and for a planned move.
    fn stays_unreachable(&self, pool: PoolId, next: Option<NextPool>) -> bool {
        let stars = &self.topology.stars;
        let is_unreachable = self.election.verdicts.unreachable.contains(&pool);
        let Some(star) = stars.get(&pool).filter(|_| is_unreachable) else { return false };
        let needs_root = |other: PoolId| {
            self.network.shape == Shape::OneStar
                || stars[&other].next.is_some()
                || self.preferred_pool() == Some(other)
                || stars.keys().any(|third| *third != other && self.pool_works(*third))
        };
        let has_standby = star.standby.is_some_and(|standby| self.works(standby, pool));
        next.is_none() && (has_standby || !self.able_others(pool).any(needs_root))
    }

    /// When to replace a working pool-center that is apart from all other pools, so that these reach each
    /// other. A gateway's pool stays, since its own VMs would lose the VLAN.
    fn isolated_from(&self, pool: PoolId) -> Option<Tick> {
        let (apart, state) = (&self.election.verdicts.apart, self.members.state());
        if apart.is_empty() || self.election.gateway_pool == Some(pool) {
            return None;
        }
        let from = |other| {
            let link = PoolLink::between(pool, other)?;
            let seen = |pool| self.election.evidence.hosts.get(&self.star_center(pool)?);
            let since = *apart.get(&link)?;
            let lost = seen(pool)?.lost_from(since, seen(other)?.agreeing_since, self.election.timeouts);
            Some(lost.max(since + timing::cut_off(state.bfd_multiplier(link).is_some())))
        };
        let last = latest(self.able_others(pool).map(from));
        last.filter(|_| self.able_others(pool).any(|other| self.may_connect(other)))
    }

    /// Whether `pool` may reach another able pool: the link to at least one is not known to be down.
    fn may_connect(&self, pool: PoolId) -> bool {
        let mut links = self.able_others(pool).filter_map(|other| PoolLink::between(pool, other));
        links.any(|link| !self.election.verdicts.apart.contains_key(&link))
    }

    /// Chooses a pool-center at once, because there is none or it has failed. The target of a running move
    /// comes first, then the preferred pool, then the best by [`PoolOrder`].
    fn elect_pool(&self, next: Option<NextPool>, is_candidate: impl Fn(PoolId) -> bool) -> Step<PoolCenters> {
        let stars = &self.topology.stars;
        let current = self.topology.pool_center.as_ref();
        let cause = match current {
            None => Cause::First,
            Some(choice) if !stars.contains_key(&choice.holder) => Cause::Removed,
            Some(choice) if self.pool_works(choice.holder) => Cause::CutOff,
            Some(_) => Cause::Dead,
        };
        let preferred = self.preferred_pool().filter(|pool| self.is_able(*pool) && is_candidate(*pool));
        let able = stars.keys().filter(|pool| self.is_able(**pool) && is_candidate(**pool));
        let order = |pool| {
            let center = self.star_center(pool);
            PoolOrder {
                center_health: center.map(|center| self.election.health(center)),
                missing_paths: center.map(|center| self.missing_paths(center)),
                lacks_standby: !self.can_have_standby(pool),
                networks: self.election.load.pool(pool),
                pool,
            }
        };
        let best = able.min_by_key(|pool| order(**pool)).copied();
        let kept = current.filter(|choice| stars.contains_key(&choice.holder));
        let of = |holder, cause| Choice { holder, cause, since: Timestamp::default(), evidence: None };
        let center =
            match (next.map(|next| next.pool).filter(|pool| is_candidate(*pool)), preferred, best, kept) {
                (Some(next), ..) => Some(of(next, cause)),
                (None, Some(preferred), ..) => Some(of(preferred, Cause::Preferred)),
                (None, None, Some(best), _) => Some(of(best, cause)),
                (None, None, None, Some(choice)) => Some(choice.clone()),
                // A network needs a pool-center, even if its star-center is doubtful.
                (None, None, None, None) => stars.keys().next().map(|pool| of(*pool, cause)),
            };
        Step::to(PoolCenters { center, next: None })
    }

    /// The pool that should replace a working pool-center, and why.
    fn next_pool(
        &self,
        center: PoolId,
        next: Option<NextPool>,
        step: &mut Step<PoolCenters>,
    ) -> Option<NextPool> {
        let preferred = self.preferred_pool().filter(|preferred| *preferred != center);
        if let Some(pool) = preferred {
            if next.is_some_and(|next| next.pool == pool) {
                return next;
            }
            let verdict = self.star_center(pool).map(|center| self.election.verdicts.of(center));
            let unwell = self.star_center(pool).and_then(|center| self.check_well(center).err());
            let why = match verdict {
                None => "it has no star-center".into(),
                Some(Verdict::Able { .. })
                    if let (Some(why), None) = (unwell, self.election.gateway_pool) =>
                {
                    format!("its star-center is {why}")
                }
                // A gateway is down until its pool has the role.
                Some(Verdict::Able { since })
                    if self.election.is_back(*since) || self.election.gateway_pool.is_some() =>
                {
                    return Some(NextPool {
                        pool,
                        cause: Cause::Preferred,
                        is_announced: false,
                        is_drained: false,
                    });
                }
                Some(Verdict::Able { since }) => {
                    let grace = self.election.timeouts.fail_back;
                    step.look_again(*since + grace);
                    format!("its star-center takes over once it has been available for {grace:?}")
                }
                Some(verdict @ (Verdict::Doubtful(_) | Verdict::Unreachable | Verdict::Dead(_))) => {
                    format!("its star-center is {verdict}")
                }
            };
            step.findings.push(Finding::PreferredPoolPassedOver { network: self.network.id, pool, why });
        }
        next.filter(|next| matches!(next.cause, Cause::Moved | Cause::Sick))
            .or_else(|| self.successor_of_sick_root(center))
    }

    /// Takes one step of a planned move of the pool-center.
    fn step_toward_pool(&self, from: PoolId, mut next: NextPool, step: &mut Step<PoolCenters>) {
        let motion = Motion::PoolCenter { to: next.pool };
        let wait = self.wait_for_pool(from, &mut next);
        step.choice.next = Some(next);
        match wait {
            Some(wait) => {
                if let Wait::Settling { .. } = wait {
                    step.look_again = step.look_again.into_iter().chain(self.settles_at()).min();
                }
                step.findings.push(self.waiting(motion, wait));
            }
            None => {
                let NextPool { pool, cause, .. } = next;
                let center = Choice { holder: pool, cause, since: Timestamp::default(), evidence: None };
                step.choice = PoolCenters { center: Some(center), next: None };
            }
        }
    }

    /// What the move of the pool-center waits for. Starts or cancels the drain in `next`. `None` if all hosts
    /// have left the old root, and the move can end.
    fn wait_for_pool(&self, from: PoolId, next: &mut NextPool) -> Option<Wait> {
        let (old, new) = (self.topology.stars.get(&from)?, self.topology.stars.get(&next.pool)?);
        let root = old.center.holder;
        let heads = [self.host(new.center.holder), new.standby.and_then(|standby| self.host(standby))];
        if let Some((host, peers)) =
            self.tunnel_states(&self.topology_with_next_pool(*next)).unready_peers_of_next_pool(heads, root)
        {
            next.is_announced = false;
            next.is_drained = false;
            return Some(Wait::Tunnels { host, peers });
        }
        let leaving: Vec<&Host> =
            [Some(root), old.standby].into_iter().flatten().filter_map(|host| self.host(host)).collect();
        if !next.is_drained {
            let cannot = || leaving.iter().find_map(|host| self.wait_before_drain(None, host.id));
            // A gateway is down until its pool has the role.
            let root = heads[0].filter(|_| self.election.gateway_pool.is_none());
            let wait = self
                .wait_for_settling()
                .or_else(cannot)
                .or_else(|| self.wait_for_test_packets(&self.topology_with_next_pool(*next), root?));
            if wait.is_some() {
                return wait;
            }
            next.is_drained = true;
        }
        let topology = self.topology_with_next_pool(*next);
        let tunnel_states = self.tunnel_states(&topology);
        let staying = leaving.into_iter().find_map(|host| {
            let peers = tunnel_states.peers_still_sending(host);
            (!peers.is_empty()).then_some(Wait::Leaving { host: host.id, peers })
        });
        staying.or_else(|| self.wait_for_settling())
    }

    fn topology_with_next_pool(&self, next: NextPool) -> Topology {
        Topology { next_pool: Some(next), ..self.topology.clone() }
    }
}
