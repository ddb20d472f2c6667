//! Measures how long writes fail after the leader is killed.
//!
//! Both survivors are asked for the same write every few milliseconds, and the first answer counts: what a
//! client's own pauses and time-outs add is not included.

use std::time::Duration;

use anyhow::Context as _;
use serde::Serialize;
use tokio::{
    task::JoinSet,
    time::{Instant, interval, timeout},
};

use crate::{
    contender::{Client, Contender, leader},
    load::quantile_ms,
};

const ASK_EVERY: Duration = Duration::from_millis(5);
/// Longer than any election.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Serialize)]
pub struct Failovers {
    pub kills: u16,
    pub median_ms: f64,
    pub p99_ms: f64,
}

pub async fn run<C: Contender>(cluster: &mut C, kills: u16) -> anyhow::Result<Failovers> {
    let mut times = Vec::new();
    for _ in 0..kills {
        let leader = leader(cluster).await?;
        let client = cluster.client().await?;
        for server in 0..3 {
            client.read(server).await?;
        }
        let killed = Instant::now();
        cluster.servers().kill(leader)?;
        let accepted = timeout(TIMEOUT, accepted(&client, leader)).await;
        accepted.context("no write is accepted after a leader was killed")?;
        times.push(killed.elapsed());
        cluster.servers().restart(leader)?;
    }
    times.sort_unstable();
    Ok(Failovers { kills, median_ms: quantile_ms(&times, 50), p99_ms: quantile_ms(&times, 99) })
}

async fn accepted(client: &impl Client, killed: usize) {
    let mut asked = JoinSet::new();
    let mut rhythm = interval(ASK_EVERY);
    loop {
        tokio::select! {
            _ = rhythm.tick() => for survivor in (0..3).filter(|server| *server != killed) {
                let client = client.clone();
                asked.spawn(async move { client.write(survivor, 1).await.is_ok() });
            },
            Some(answer) = asked.join_next() => if matches!(answer, Ok(true)) {
                return;
            },
        }
    }
}
