//! The task of one bridge: it dumps the flows, and writes their difference to the table as one bundle.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::{Arc, OnceLock},
    time::Duration,
};

use anyhow::Result;
use asterism_firewall::{Counters, Load, Mirror, PIN_COOKIE, Policy, Ports, compile, read};
use asterism_model::firewall::Firewall;
use asterism_openflow::{Request, SwitchError};
use tokio::{
    sync::{Notify, mpsc, oneshot, watch},
    time::{Instant, sleep_until},
};
use tracing::debug;

use super::connection::Connection;

/// Switches report no added or edited flows, so they are dumped this often.
const CHECK: Duration = Duration::from_secs(5);
/// The pause after a slow dump is this many times as long, up to the limit.
const SHARE: u32 = 20;
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The same factor while somebody waits for the counters.
const SHARE_WHEN_ASKED: u32 = 4;

/// One version of a network's firewall.
pub struct Rules {
    pub firewall: Firewall,
    /// The first session derives it, outside the leader's loop.
    pub policy: OnceLock<Policy>,
}

/// All that the flows of a bridge depend on.
pub struct Table {
    pub rules: Arc<Rules>,
    pub ports: Ports,
    /// The fail mode that the switch has applied. A change removes all flows.
    pub is_secure: bool,
}

#[derive(Clone, Default)]
pub struct Order {
    pub table: Option<Arc<Table>>,
    pub may_write: bool,
}

#[derive(Clone, Default)]
pub struct Report {
    pub is_connected: bool,
    /// The table that the switch has shown or acknowledged on this connection.
    pub table: Option<Arc<Table>>,
    /// Why the last connection ended, until the switch has a table again.
    pub failure: Option<String>,
    pub refusal: Option<SwitchError>,
    /// The number of dumps that showed a change which this session has not made.
    pub edits: u64,
    pub counters: Option<Arc<Counters>>,
    /// The OpenFlow ports that are above the limit, with their recent connections.
    pub floods: BTreeMap<u16, u64>,
}

pub struct Session {
    pub orders: watch::Receiver<Order>,
    /// Each is dropped after a dump that began later.
    pub questions: mpsc::Receiver<oneshot::Sender<()>>,
    pub report: watch::Sender<Report>,
    /// Wakes the leader's loop.
    pub news: Arc<Notify>,
    pub connection_limit: u64,
}

impl Rules {
    pub fn fails_closed(&self) -> bool {
        self.firewall.policy().fails_closed()
    }
}

impl Report {
    pub fn has(&self, table: &Arc<Table>) -> bool {
        self.table.as_ref().is_some_and(|shown| Arc::ptr_eq(shown, table))
    }
}

impl Table {
    fn policy(&self) -> &Policy {
        self.rules.policy.get_or_init(|| Policy::of(&self.rules.firewall))
    }
}

impl Session {
    /// A new call replaces the connection, which a host that has crashed has not closed.
    pub async fn run(mut self, mut calls: mpsc::Receiver<Connection>) {
        let mut call = calls.recv().await;
        while let Some(connection) = call.take() {
            self.tell(|it| (it.is_connected, it.table) = (true, None));
            tokio::select! {
                newer = calls.recv() => call = newer,
                Err(error) = self.serve(connection) => {
                    debug!(%error, "connection of a bridge ended");
                    let (failure, refusal) = (Some(error.to_string()), error.downcast().ok());
                    self.tell(|it| {
                        let (edits, counters) = (it.edits, it.counters.take());
                        *it = Report { failure, refusal, edits, counters, ..Report::default() };
                    });
                    call = calls.recv().await;
                }
            }
        }
    }

    async fn serve(&mut self, mut connection: Connection) -> Result<Infallible> {
        let (mut mirror, mut load, start) = (Mirror::default(), Load::default(), Instant::now());
        let (mut compiled, mut has_stale_pins) = (None::<Arc<Table>>, false);
        let (mut due, mut earliest, mut asking) = (start, start, Vec::new());
        loop {
            if connection.attend().await? {
                due = start;
            }
            let Order { table, may_write } = self.orders.borrow_and_update().clone();
            if let Some(table) = table {
                let old = compiled.replace(Arc::clone(&table));
                if !old.as_ref().is_some_and(|old| Arc::ptr_eq(old, &table)) {
                    mirror.want(compile(table.policy(), &table.ports));
                }
                has_stale_pins |= old.as_ref().is_some_and(|old| old.ports != table.ports);
                if due <= Instant::now() || old.is_some_and(|old| old.is_secure != table.is_secure) {
                    let began = Instant::now();
                    let dump = connection.dump().await?;
                    has_stale_pins |= dump.iter().any(|flow| flow.cookie == PIN_COOKIE);
                    let (is_edited, counters) = (mirror.observe(&dump), read(table.policy(), &dump));
                    let floods = load.above(self.connection_limit, &counters.tracked, start.elapsed());
                    self.tell_dump(is_edited, counters, floods);
                    asking.clear();
                    due = Instant::now() + (began.elapsed() * SHARE).clamp(CHECK, LONGEST_PAUSE);
                    earliest = Instant::now() + began.elapsed() * SHARE_WHEN_ASKED;
                }
                let mut changes = mirror.difference();
                let mut has_table = changes.is_empty();
                changes.extend(has_stale_pins.then_some(Request::Delete { cookie: PIN_COOKIE }));
                if may_write && !changes.is_empty() && self.write(&mut connection, changes).await? {
                    mirror.commit();
                    (has_table, has_stale_pins) = (true, false);
                }
                if has_table && !self.report.borrow().has(&table) {
                    self.tell(|it| (it.table, it.failure, it.refusal) = (Some(table), None, None));
                }
            }
            tokio::select! {
                news = connection.news() => news?,
                changed = self.orders.changed() => changed?,
                Some(question) = self.questions.recv() => {
                    asking.extend(compiled.is_some().then_some(question));
                    due = due.min(earliest);
                }
                () = sleep_until(due), if compiled.is_some() => {}
            }
        }
    }

    /// Returns whether the bundle was committed. The leader may lose its right while it is sent.
    async fn write(&self, connection: &mut Connection, changes: Vec<Request<'_>>) -> Result<bool> {
        debug!(changes = changes.len(), "writing flows");
        connection.prepare(changes).await?;
        let may_write = self.orders.has_changed().is_ok() && self.orders.borrow().may_write;
        if may_write {
            connection.commit().await?
        } else {
            connection.discard().await?
        }
        Ok(may_write)
    }

    /// Counters alone are no news: they change all the time.
    fn tell_dump(&self, is_edited: bool, counters: Counters, floods: BTreeMap<u16, u64>) {
        self.report.send_modify(|it| it.counters = Some(Arc::new(counters)));
        if is_edited {
            self.tell(|it| (it.table, it.edits) = (None, it.edits + 1));
        }
        if self.report.borrow().floods != floods {
            self.tell(|it| it.floods = floods);
        }
    }

    fn tell(&self, change: impl FnOnce(&mut Report)) {
        self.report.send_modify(change);
        self.news.notify_one();
    }
}
