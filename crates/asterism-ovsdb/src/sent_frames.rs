//! Reads how many frames the VMs on some ports have sent, while somebody asks for it.
//!
//! That shows which port of a migrating VM is in use. A monitor would bring the counters of all interfaces of
//! the host, for hours. So the session selects these rows at intervals.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use serde_json::json;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep_until},
};

use crate::{
    replica::Replica,
    rpc::{PendingReply, RpcSession},
    schema::{DATABASE, Table},
    traffic::{counted_by_host, counter, select_counters},
};

/// The switch stores its counters every 5 s.
const READ_EACH: Duration = Duration::from_secs(2);

/// The handle for questions about one host.
#[derive(Debug, Clone, Default)]
pub struct SentFrames {
    question: watch::Sender<Question>,
    counts: watch::Sender<BTreeMap<String, u64>>,
}

#[derive(Debug, Default)]
struct Question {
    ports: BTreeSet<String>,
    news: Arc<Notify>,
}

impl SentFrames {
    /// Replaces the ports whose counters are read. `news` is notified when a count changes.
    pub fn ask(&self, ports: BTreeSet<String>, news: &Arc<Notify>) {
        if self.question.borrow().ports != ports {
            self.counts.send_modify(|counts| counts.retain(|port, _| ports.contains(port)));
            self.question.send_replace(Question { ports, news: Arc::clone(news) });
        }
    }

    /// `None` unless the last attempt in the current session has read this port's counter.
    pub fn of(&self, port: &str) -> Option<u64> {
        self.counts.borrow().get(port).copied()
    }

    fn publish(&self, mut counts: BTreeMap<String, u64>) {
        let question = self.question.borrow();
        counts.retain(|port, _| question.ports.contains(port));
        if self.counts.send_replace(counts.clone()) != counts {
            question.news.notify_one();
        }
    }
}

/// The reading in one session.
pub(crate) struct Reading {
    handle: SentFrames,
    question: watch::Receiver<Question>,
    /// With the name and the counter of each selected row.
    request: Option<(PendingReply, Vec<(String, &'static str)>)>,
    next: Instant,
}

impl Reading {
    pub fn new(handle: SentFrames) -> Self {
        Self { question: handle.question.subscribe(), handle, request: None, next: Instant::now() }
    }

    /// Publishes the last answer, and waits until the next request is due. Cancel safe.
    pub async fn due(&mut self) {
        if let Some((pending, rows)) = &mut self.request {
            let answer = pending.wait().await.ok().and_then(|reply| reply.result.ok()).unwrap_or_default();
            let counts = rows.drain(..).enumerate();
            let counts =
                counts.filter_map(|(at, (port, key))| Some((port, counter(&answer[at]["rows"][0], key)?)));
            self.handle.publish(counts.collect());
            self.request = None;
        }
        let is_asked = !self.question.borrow().ports.is_empty();
        tokio::select! {
            _ = self.question.changed() => {}
            () = sleep_until(self.next), if is_asked => {}
        }
    }

    pub fn request(&mut self, session: &RpcSession, replica: &Replica) {
        let ports = self.question.borrow_and_update().ports.clone();
        if ports.is_empty() {
            return;
        }
        let reversed = counted_by_host(replica);
        let (mut params, mut rows) = (vec![json!(DATABASE)], Vec::new());
        for (uuid, row) in replica.rows(Table::Interface).filter(|(_, row)| ports.contains(row.text("name")))
        {
            params.push(select_counters(uuid));
            rows.push((
                row.text("name").into(),
                if reversed.contains(&uuid) { "tx_packets" } else { "rx_packets" },
            ));
        }
        self.request = session.send("transact", params.into()).ok().map(|pending| (pending, rows));
        self.next = Instant::now() + READ_EACH;
        if self.request.is_none() {
            self.handle.publish(BTreeMap::new());
        }
    }
}

impl Drop for Reading {
    fn drop(&mut self) {
        self.handle.publish(BTreeMap::new());
    }
}
