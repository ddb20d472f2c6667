//! Resolves the roles in a network to hosts.
//!
//! Pure. Roles come from the last query, so they also resolve while no controller runs. Within an event,
//! `root` and `center` mean the hosts that had these roles at its start.

use std::collections::{BTreeMap, BTreeSet};

use super::ast::{HostRef, Place, PoolRef};
use crate::{address::HostName, answers::TopologyStatus};

impl TopologyStatus {
    /// The first reason why the network has not settled. `able` hosts may hold a role; the tunnels of
    /// `living` hosts must be up.
    pub(super) fn unsettled(&self, able: &BTreeSet<HostName>, living: &BTreeSet<HostName>) -> Option<String> {
        let is_in = |name: &str, set: &BTreeSet<HostName>| name.parse().is_ok_and(|host| set.contains(&host));
        let of = |problem: String| Some(format!("{}: {problem}", self.network));
        if self.next_pool.is_some() {
            return of("the pool-center moves".into());
        }
        // The return to the network's VNI waits for dead hosts.
        let all_live = self.stars.iter().flat_map(|star| &star.members).all(|it| is_in(&it.host, living));
        if self.conversion.as_ref().is_some_and(|conversion| all_live || conversion.stage != "switched") {
            return of("a conversion is in progress".into());
        }
        let has_centers = self.shape.as_deref() != Some("mesh");
        for star in self.stars.iter().filter(|_| has_centers) {
            let pool = &star.pool;
            let candidates = star.members.iter().filter(|member| is_in(&member.host, able)).count();
            if star.next.is_some() || star.drain.is_some() {
                return of(format!("the star of {pool} moves"));
            }
            if candidates > 0 && !star.center.as_ref().is_some_and(|center| is_in(&center.holder, able)) {
                return of(format!("{pool} has no available star-center"));
            }
            let wants_standby = self.resilience == "dual" && candidates > 1;
            if wants_standby != star.standby.as_ref().is_some_and(|standby| is_in(standby, able)) {
                return of(format!("standby of {pool} is {:?}", star.standby));
            }
        }
        let open = self
            .links
            .iter()
            .find(|link| link.state != "up" && is_in(&link.from, living) && is_in(&link.to, living));
        open.and_then(|link| of(format!("{} - {} is {}", link.from, link.to, link.state)))
    }
}

/// The role holders of one network.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Roles {
    root: Option<HostName>,
    centers: BTreeMap<u8, HostName>,
    standbys: BTreeMap<u8, HostName>,
    members: BTreeMap<u8, Vec<HostName>>,
}

impl Roles {
    pub(super) fn of(topology: &TopologyStatus) -> Self {
        let mut roles =
            Self { root: topology.root.as_deref().and_then(|root| root.parse().ok()), ..Self::default() };
        for star in &topology.stars {
            let Some(pool) = star.pool.strip_prefix('p').and_then(|digits| digits.parse().ok()) else {
                continue;
            };
            let host = |name: &String| name.parse::<HostName>().ok();
            roles.centers.extend(star.center.as_ref().and_then(|center| Some((pool, host(&center.holder)?))));
            roles.standbys.extend(star.standby.as_ref().and_then(|standby| Some((pool, host(standby)?))));
            roles.members.insert(pool, star.members.iter().filter_map(|member| host(&member.host)).collect());
        }
        roles
    }

    /// Resolves a host reference.
    ///
    /// # Errors
    /// When the network has no such host.
    pub(super) fn host(
        &self,
        who: &HostRef,
        named: &BTreeMap<String, HostName>,
        living: &BTreeSet<HostName>,
    ) -> Result<HostName, String> {
        let found = match who {
            HostRef::Host(name) => Some(*name),
            HostRef::Named(name) => named.get(name).copied(),
            HostRef::Root => self.root,
            HostRef::RootStandby => self.root.and_then(|root| self.standbys.get(&root.pool).copied()),
            HostRef::Center(pool) => self.centers.get(&self.pool(*pool)?).copied(),
            HostRef::Standby(pool) => self.standbys.get(&self.pool(*pool)?).copied(),
            HostRef::Leaf(pool) => {
                let pool = self.pool(*pool)?;
                let holders = [self.centers.get(&pool), self.standbys.get(&pool)];
                let mut members = self.members.get(&pool).into_iter().flatten();
                members.find(|host| living.contains(host) && !holders.contains(&Some(host))).copied()
            }
        };
        found.ok_or_else(|| format!("there is no `{who}` in {self:?}"))
    }

    /// Resolves a pool reference to its number.
    ///
    /// # Errors
    /// When no pool matches.
    pub(super) fn pool(&self, pool: PoolRef) -> Result<u8, String> {
        let inner = self.root.map(|root| root.pool);
        let found = match pool {
            PoolRef::Number(number) => Some(number),
            PoolRef::Inner => inner,
            PoolRef::Outer => self.members.keys().copied().find(|pool| Some(*pool) != inner),
        };
        found.ok_or_else(|| format!("there is no pool that is `{pool}` in {self:?}"))
    }

