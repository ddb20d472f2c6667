//! Waits until the controllers report that all networks have settled after a fault or a move.

use std::{collections::BTreeSet, time::Duration};

use crate::{address::HostName, answers::TopologyStatus, error::Result, host::Host, lab::Lab, wait};

/// Each poll starts a process, which loads the machine.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

impl Lab {
    /// Waits until there are so many `networks`, live hosts that are not `drained` hold all roles, no move is
    /// in progress, and all tunnels between live hosts are up.
    pub(crate) fn wait_until_settled(
        &self,
        networks: usize,
        drained: &BTreeSet<HostName>,
        deadline: Duration,
    ) -> Result<()> {
        let living: BTreeSet<HostName> = self.running_hosts().map(Host::name).collect();
        let able = &living - drained;
        wait::until_every("all is settled", deadline, POLL_INTERVAL, || {
            let topologies: Vec<TopologyStatus> = self.ask_json_list(&["topology"])?;
            match topologies.iter().find_map(|topology| topology.unsettled(&able, &living)) {
                Some(problem) => Err(problem),
                None if topologies.len() == networks => Ok(()),
                None => Err(format!("{} networks", topologies.len())),
            }
        })
    }
}

impl TopologyStatus {
    /// The first reason why the network has not settled. `able` hosts may hold a role; the tunnels of
    /// `living` hosts must be up.
    fn unsettled(&self, able: &BTreeSet<HostName>, living: &BTreeSet<HostName>) -> Option<String> {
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::driver::roles::tests::{ALL, topology};

    fn hosts(names: &[&str]) -> BTreeSet<HostName> {
        names.iter().map(|name| name.parse().unwrap()).collect()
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
