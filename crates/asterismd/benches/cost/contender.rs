//! What the measurements know of a cluster.

use std::time::Duration;

use anyhow::bail;
use tokio::time::{Instant, sleep};

use crate::servers::Servers;

/// Longer than a start or an election takes on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A cluster of three servers, indexed from 0.
pub trait Contender {
    const NAME: &'static str;
    type Client: Client;

    fn servers(&mut self) -> &mut Servers;

    /// A new client with its own connections.
    async fn client(&self) -> anyhow::Result<Self::Client>;

    /// The leader, if all three servers answer and have the same last entry.
    async fn settled(&self) -> anyhow::Result<Option<usize>>;
}

/// One client.
pub trait Client: Clone + Send + Sync + 'static {
    /// One committed write, asked for at that server. `number` rises by one with each new write; the same one
    /// again is a retry.
    fn write(&self, server: usize, number: u64) -> impl Future<Output = anyhow::Result<()>> + Send;

    /// One linearizable read.
    fn read(&self, server: usize) -> impl Future<Output = anyhow::Result<()>> + Send;
}

/// Waits until all servers are up to date, and returns the leader.
pub async fn leader(cluster: &impl Contender) -> anyhow::Result<usize> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let seen = match cluster.settled().await {
            Ok(Some(leader)) => return Ok(leader),
            Ok(None) => "they differ".to_owned(),
            Err(error) => format!("{error:#}"),
        };
        if Instant::now() > deadline {
            bail!("the servers do not come to rest: {seen}");
        }
        sleep(Duration::from_millis(100)).await;
    }
}