    /// The uplink that its rank prefers, for each host that has one.
    pub(super) fn preferred_uplinks(&self) -> Vec<(HostName, HostName)> {
        let members = self.members.values().flatten().copied();
        let up = |host: HostName| match self.centers.get(&host.pool) {
            Some(center) if *center == host => self.root.filter(|root| *root != host),
            center => center.copied(),
        };
        members.filter_map(|host| Some((host, up(host)?))).collect()
    }

    /// Whether the host matches one of these hosts or pools. A vacant role matches no host.
    pub(super) fn is_in(&self, host: HostName, places: &[Place], named: &BTreeMap<String, HostName>) -> bool {
        let everybody = self.members.values().flatten().copied().collect();
        places.iter().any(|place| match place {
            Place::Pool(pool) => self.pool(*pool) == Ok(host.pool),
            Place::Host(who) => self.host(who, named, &everybody) == Ok(host),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn topology() -> TopologyStatus {
        let star = |pool: &str, center: &str, standby: &str, members: [&str; 3]| {
            let members = members.map(|host| json!({"host": host}));
            json!({"pool": pool, "center": {"holder": center}, "standby": standby, "next": null, "drain": null,
                   "members": members})
        };
        let text = json!({
            "network": "blue", "resilience": "dual", "root": "p2/h1", "next_pool": null,
            "stars": [star("p1", "p1/h2", "p1/h1", ["p1/h1", "p1/h2", "p1/h3"]),
                      star("p2", "p2/h1", "p2/h3", ["p2/h1", "p2/h2", "p2/h3"])],
            "links": [{"from": "p1/h3", "to": "p1/h2", "state": "up"}, {"from": "p1/h2", "to": "p2/h1", "state": "down"}],
        });
        serde_json::from_value(text).unwrap()
    }

    fn hosts(names: &[&str]) -> BTreeSet<HostName> {
        names.iter().map(|name| name.parse().unwrap()).collect()
    }

    const ALL: [&str; 6] = ["p1/h1", "p1/h2", "p1/h3", "p2/h1", "p2/h2", "p2/h3"];

    #[test]
    fn roles_are_found_in_the_pool_that_is_not_the_pool_center_unless_one_is_named() {
        let roles = Roles::of(&topology());
        let find = |who| roles.host(&who, &BTreeMap::new(), &hosts(&ALL)).unwrap().to_string();
        assert_eq!(find(HostRef::Root), "p2/h1");
        assert_eq!(find(HostRef::RootStandby), "p2/h3");
        assert_eq!(find(HostRef::Center(PoolRef::Outer)), "p1/h2");
        assert_eq!(find(HostRef::Leaf(PoolRef::Outer)), "p1/h3");
        assert_eq!(find(HostRef::Leaf(PoolRef::Inner)), "p2/h2");
        assert_eq!(find(HostRef::Standby(PoolRef::Number(1))), "p1/h1");
        assert_eq!(roles.pool(PoolRef::Inner), Ok(2));
    }

    #[test]
    fn leaves_prefer_their_star_center_and_that_the_root() {
        let uplinks = Roles::of(&topology()).preferred_uplinks();
        let words: Vec<String> = uplinks.iter().map(|(host, peer)| format!("{host}>{peer}")).collect();
        assert_eq!(words, ["p1/h1>p1/h2", "p1/h2>p2/h1", "p1/h3>p1/h2", "p2/h2>p2/h1", "p2/h3>p2/h1"]);
    }

    #[test]
    fn a_place_holds_its_hosts_and_no_other() {
        let roles = Roles::of(&topology());
        let places = [Place::Pool(PoolRef::Outer), Place::Host(HostRef::Root)];
        let is_in = |host: &str| roles.is_in(host.parse().unwrap(), &places, &BTreeMap::new());
        assert_eq!(ALL.map(is_in), [true, true, true, true, false, false]);
    }

    #[test]
    fn settling_needs_filled_roles_and_live_tunnels() {
        let living = hosts(&ALL);
        assert_eq!(topology().unsettled(&living, &living), Some("blue: p1/h2 - p2/h1 is down".into()));
        let without_root = hosts(&["p1/h1", "p1/h2", "p1/h3", "p2/h2", "p2/h3"]);
        let problem = topology().unsettled(&without_root, &without_root);
        assert_eq!(problem, Some("blue: p2 has no available star-center".into()));
        let mut up = topology();
        up.links[1].state = "up".into();
        assert_eq!(up.unsettled(&living, &living), None);
        up.stars[0].next = Some(json!({}));
        assert_eq!(up.unsettled(&living, &living), Some("blue: the star of p1 moves".into()));
    }
}
