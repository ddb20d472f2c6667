//! Keeps a pool's [`Records`] up to date with `event.from`.
//!
//! Each event carries an object's current record. XAPI remembers only the last few hundred deletions, so the
//! object counts are compared after each batch, and a class that differs is read again. A token is used in
//! one session only: after a failover it may be ahead of the database, and no events would arrive.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use serde_json::json;
use tokio::time::Instant;
use tracing::debug;

use crate::{
    error::CallError,
    events::{Batch, Change},
    records::{Class, Records},
    session::Session,
};

/// The minimum interval between rereads of a class. Without it, a count that includes hidden rows would cause
/// a full read after every event.
const REREAD_INTERVAL: Duration = Duration::from_secs(10);

/// The watch of one session.
pub(crate) struct Watch {
    session: Arc<Session>,
    records: Arc<Records>,
    token: String,
    reread: BTreeMap<Class, Instant>,
}

/// The records after one batch of events.
#[derive(Debug)]
pub(crate) struct WatchUpdate {
    pub(crate) records: Arc<Records>,
    /// Classes that changed, or may have.
    pub(crate) changed: BTreeSet<Class>,
}

impl Watch {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self {
            session,
            records: Arc::default(),
            // An empty token returns every existing object as an event.
            token: String::new(),
            reread: BTreeMap::new(),
        }
    }

    /// Waits for events until the configured timeout, and applies them. The first call reads all objects.
    pub(crate) async fn next_update(mut self) -> (Self, Result<WatchUpdate, CallError>) {
        let next_update = self.read_update().await;
        (self, next_update)
    }

    async fn read_update(&mut self) -> Result<WatchUpdate, CallError> {
        let batch = self.batch().await?;
        let mut changed: BTreeSet<Class> = batch.events.iter().map(|event| event.class).collect();
        let mut stale = self.apply(batch.events);
        let now = Instant::now();
        for (class, count) in batch.counts {
            let is_due = self.reread.get(&class).is_none_or(|last| now - *last >= REREAD_INTERVAL);
            if self.records.count(class) != count && is_due {
                debug!(?class, expected = count, known = self.records.count(class), "events were lost");
                self.reread.insert(class, now);
                stale.insert(class);
            }
        }
        for class in stale {
            self.session.read(class, Arc::make_mut(&mut self.records)).await?;
            changed.insert(class);
        }
        // Advance the token only after the whole batch is applied.
        self.token = batch.token;
        Ok(WatchUpdate { records: Arc::clone(&self.records), changed })
    }

    async fn batch(&self) -> Result<Batch, CallError> {
        let classes: Vec<&str> = Class::ALL.into_iter().map(Class::event_name).collect();
        let timeout = self.session.deadlines.event;
        let params = vec![json!(classes), json!(self.token), json!(timeout.as_secs_f64())];
        let deadline = if self.token.is_empty() {
            self.session.deadlines.resync
        } else {
            // Allow twice the latency, since it varies on a slow master.
            timeout + self.session.deadlines.event_overshoot + 2 * self.session.latency()
        };
        let answer = self.session.call("event.from", params, deadline).await?;
        Batch::read(answer).map_err(CallError::Malformed)
    }

    /// Applies events. Returns the classes that must be read again because an event had no record.
    fn apply(&mut self, events: Vec<crate::events::Event>) -> BTreeSet<Class> {
        let mut stale = BTreeSet::new();
        if events.is_empty() {
            return stale;
        }
        let records = Arc::make_mut(&mut self.records);
        for event in events {
            match event.change {
                Change::Put(record) => records.put(event.class, event.object, &record),
                Change::Gone => records.remove(event.class, &event.object),
                Change::MissingRecord => drop(stale.insert(event.class)),
            }
        }
        stale
    }
}
