//! Waits for changes that take several plans, such as moving a center or removing a pool. It polls, since
//! each poll reads only a few records.

use std::{collections::BTreeSet, time::Duration};

use anyhow::Result;
use asterism_api::{Class, Client, Failure, v1};
use asterism_model::{HostRef, Name};
use tokio::time::{Instant, sleep, timeout_at};

use super::{leftovers, line::ProgressLine};
use crate::{exit::Problem, view::topology::root_of, view::word};

/// A step of a move takes a few BFD intervals.
const LOOK_AGAIN: Duration = Duration::from_millis(200);

/// How long a change must stay blocked before that is reported. The leader's picture of a pool is seconds
/// old, and the blocking VMs may be gone.
const STAYS: Duration = Duration::from_secs(3);

/// The condition to wait for.
#[derive(Debug, Clone)]
pub enum Goal {
    /// The host is neither center nor standby in any network.
    Drained { host: HostRef },
    /// The host is star-center of its pool.
    Center { network: Name, host: HostRef },
    /// The pool is pool-center.
    PoolCenter { network: Name, pool: Name },
    /// The pool's XAPI was read: its hosts are known.
    Read { pool: Name },
    /// The network has hosts to wait for.
    Populated { network: Name },
    /// These pools have removed the network's objects.
    LetGo { network: u32, pools: BTreeSet<String> },
    /// The pool and its hosts are removed from the state.
    Removed { pool: Name },
}

/// How a goal was reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Whole,
    /// Reached except for this blocked part.
    ButFor(String),
    /// There is nothing to program or verify yet, for this reason.
    Vacuous(String),
}

/// The result of one poll.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Look {
    Reached,
    /// Reached as far as possible.
    ReachedBut(Outcome),
    /// Still running, at this step.
    UnderWay(String),
    /// Cancelled, for this reason.
    Ended(String),
}

/// Returns when the goal is reached.
///
/// # Errors
/// Always [`Problem::NotReached`], since the change is already committed and continues if it can.
pub async fn until(client: &mut Client, goal: &Goal, timeout: Duration) -> Result<Outcome> {
    let deadline = Instant::now() + timeout;
    let mut line = ProgressLine::default();
    let mut last = "no replica reported the progress".to_owned();
    let mut stays_since: Option<Instant> = None;
    let why = loop {
        match timeout_at(deadline, goal.look(client)).await {
            Ok(Ok(Look::Reached)) => {
                line.end();
                return Ok(Outcome::Whole);
            }
            Ok(Ok(Look::ReachedBut(outcome))) => {
                let is_sure = match &outcome {
                    Outcome::Whole | Outcome::Vacuous(_) => true,
                    Outcome::ButFor(what) => {
                        last.clone_from(what);
                        stays_since.get_or_insert_with(Instant::now).elapsed() >= STAYS
                    }
                };
                if is_sure {
                    line.end();
                    return Ok(outcome);
                }
            }
            Ok(Ok(Look::UnderWay(what))) => {
                stays_since = None;
                line.show(what.clone());
                last = what;
            }
            Ok(Ok(Look::Ended(why))) => break format!("committed, but cancelled since: {why}"),
            // An election may be running; retry at the next poll.
            Ok(Err(failure)) if matches!(failure.class, Class::Unavailable | Class::OutcomeUnknown) => {
                last = failure.to_string();
            }
            Ok(Err(failure)) => break format!("committed, but the outcome is unknown: {failure}"),
            Err(_) => break format!("committed, but not done within {timeout:?}; it continues: {last}"),
        }
        // If the deadline has passed, the next poll ends the wait.
        let _ = timeout_at(deadline, sleep(LOOK_AGAIN)).await;
    };
    line.end();
    Err(Problem::NotReached(why).into())
}

impl Goal {
    async fn look(&self, client: &mut Client) -> Result<Look, Failure> {
        match self {
            Self::Drained { host } => {
                let request = v1::ListHostsRequest { host: Some(host.to_string()), ..Default::default() };
                let hosts = client.call(request).await?.hosts;
                Ok(offices_left(hosts.iter().flat_map(|host| &host.offices)))
            }
            Self::Read { pool } => {
                let request = v1::ListPoolsRequest { pool: Some(pool.to_string()), ..Default::default() };
                let pools = client.call(request).await?.pools;
                Ok(pools.first().map_or(Look::Ended("the pool was removed".into()), look_at_xapi))
            }
            Self::Center { network, host } => {
                Ok(look_at_center(&topology(client, network).await?, &host.pool, &host.to_string()))
            }
            Self::PoolCenter { network, pool } => {
                Ok(look_at_pool(&topology(client, network).await?, pool.as_str()))
            }
            Self::Populated { network } => {
                let request =
                    v1::ListNetworksRequest { network: Some(network.to_string()), ..Default::default() };
                Ok(look_at_members(&client.call(request).await?.networks))
            }
            Self::LetGo { network, pools } => {
                let all = client.call(v1::ListPoolsRequest::default()).await?.pools;
                Ok(leftovers::of_network(*network, all.iter().filter(|pool| pools.contains(&pool.name))))
            }
            Self::Removed { pool } => leftovers::of_pool(client, pool).await,
        }
    }
}

/// Reports a network without hosts. Without a leader the count is unknown, and nothing is reported.
fn look_at_members(networks: &[v1::Network]) -> Look {
    let status = networks.first().and_then(|network| network.status.as_ref());
    match status.is_some_and(|status| status.hosts == 0) {
        true => Look::ReachedBut(Outcome::Vacuous("it has no hosts yet".into())),
        false => Look::Reached,
    }
}

