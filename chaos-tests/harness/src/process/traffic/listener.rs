//! Follows the cluster's event stream and switches replicas on failure.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use asterism_api::{
    Client,
    v1::{Consistency, WatchEventsRequest},
};
use tokio::time::{sleep, timeout};

use super::super::{client_pool::ClientPool, record::Record};

/// Interval between checks of the stop flag.
const EACH: Duration = Duration::from_millis(200);
/// For finding a replica that answers.
const TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Listener {
    client: Client,
    record: Arc<Record>,
    ending: Arc<AtomicBool>,
    /// The last event received.
    last: u64,
}

impl Listener {
    /// `nodes` are asked in this order.
    pub fn new(
        client_pool: &ClientPool,
        nodes: &[u8],
        record: &Arc<Record>,
        ending: Arc<AtomicBool>,
    ) -> Self {
        Self { client: client_pool.client(nodes, TIMEOUT), record: Arc::clone(record), ending, last: 0 }
    }

    pub async fn work(mut self) {
        while !self.ending.load(Ordering::SeqCst) {
            let request =
                WatchEventsRequest { consistency: Consistency::Stale.into(), after: self.last, follow: true };
            let Ok(mut events) = self.client.follow(request).await else {
                sleep(EACH).await;
                continue;
            };
            while !self.ending.load(Ordering::SeqCst) {
                match timeout(EACH, events.next()).await {
                    Ok(Ok(Some(event))) => {
                        self.record.record_event(self.last, event.sequence, event.text);
                        self.last = event.sequence;
                    }
                    // The stream ended or failed. Resume after the last event.
                    Ok(Ok(None) | Err(_)) => break,
                    Err(_) => {}
                }
            }
        }
    }
}
