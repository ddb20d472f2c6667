//! Waits for changes that take several plans, such as moving a center or removing a pool. It polls, since
//! each poll reads only a few records.

use std::{collections::BTreeSet, time::Duration};

use asterism_api::{Class, Client, Failure, v1};
use asterism_model::{HostRef, Name};
use tokio::time::{Instant, sleep, timeout_at};

use super::pool_cleanup;
use crate::view::{
    shape::{ConversionView, shape_word},
    topology::root_of,
    word,
};

/// A step of a move takes a few BFD intervals.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long a change must stay blocked before that is reported. The leader's picture of a pool is seconds
/// old, and the blocking VMs may be gone.
const BLOCKED_AFTER: Duration = Duration::from_secs(3);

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
    /// The network has this shape, and its conversion has ended.
    Converted { network: Name, shape: v1::Shape },
    /// These pools have removed the network's objects.
    LetGo { network: u32, pools: BTreeSet<String> },
    /// The pool and its hosts are removed from the state.
    Removed { pool: Name },
}

/// How a goal was reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Complete,
    /// Reached except for this blocked part.
    Partial(String),
    /// There is nothing to program or verify yet, for this reason.
    NothingToDo(String),
}

/// The result of one poll.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum GoalStatus {
    Reached,
    /// Reached as far as possible.
    ReachedBut(Outcome),
    /// Still running, at this step.
    InProgress(String),
    /// Cancelled, for this reason.
    Cancelled(String),
}

/// Returns when the goal is reached. Calls `show` with the current step.
///
/// # Errors
/// Why it was not reached. The change is already committed and continues if it can.
pub async fn until(
    client: &mut Client,
    goal: &Goal,
    timeout: Duration,
    mut show: impl FnMut(String),
) -> Result<Outcome, String> {
    let deadline = Instant::now() + timeout;
    let mut last = "no replica reported the progress".to_owned();
    let mut blocked_since: Option<Instant> = None;
    let why = loop {
        match timeout_at(deadline, goal.poll(client)).await {
            Ok(Ok(GoalStatus::Reached)) => {
                return Ok(Outcome::Complete);
            }
            Ok(Ok(GoalStatus::ReachedBut(outcome))) => {
                let is_sure = match &outcome {
                    Outcome::Complete | Outcome::NothingToDo(_) => true,
                    Outcome::Partial(what) => {
                        last.clone_from(what);
                        blocked_since.get_or_insert_with(Instant::now).elapsed() >= BLOCKED_AFTER
                    }
                };
                if is_sure {
                    return Ok(outcome);
                }
            }
            Ok(Ok(GoalStatus::InProgress(what))) => {
                blocked_since = None;
                show(what.clone());
                last = what;
            }
            Ok(Ok(GoalStatus::Cancelled(why))) => break format!("committed, but then cancelled: {why}"),
            // An election may be running; retry at the next poll.
            Ok(Err(failure)) if matches!(failure.class, Class::Unavailable | Class::OutcomeUnknown) => {
                last = failure.to_string();
            }
            Ok(Err(failure)) => break format!("committed, but the outcome is unknown: {failure}"),
            Err(_) => break format!("committed, but not done within {timeout:?}; it continues: {last}"),
        }
        // If the deadline has passed, the next poll ends the wait.
        let _ = timeout_at(deadline, sleep(POLL_INTERVAL)).await;
    };
    Err(why)
}

impl Goal {
    /// The conversion to a shape as a configuration names it. The default is stars.
    pub fn converted(network: Name, shape: Option<&str>) -> Self {
        Self::Converted {
            network,
            shape: if shape == Some("mesh") { v1::Shape::Mesh } else { v1::Shape::Stars },
        }
    }

    async fn poll(&self, client: &mut Client) -> Result<GoalStatus, Failure> {
        match self {
            Self::Drained { host } => {
                let request = v1::ListHostsRequest { host: Some(host.to_string()), ..Default::default() };
                let hosts = client.call(request).await?.hosts;
                Ok(remaining_roles(hosts.iter().flat_map(|host| &host.offices)))
            }
            Self::Read { pool } => {
                let request = v1::ListPoolsRequest { pool: Some(pool.to_string()), ..Default::default() };
                let pools = client.call(request).await?.pools;
                Ok(pools.first().map_or(GoalStatus::Cancelled("the pool was removed".into()), xapi_status))
            }
            Self::Center { network, host } => {
                Ok(center_status(&topology(client, network).await?, &host.pool, &host.to_string()))
            }
            Self::PoolCenter { network, pool } => {
                Ok(pool_center_status(&topology(client, network).await?, pool.as_str()))
            }
            Self::Populated { network } => Ok(network_status(&read_network(client, network).await?)),
            Self::Converted { network, shape } => {
                Ok(conversion_status(&read_network(client, network).await?, *shape))
            }
            Self::LetGo { network, pools } => {
                let all = client.call(v1::ListPoolsRequest::default()).await?.pools;
                Ok(pool_cleanup::of_network(*network, all.iter().filter(|pool| pools.contains(&pool.name))))
            }
            Self::Removed { pool } => pool_cleanup::of_pool(client, pool).await,
        }
    }
}

