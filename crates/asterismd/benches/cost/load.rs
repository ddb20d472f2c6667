//! Clients that ask, wait for the answer, and ask again.

use std::time::Duration;

use anyhow::ensure;
use serde::Serialize;
use tokio::{task::JoinSet, time::Instant};

use crate::contender::{Client, Contender, leader};

/// A warm-up period that opens connections and grows buffers.
const WARM_UP: Duration = Duration::from_millis(500);

#[derive(Clone, Copy)]
pub enum Kind {
    Write,
    Read,
}

/// The results for one number of clients.
#[derive(Serialize)]
pub struct Load {
    pub clients: usize,
    pub per_second: f64,
    pub median_ms: f64,
    pub p99_ms: f64,
    /// Of the three servers in sum, for one answer.
    pub cpu_us: f64,
}

pub async fn run<C: Contender>(
    cluster: &mut C,
    kind: Kind,
    clients: usize,
    length: Duration,
) -> anyhow::Result<Load> {
    let leader = leader(cluster).await?;
    let mut connected = Vec::new();
    for _ in 0..clients {
        let client = cluster.client().await?;
        client.read(leader).await?;
        connected.push(client);
    }
    let begin = Instant::now() + WARM_UP;
    let end = begin + length;
    let mut asking = JoinSet::new();
    for client in connected {
        asking.spawn(async move {
            let mut times = Vec::new();
            for number in 1.. {
                let start = Instant::now();
                if start >= end {
                    break;
                }
                match kind {
                    Kind::Write => client.write(leader, number).await?,
                    Kind::Read => client.read(leader).await?,
                }
                if start >= begin {
                    times.push(start.elapsed());
                }
            }
            anyhow::Ok(times)
        });
    }
    tokio::time::sleep_until(begin).await;
    let before = cluster.servers().usage()?;
    let mut times = Vec::new();
    while let Some(asked) = asking.join_next().await {
        times.append(&mut asked??);
    }
    let cpu = cluster.servers().usage()?.cpu - before.cpu;
    ensure!(!times.is_empty(), "no answer within {length:?}");
    times.sort_unstable();
    let count = times.len() as f64;
    Ok(Load {
        clients,
        per_second: count / length.as_secs_f64(),
        median_ms: quantile_ms(&times, 50),
        p99_ms: quantile_ms(&times, 99),
        cpu_us: cpu.as_secs_f64() * 1e6 / count,
    })
}

/// Of sorted times, one at least.
pub fn quantile_ms(times: &[Duration], percent: usize) -> f64 {
    let at = (times.len() * percent).div_ceil(100).max(1) - 1;
    times[at].as_secs_f64() * 1000.0
}