/// The pool's master is known once its XAPI has been read.
fn look_at_xapi(pool: &v1::Pool) -> Look {
    let Some(xapi) = pool.xapi.as_ref().filter(|xapi| xapi.master.is_empty()) else { return Look::Reached };
    let error = xapi.status.as_ref().map(|status| status.last_error.as_str()).unwrap_or_default();
    Look::UnderWay(if error.is_empty() { "the pool is being read".into() } else { error.to_owned() })
}

async fn topology(client: &mut Client, network: &Name) -> Result<v1::Topology, Failure> {
    let request = v1::GetTopologyRequest { network: Some(network.to_string()), ..Default::default() };
    // The response has exactly one topology; an unknown network gives NOT_FOUND.
    Ok(client.call(request).await?.topologies.pop().unwrap_or_default())
}

fn offices_left<'a>(offices: impl Iterator<Item = &'a v1::Office>) -> Look {
    let left: Vec<String> = offices.map(describe).collect();
    if left.is_empty() { Look::Reached } else { Look::UnderWay(left.join("; ")) }
}

/// `root of blue, moving to p1/b: waits for ..`
fn describe(office: &v1::Office) -> String {
    let rank = word!(Rank, "RANK_", office.rank).replace('_', " ");
    let mut text = format!("{rank} of {}", office.network);
    if office.is_coming {
        text.insert_str(0, "to be ");
    }
    if let Some(successor) = &office.successor {
        text.push_str(&format!(", on its way to {successor}"));
    }
    if !office.waiting_for.is_empty() {
        text.push_str(&format!(": {}", office.waiting_for));
    }
    text
}

fn look_at_center(topology: &v1::Topology, pool: &Name, host: &str) -> Look {
    let star = topology.stars.iter().find(|star| star.pool == pool.as_str());
    let center = star.and_then(|star| star.center.as_ref()).map(|center| center.holder.as_str());
    let next = star.and_then(|star| star.next.as_ref()).map(|next| next.host.as_str());
    match (center, next) {
        (Some(center), None) if center == host => Look::Reached,
        (Some(center), Some(next)) if next == host => {
            Look::UnderWay(step(topology, format!("the star-center of {pool} moves from {center} to {host}")))
        }
        (center, next) => Look::Ended(format!(
            "star-center of {pool} is {}{}; see `asterctl events`",
            center.unwrap_or("nobody"),
            next.map(|next| format!(" and {next} becomes it")).unwrap_or_default()
        )),
    }
}

fn look_at_pool(topology: &v1::Topology, pool: &str) -> Look {
    let center = topology.pool_center.as_ref().map(|center| center.holder.as_str());
    let next = topology.next_pool.as_ref().map(|next| next.pool.as_str());
    match (center, next) {
        (Some(center), None) if center == pool => Look::Reached,
        (Some(center), Some(next)) if next == pool => {
            let root = root_of(topology).unwrap_or(center);
            Look::UnderWay(step(
                topology,
                format!("the pool-center moves from {center} (root {root}) to {pool}"),
            ))
        }
        (center, next) => Look::Ended(format!(
            "pool-center is {}{}; see `asterctl events`",
            center.unwrap_or("none"),
            next.map(|next| format!(" and {next} becomes it")).unwrap_or_default()
        )),
    }
}

fn step(topology: &v1::Topology, what: String) -> String {
    [vec![what], topology.waiting.clone()].concat().join("; ")
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::output::fixture::three_pools;

    #[test]
    fn a_drain_names_the_offices_that_are_left() {
        let office = |network: &str, rank: v1::Rank| v1::Office {
            network: network.into(),
            rank: rank.into(),
            ..Default::default()
        };
        let offices = [
            v1::Office {
                successor: Some("p1/b".into()),
                waiting_for: "until nothing arrives over p1/a from p1/c".into(),
                ..office("blue", v1::Rank::Root)
            },
            office("green", v1::Rank::Standby),
            v1::Office { is_coming: true, ..office("red", v1::Rank::StarCenter) },
        ];
        let Look::UnderWay(line) = offices_left(offices.iter()) else { unreachable!() };
        expect!["root of blue, on its way to p1/b: until nothing arrives over p1/a from p1/c; standby of green; to be \
            star center of red"].assert_eq(&line);
        assert_eq!(offices_left([].iter()), Look::Reached);
    }

    #[test]
    fn a_center_is_under_way_until_it_is_there_and_at_rest() {
        let mut topology = three_pools();
        let pool: Name = "p2".parse().unwrap();
        assert_eq!(look_at_center(&topology, &pool, "p2/a"), Look::Reached);
        let Look::Ended(why) = look_at_center(&topology, &pool, "p2/b") else { unreachable!() };
        expect!["star-center of p2 is p2/a; see `asterctl events`"].assert_eq(&why);
        topology.stars[1].next = Some(v1::NextCenter { host: "p2/b".into(), ..Default::default() });
        topology.waiting.push("the move waits: until p2/c answers".into());
        let Look::UnderWay(line) = look_at_center(&topology, &pool, "p2/b") else { unreachable!() };
        expect!["the star-center of p2 moves from p2/a to p2/b; the move waits: until p2/c answers"]
            .assert_eq(&line);
    }

    #[test]
    fn a_pool_center_is_under_way_until_it_is_there_and_at_rest() {
        let mut topology = three_pools();
        assert_eq!(look_at_pool(&topology, "p1"), Look::Reached);
        let Look::Ended(why) = look_at_pool(&topology, "p2") else { unreachable!() };
        expect!["pool-center is p1; see `asterctl events`"].assert_eq(&why);
        topology.next_pool = Some(v1::NextPool { pool: "p2".into(), ..Default::default() });
        let Look::UnderWay(line) = look_at_pool(&topology, "p2") else { unreachable!() };
        expect!["the pool-center moves from p1 (root p1/a) to p2"].assert_eq(&line);
    }
}