/// Reports a network without hosts. Without a leader the count is unknown, and nothing is reported.
fn network_status(network: &v1::Network) -> GoalStatus {
    match network.status.is_some_and(|status| status.hosts == 0) {
        true => GoalStatus::ReachedBut(Outcome::NothingToDo("it has no hosts yet".into())),
        false => GoalStatus::Reached,
    }
}

fn conversion_status(network: &v1::Network, shape: v1::Shape) -> GoalStatus {
    let wanted = shape_word(network.shape());
    if wanted != shape_word(shape) {
        return GoalStatus::Cancelled(format!("the shape was changed to {wanted}; see `asterctl audit`"));
    }
    match &network.conversion {
        None => network_status(network),
        Some(conversion) if conversion.is_deferred => {
            GoalStatus::ReachedBut(Outcome::Partial(conversion.waiting_for.clone()))
        }
        Some(conversion) => GoalStatus::InProgress(ConversionView::of(conversion, shape).progress()),
    }
}

/// The pool's master is known once its XAPI has been read.
fn xapi_status(pool: &v1::Pool) -> GoalStatus {
    let Some(xapi) = pool.xapi.as_ref().filter(|xapi| xapi.master.is_empty()) else {
        return GoalStatus::Reached;
    };
    let error = xapi.status.as_ref().map(|status| status.last_error.as_str()).unwrap_or_default();
    GoalStatus::InProgress(if error.is_empty() { "the pool is being read".into() } else { error.to_owned() })
}

async fn read_network(client: &mut Client, network: &Name) -> Result<v1::Network, Failure> {
    let request = v1::ListNetworksRequest { network: Some(network.to_string()), ..Default::default() };
    Ok(client.call(request).await?.networks.pop().unwrap_or_default())
}

async fn topology(client: &mut Client, network: &Name) -> Result<v1::Topology, Failure> {
    let request = v1::GetTopologyRequest { network: Some(network.to_string()), ..Default::default() };
    // The response has exactly one topology; an unknown network gives NOT_FOUND.
    Ok(client.call(request).await?.topologies.pop().unwrap_or_default())
}

fn remaining_roles<'a>(roles: impl Iterator<Item = &'a v1::Office>) -> GoalStatus {
    let left: Vec<String> = roles.map(describe).collect();
    if left.is_empty() { GoalStatus::Reached } else { GoalStatus::InProgress(left.join("; ")) }
}

/// `root of blue, moving to p1/b: waits for ..`
fn describe(role: &v1::Office) -> String {
    let rank = word!(Rank, "RANK_", role.rank).replace('_', " ");
    let mut text = format!("{rank} of {}", role.network);
    if role.is_coming {
        text.insert_str(0, "becoming ");
    }
    if let Some(successor) = &role.successor {
        text.push_str(&format!(", moving to {successor}"));
    }
    if !role.waiting_for.is_empty() {
        text.push_str(&format!(": {}", role.waiting_for));
    }
    text
}

fn center_status(topology: &v1::Topology, pool: &Name, host: &str) -> GoalStatus {
    let star = topology.stars.iter().find(|star| star.pool == pool.as_str());
    let center = star.and_then(|star| star.center.as_ref()).map(|center| center.holder.as_str());
    let next = star.and_then(|star| star.next.as_ref()).map(|next| next.host.as_str());
    match (center, next) {
        (Some(center), None) if center == host => GoalStatus::Reached,
        (Some(center), Some(next)) if next == host => GoalStatus::InProgress(step(
            topology,
            format!("the star-center of {pool} moves from {center} to {host}"),
        )),
        (center, next) => GoalStatus::Cancelled(format!(
            "star-center of {pool} is {}{}; see `asterctl events`",
            center.unwrap_or("none"),
            next.map(|next| format!(", moving to {next}")).unwrap_or_default()
        )),
    }
}

