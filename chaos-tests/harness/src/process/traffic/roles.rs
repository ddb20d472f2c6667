//! Follows the centers of the networks with VMs. The check of silences needs the moves that no operator has
//! requested, and the times in which a pool's traffic passes another site.

use asterism_api::v1::{Cause, DrainExtent, Star, Topology};
use asterism_lab::HostName;

use crate::process::{Crossing, CrossingCause, Effect, Fault, nemesis::site_of, setup::NETWORKS};

#[derive(Debug, Default)]
pub(in crate::process) struct Roles {
    /// The log index of `topologies`.
    pub index: u64,
    pub topologies: Vec<Topology>,
    /// When a controller last had no newer state.
    pub confirmed_ms: u64,
    /// One that still lasts ends at `u64::MAX`.
    pub crossings: Vec<Crossing>,
    pub failbacks: Vec<(String, Fault)>,
}

impl Roles {
    /// Takes the topologies of a controller, unless newer ones are known.
    pub fn see(&mut self, index: u64, mut topologies: Vec<Topology>, now_ms: u64) {
        if index <= self.index {
            return;
        }
        topologies.retain(|topology| NETWORKS.contains(&topology.network.as_str()));
        let (from_ms, known) = (self.confirmed_ms, failbacks(&self.topologies));
        for (network, host) in failbacks(&topologies).into_iter().filter(|it| !known.contains(it)) {
            self.failbacks.push((network, Fault { effect: Effect::Move(host), from_ms, until_ms: now_ms }));
        }
        let moving = stars(&topologies).filter_map(|(topology, star)| {
            Some((topology.network.clone(), pool_moved_through_other_site(topology, star)?))
        });
        self.see_crossings(CrossingCause::Move, &Vec::from_iter(moving), from_ms, now_ms);
        (self.index, self.topologies, self.confirmed_ms) = (index, topologies, now_ms);
    }

    /// Records that exactly these pools of these networks cross now. New ones began after `from_ms`.
    pub fn see_crossings(&mut self, cause: CrossingCause, pools: &[(String, u8)], from_ms: u64, now_ms: u64) {
        let mut new = pools.to_vec();
        for open in self.crossings.iter_mut().filter(|it| it.cause == cause && it.until_ms == u64::MAX) {
            match new.iter().position(|(network, pool)| *network == open.network && *pool == open.pool) {
                Some(known) => drop(new.remove(known)),
                None => open.until_ms = now_ms,
            }
        }
        let crossing = |(network, pool)| Crossing { network, pool, cause, from_ms, until_ms: u64::MAX };
        self.crossings.extend(new.into_iter().map(crossing));
    }

    /// Each standby, with its network.
    pub fn standbys(&self) -> Vec<(Topology, HostName)> {
        stars(&self.topologies)
            .filter_map(|(topology, star)| Some((topology.clone(), star.standby.as_ref()?.parse().ok()?)))
            .collect()
    }
}

fn stars(topologies: &[Topology]) -> impl Iterator<Item = (&Topology, &Star)> {
    topologies.iter().flat_map(|topology| topology.stars.iter().map(move |star| (topology, star)))
}

/// The preferred hosts that are about to become centers, with their networks.
fn failbacks(topologies: &[Topology]) -> Vec<(String, HostName)> {
    let failback = |(topology, star): (&Topology, &Star)| {
        let next = star.next.as_ref().filter(|next| next.cause() == Cause::Preferred)?;
        Some((topology.network.clone(), next.host.parse().ok()?))
    };
    stars(topologies).filter_map(failback).collect()
}

/// The star's pool, if its center hands over while the root is at another site.
fn pool_moved_through_other_site(topology: &Topology, star: &Star) -> Option<u8> {
    let (center, drain) = (&star.center.as_ref()?.holder, star.drain.as_ref()?);
    let root_pool = topology.pool_center.as_ref()?.holder.strip_prefix('p')?.parse().ok()?;
    let pool = center.parse::<HostName>().ok()?.pool;
    let hands_over = drain.host == *center || drain.extent() == DrainExtent::Cut;
    (hands_over && site_of(pool) != site_of(root_pool)).then_some(pool)
}

#[cfg(test)]
mod tests {
    use asterism_api::v1::{Choice, Drain, NextCenter};

    use super::*;

    /// The center of p2 is h1, and its preferred host h2 comes next.
    fn topologies(root_pool: &str, drained: Option<&str>) -> Vec<Topology> {
        let choice = |holder: &str| Some(Choice { holder: holder.into(), ..Choice::default() });
        let star = Star {
            center: choice("p2/h1"),
            next: Some(NextCenter { host: "p2/h2".into(), cause: Cause::Preferred.into() }),
            drain: drained.map(|host| Drain { host: host.into(), extent: DrainExtent::All.into() }),
            ..Star::default()
        };
        let pool_center = choice(root_pool);
        vec![Topology { network: "blue".into(), pool_center, stars: vec![star], ..Topology::default() }]
    }

    #[test]
    fn a_move_crosses_only_while_a_center_is_drained_and_the_root_is_at_another_site() {
        let mut roles = Roles::default();
        for (index, root_pool, drained, now_ms) in [
            (1, "p1", Some("p2/h3"), 100),
            (2, "p2", Some("p2/h1"), 200),
            (4, "p1", Some("p2/h1"), 300),
            (3, "p1", None, 400),
            (5, "p1", Some("p2/h1"), 500),
            (6, "p1", None, 600),
        ] {
            roles.see(index, topologies(root_pool, drained), now_ms);
        }
        let seen = Vec::from_iter(roles.crossings.iter().map(|it| (it.pool, it.from_ms, it.until_ms)));
        assert_eq!(seen, [(2, 200, 600)]);
        let failback = Fault { effect: Effect::Move(HostName::new(2, 2)), from_ms: 0, until_ms: 100 };
        assert_eq!(roles.failbacks, [("blue".to_owned(), failback)]);
    }
}
