//! Measures the usual work of a leader, and the failures of centers and of the leader itself.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use asterism_api::v1;
use nix::unistd::Pid;
use tokio::{task::JoinSet, time::sleep};

use crate::{
    Column,
    fleet::{Fleet, PATIENCE, Size},
    processes::{cpu_time, memory_mib},
};

/// Four rounds of test packets.
const IDLE: Duration = Duration::from_secs(12);
/// After a change, this time covers the last flushes and the delay of alarms.
const SETTLING: Duration = Duration::from_secs(6);
const MANY_NETWORKS: usize = 100;
const POLLING_CLIENTS: usize = 8;

pub async fn run(size: Size, column: &mut Column) -> Result<()> {
    let mut fleet = Fleet::start(size).await?;
    create_all(&mut fleet, size, column).await?;
    rest(&mut fleet, column).await?;

    let (mut next, mut times) = (size.networks, Vec::new());
    for _ in 0..5 {
        times.push(create_one(&mut fleet, next).await?);
        next += 1;
    }
    times.sort();
    column.add("one more network is verified, s (median of 5)", seconds(times[2]));
    let (lost, alarms) = (fleet.logged("host disconnected"), fleet.logged("alarm event"));
    let false_alarms = Vec::from_iter(alarms.iter().filter(|it| !it.contains("overloaded")));
    column.add("so far: lost sessions; false alarms", format!("{}; {}", lost.len(), false_alarms.len()));

    let last = size.pools - 1;
    column.add("a dead center is replaced, s", seconds(replace_root(&mut fleet, last).await?));
    fleet.create(next..next + MANY_NETWORKS).await?;
    column.add("  while 100 networks are created", seconds(replace_root(&mut fleet, last).await?));
    let clients = poll(&fleet);
    column.add("  while 8 clients poll `verify`", seconds(replace_root(&mut fleet, last).await?));
    drop(clients);

    let leader = fleet.cluster.leader().await;
    fleet.cluster.kill(leader);
    // On the pool whose hosts were added last.
    let time = create_one(&mut fleet, (next + MANY_NETWORKS).next_multiple_of(size.pools) + last).await?;
    column.add("the leader dies, and a new network is verified, s", seconds(time));
    ensure!(lost.is_empty(), "a session was lost: {}", lost[0]);
    ensure!(false_alarms.is_empty(), "there was a false alarm: {}", false_alarms[0]);
    Ok(())
}

async fn create_all(fleet: &mut Fleet, size: Size, column: &mut Column) -> Result<()> {
    let leader = fleet.cluster.leader().await;
    let used = |fleet: &Fleet| {
        let servers = fleet.servers.iter().map(|server| cpu_time(server.pid())).sum();
        [cpu_time(fleet.cluster.pid(leader)), servers, cpu_time(Pid::this())]
    };
    let (before, start) = (used(fleet), Instant::now());
    let change = fleet.create(0..size.networks).await?;
    fleet.wait_until_verified(change).await?;
    fleet.wait_until_flawless().await?;
    column.add("all networks are verified, s", seconds(start.elapsed()));
    let used = Vec::from_iter(used(fleet).into_iter().zip(before).map(|(after, before)| after - before));
    let shares = Vec::from_iter(used.iter().map(|it| format!("{:.0}", percent(*it, used.iter().sum()))));
    column.add("  % of the CPU time: leader; ovsdb-servers; stand-in", shares.join("; "));
    Ok(())
}

async fn rest(fleet: &mut Fleet, column: &mut Column) -> Result<()> {
    sleep(SETTLING).await;
    let node = fleet.cluster.leader().await;
    let [leader, follower] = [node, node % 3 + 1].map(|node| fleet.cluster.pid(node));
    let before = cpu_time(leader);
    sleep(IDLE).await;
    column.add("the idle leader, % of a core", format!("{:.1}", percent(cpu_time(leader) - before, IDLE)));
    column.add("its memory, MiB; a follower's", format!("{}; {}", memory_mib(leader), memory_mib(follower)));
    let start = Instant::now();
    fleet.cluster.call(v1::VerifyRequest::default()).await?;
    column.add("`verify`, s", seconds(start.elapsed()));
    Ok(())
}

async fn create_one(fleet: &mut Fleet, number: usize) -> Result<Duration> {
    let start = Instant::now();
    let change = fleet.create(number..number + 1).await?;
    fleet.wait_until_verified(change).await?;
    Ok(start.elapsed())
}

/// Kills the root, and returns the time until another one is elected. Then the old one returns.
async fn replace_root(fleet: &mut Fleet, network: usize) -> Result<Duration> {
    let (root, start) = (fleet.root(network).await?, Instant::now());
    fleet.servers[root].kill();
    while fleet.root(network).await? == root {
        ensure!(start.elapsed() < PATIENCE, "the dead root h{root} is not replaced");
        sleep(Duration::from_millis(30)).await;
    }
    let time = start.elapsed();
    fleet.servers[root].restart();
    fleet.wait_until_flawless().await?;
    sleep(SETTLING).await;
    Ok(time)
}

/// The clients ask without a pause, until the result is dropped.
fn poll(fleet: &Fleet) -> JoinSet<()> {
    let clients = std::iter::repeat_n(fleet.cluster.client.clone(), POLLING_CLIENTS);
    JoinSet::from_iter(
        clients.map(
            |mut client| async move { while client.call(v1::VerifyRequest::default()).await.is_ok() {} },
        ),
    )
}

fn percent(part: Duration, whole: Duration) -> f64 {
    100.0 * part.div_duration_f64(whole)
}

pub fn seconds(time: Duration) -> String {
    format!("{:.2}", time.as_secs_f64())
}