fn pool_center_status(topology: &v1::Topology, pool: &str) -> GoalStatus {
    let center = topology.pool_center.as_ref().map(|center| center.holder.as_str());
    let next = topology.next_pool.as_ref().map(|next| next.pool.as_str());
    match (center, next) {
        (Some(center), None) if center == pool => GoalStatus::Reached,
        (Some(center), Some(next)) if next == pool => {
            let root = root_of(topology).unwrap_or(center);
            GoalStatus::InProgress(step(
                topology,
                format!("the pool-center moves from {center} (root {root}) to {pool}"),
            ))
        }
        (center, next) => GoalStatus::Cancelled(format!(
            "pool-center is {}{}; see `asterctl events`",
            center.unwrap_or("none"),
            next.map(|next| format!(", moving to {next}")).unwrap_or_default()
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
    fn a_drain_names_the_remaining_roles() {
        let role = |network: &str, rank: v1::Rank| v1::Office {
            network: network.into(),
            rank: rank.into(),
            ..Default::default()
        };
        let roles = [
            v1::Office {
                successor: Some("p1/b".into()),
                waiting_for: "until nothing arrives over p1/a from p1/c".into(),
                ..role("blue", v1::Rank::Root)
            },
            role("green", v1::Rank::Standby),
            v1::Office { is_coming: true, ..role("red", v1::Rank::StarCenter) },
        ];
        let GoalStatus::InProgress(line) = remaining_roles(roles.iter()) else { unreachable!() };
        expect!["root of blue, moving to p1/b: until nothing arrives over p1/a from p1/c; standby of green; becoming star center of red"].assert_eq(&line);
        assert_eq!(remaining_roles([].iter()), GoalStatus::Reached);
    }

    #[test]
    fn a_conversion_is_awaited_unless_it_is_deferred_or_reversed() {
        let status = |conversion, goal| {
            conversion_status(
                &v1::Network { shape: v1::Shape::Mesh.into(), conversion, ..Default::default() },
                goal,
            )
        };
        let waiting = |is_deferred| {
            Some(v1::Conversion { waiting_for: "p1/c".into(), is_deferred, ..Default::default() })
        };
        assert_eq!(status(None, v1::Shape::Mesh), GoalStatus::Reached);
        assert!(
            matches!(status(waiting(false), v1::Shape::Mesh), GoalStatus::InProgress(it) if it.ends_with("p1/c"))
        );
        assert_eq!(
            status(waiting(true), v1::Shape::Mesh),
            GoalStatus::ReachedBut(Outcome::Partial("p1/c".into()))
        );
        assert!(matches!(status(None, v1::Shape::Stars), GoalStatus::Cancelled(_)));
    }

    #[test]
    fn a_center_move_is_reached_cancelled_or_in_progress() {
        let mut topology = three_pools();
        let pool: Name = "p2".parse().unwrap();
        assert_eq!(center_status(&topology, &pool, "p2/a"), GoalStatus::Reached);
        let GoalStatus::Cancelled(why) = center_status(&topology, &pool, "p2/b") else { unreachable!() };
        expect!["star-center of p2 is p2/a; see `asterctl events`"].assert_eq(&why);
        topology.stars[1].next = Some(v1::NextCenter { host: "p2/b".into(), ..Default::default() });
        topology.waiting.push("the move waits: until p2/c answers".into());
        let GoalStatus::InProgress(line) = center_status(&topology, &pool, "p2/b") else { unreachable!() };
        expect!["the star-center of p2 moves from p2/a to p2/b; the move waits: until p2/c answers"]
            .assert_eq(&line);
    }

    #[test]
    fn a_pool_center_move_is_reached_cancelled_or_in_progress() {
        let mut topology = three_pools();
        assert_eq!(pool_center_status(&topology, "p1"), GoalStatus::Reached);
        let GoalStatus::Cancelled(why) = pool_center_status(&topology, "p2") else { unreachable!() };
        expect!["pool-center is p1; see `asterctl events`"].assert_eq(&why);
        topology.next_pool = Some(v1::NextPool { pool: "p2".into(), ..Default::default() });
        let GoalStatus::InProgress(line) = pool_center_status(&topology, "p2") else { unreachable!() };
        expect!["the pool-center moves from p1 (root p1/a) to p2"].assert_eq(&line);
    }
}
