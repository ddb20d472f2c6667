//! All hosts return at once to a leader that is short of CPU time. None of them may lose a role.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use asterism_api::v1;
use asterism_testkit::ovsdb_server::Server;
use tokio::time::sleep;

use crate::{
    Column,
    fleet::{Fleet, NODES, Size},
    operation::seconds,
    processes::Throttle,
};

/// Longer than the silence after which a host is given up.
const OUTAGE: Duration = Duration::from_secs(12);

pub async fn run(size: Size, column: &mut Column) -> Result<()> {
    let mut fleet = Fleet::start(size).await?;
    let change = fleet.create(0..size.networks).await?;
    fleet.wait_until_verified(change).await?;
    let before = roles(&mut fleet).await?;

    // Signals reach all servers within milliseconds, while their restarts take seconds.
    fleet.servers.iter().for_each(Server::freeze);
    sleep(OUTAGE).await;
    for server in &mut fleet.servers {
        server.kill();
        server.restart();
        server.freeze();
    }
    // All of them, since a leader that reaches no host may hand over.
    let (_throttles, start) =
        (NODES.map(|node| Throttle::to_a_tenth(fleet.cluster.pid(node))), Instant::now());
    fleet.servers.iter().for_each(Server::thaw);
    fleet.wait_until_flawless().await?;
    column.add("after a power cut, with a tenth of a core: verified, s", seconds(start.elapsed()));

    let after = roles(&mut fleet).await?;
    let moved = Vec::from_iter(before.iter().zip(&after).filter(|(before, after)| before != after));
    column.add("networks in which a role has moved", moved.len().to_string());
    ensure!(moved.is_empty(), "a live host has lost its role: {:?}", moved[0]);
    Ok(())
}

/// For each network, with the times of the elections.
async fn roles(fleet: &mut Fleet) -> Result<Vec<String>> {
    let topologies = fleet.cluster.call(v1::GetTopologyRequest::default()).await?.topologies;
    let describe = |topology: v1::Topology| {
        let stars = Vec::from_iter(topology.stars.into_iter().map(|star| (star.center, star.standby)));
        format!("{:?} {stars:?}", topology.pool_center)
    };
    Ok(topologies.into_iter().map(describe).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn slow_hosts_that_return_at_once_to_a_slow_leader_keep_their_roles() {
        run(Size { pools: 2, networks: 4 }, &mut Column::default()).await.unwrap();
    }
}
