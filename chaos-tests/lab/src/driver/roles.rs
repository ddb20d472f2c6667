//! The hosts that held the roles of a network at the time of one query. Pure.

use std::{collections::BTreeMap, fmt};

use crate::{
    address::HostName,
    answers::TopologyStatus,
    error::{LabError, Result},
};

/// The role holders of one network. A method that asks for a vacant role fails. A mesh has only leaves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    root: Option<HostName>,
    centers: BTreeMap<u8, HostName>,
    standbys: BTreeMap<u8, HostName>,
    members: BTreeMap<u8, Vec<HostName>>,
}

impl Roles {
    pub fn of(topology: &TopologyStatus) -> Self {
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

    pub fn root(&self) -> Result<HostName> {
        self.require("root", self.root)
    }

    pub fn root_standby(&self) -> Result<HostName> {
        self.require("standby of the root", self.standbys.get(&self.root()?.pool).copied())
    }

    /// The first pool that is not the pool-center.
    pub fn outer_pool(&self) -> Result<u8> {
        let pool_center = self.root.map(|root| root.pool);
        self.require("outer pool", self.members.keys().copied().find(|pool| Some(*pool) != pool_center))
    }

    /// The star-center of the [outer pool](Self::outer_pool).
    pub fn center(&self) -> Result<HostName> {
        self.require("star-center", self.centers.get(&self.outer_pool()?).copied())
    }

    /// The standby of the outer pool.
    pub fn standby(&self) -> Result<HostName> {
        self.require("standby", self.standbys.get(&self.outer_pool()?).copied())
    }

    /// The first host of the outer pool that has no role.
    pub fn leaf(&self) -> Result<HostName> {
        let members = &self.members[&self.outer_pool()?];
        self.require("leaf", members.iter().copied().find(|host| !self.is_holder(*host)))
    }

    /// Whether the host is the star-center or the standby of its pool.
    pub fn is_holder(&self, host: HostName) -> bool {
        [&self.centers, &self.standbys].iter().any(|holders| holders.get(&host.pool) == Some(&host))
    }

    pub fn is_in_pool_center(&self, host: HostName) -> bool {
        self.root.is_some_and(|root| root.pool == host.pool)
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

    fn require<T>(&self, role: &str, found: Option<T>) -> Result<T> {
        found.ok_or_else(|| LabError::Invalid { what: format!("there is no {role}: {self}") })
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |hosts: Vec<&HostName>| Vec::from_iter(hosts.iter().map(ToString::to_string)).join(" ");
        let [centers, standbys] = [&self.centers, &self.standbys].map(|hosts| list(hosts.values().collect()));
        write!(
            f,
            "root [{}], star-centers [{centers}], standbys [{standbys}]",
            list(self.root.iter().collect())
        )
    }
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::json;

    use super::*;

    pub(in crate::driver) fn topology() -> TopologyStatus {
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

    pub(in crate::driver) const ALL: [&str; 6] = ["p1/h1", "p1/h2", "p1/h3", "p2/h1", "p2/h2", "p2/h3"];

    #[test]
    fn roles_other_than_the_roots_are_found_outside_the_pool_center() {
        let roles = Roles::of(&topology());
        let found = [roles.root(), roles.root_standby(), roles.center(), roles.standby(), roles.leaf()];
        assert_eq!(
            found.map(|host| host.unwrap().to_string()),
            ["p2/h1", "p2/h3", "p1/h2", "p1/h1", "p1/h3"]
        );
        assert_eq!(roles.outer_pool().unwrap(), 1);
    }

    #[test]
    fn leaves_prefer_their_star_center_and_that_the_root() {
        let uplinks = Roles::of(&topology()).preferred_uplinks();
        let words: Vec<String> = uplinks.iter().map(|(host, peer)| format!("{host}>{peer}")).collect();
        assert_eq!(words, ["p1/h1>p1/h2", "p1/h2>p2/h1", "p1/h3>p1/h2", "p2/h2>p2/h1", "p2/h3>p2/h1"]);
    }

    #[test]
    fn holders_and_hosts_of_the_pool_center_are_told_from_the_others() {
        let (roles, hosts) = (Roles::of(&topology()), ALL.map(|host| host.parse().unwrap()));
        assert_eq!(hosts.map(|host| roles.is_holder(host)), [true, true, false, true, false, true]);
        assert_eq!(hosts.map(|host| roles.is_in_pool_center(host)), [false, false, false, true, true, true]);
    }
}
