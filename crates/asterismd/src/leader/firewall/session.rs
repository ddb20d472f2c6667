//! The task of one bridge: it dumps the flows, and writes their difference to the table as one bundle. In
//! between, it answers DHCP.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    mem::{replace, take},
    sync::{Arc, OnceLock},
    time::Duration,
};

use anyhow::Result;
use asterism_dhcp::Server;
use asterism_firewall::{
    Accident, Accidents, Claims, Counters, DropReason, Forgeries, Forgery, GuestClaims, LEASE_RENEWAL, Load,
    Meters, Mirror, PIN_COOKIE, Policy, Ports, claims, claims_cookie, compile, has_rules, outdated_drops,
    pause_records, read, waiting_lease, with_dhcp, with_loop_guard,
};
use asterism_model::firewall::{Firewall, FirewallMode};
use asterism_openflow::{Flow, FlowStats, Request, SwitchError};
use tokio::{
    sync::{Notify, mpsc, oneshot, watch},
    time::{Instant, sleep_until},
};
use tracing::debug;

use super::answers::SharedExchanges;
use crate::{
    base::clock::Clock,
    leader::openflow::{Connection, is_about_meter},
};

/// Switches report no added or edited flows, so they are dumped this often.
const CHECK: Duration = Duration::from_secs(5);
/// The pause after a slow dump is this many times as long, up to the limit.
const SHARE: u32 = 20;
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The same factor while somebody waits for the counters.
const SHARE_WHEN_ASKED: u32 = 4;
/// A switch that empties its table during a write refuses that write, since the meters go too. That happens
/// at each change of the fail mode. Only a switch that refuses so many writes in a row has no meters.
const METER_ATTEMPTS: u8 = 4;

/// One version of a network's firewall and subnet.
pub struct Rules {
    /// In mode `off` if the network has flows only for its subnet.
    pub firewall: Firewall,
    pub dhcp: Option<Server>,
    /// All versions of a network have the same.
    pub exchanges: SharedExchanges,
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
    /// The newest rules, unless the leader may have lost changes. `table` has older ones while the host's
    /// OVSDB does not answer.
    pub answers_by: Option<Arc<Rules>>,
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
    /// How often dumps began to show no rules at all.
    pub lapses: u64,
    pub counters: Option<Arc<Counters>>,
    /// The OpenFlow ports that are above the limit, with their recent connections.
    pub floods: BTreeMap<u16, u64>,
    pub accidents: BTreeSet<Accident>,
    /// The OpenFlow ports that are cut off by a forged address. Only a later dump changes them.
    pub forgeries: BTreeMap<u16, Forgery>,
    /// Only a later dump or an offer changes them.
    pub claims: Arc<Claims>,
    /// The switch keeps refusing a meter, so its table is written without them.
    pub lacks_meters: bool,
}

/// What a connection remembers from one dump to the next.
#[derive(Default)]
struct Dumps {
    load: Load,
    accidents: Accidents,
    forgeries: Forgeries,
    had_no_rules: bool,
    /// Whether the wanted table has changed since the last dump.
    is_table_new: bool,
    /// The meters that no flow has used since the dump before the last. A switch can crash if a meter is
    /// added while another is freed, and VMs that restart would cause both at once.
    unused_meters: Vec<Request<'static>>,
    /// Whether this connection has tied the flows for DHCP to their meters. A restarted switch restores such
    /// flows without them, and no dump shows whether a flow is older than its meter.
    are_requests_metered: bool,
    /// The writes in a row that the switch has refused because of a meter.
    meter_refusals: u8,
    /// The flows that keep the switch from recording while its records are full.
    pauses: Vec<Flow>,
    /// The cookies of learned flows that the next bundle deletes.
    stale: BTreeSet<u64>,
    /// The flows of closed cases of forgery, which that bundle deletes too.
    closed: Vec<FlowStats>,
}

pub struct Session {
    pub orders: watch::Receiver<Order>,
    /// Each is dropped after a dump that began later.
    pub questions: mpsc::Receiver<oneshot::Sender<()>>,
    pub report: watch::Sender<Report>,
    /// Wakes the leader's loop.
    pub news: Arc<Notify>,
    pub connection_limit: u64,
    pub clock: Clock,
}

impl Rules {
    pub fn is_filtering(&self) -> bool {
        self.firewall.policy().mode != FirewallMode::Off
    }

    pub fn fails_closed(&self) -> bool {
        self.firewall.policy().fails_closed()
    }
}

impl Report {
    pub fn has(&self, table: &Arc<Table>) -> bool {
        self.table.as_ref().is_some_and(|shown| Arc::ptr_eq(shown, table))
    }
}

impl Dumps {
    fn lacks_meters(&self) -> bool {
        self.meter_refusals >= METER_ATTEMPTS
    }
}

impl Table {
    /// The cookies of what a switch has learned under an older table, and must forget.
    fn outdates(&self, old: &Self) -> Vec<u64> {
        let mut cookies = outdated_drops(
            [old, self].map(|table| &**table.rules.firewall.policy()),
            [&old.ports, &self.ports],
        );
        cookies.extend((old.ports != self.ports).then_some(PIN_COOKIE));
        if !old.rules.firewall.has_same_addresses(&self.rules.firewall) {
            cookies.push(DropReason::UndeclaredAddress.cookie());
        }
        cookies
    }

    fn flows(&self, dumps: &Dumps) -> Vec<Flow> {
        let Self { rules, ports, .. } = self;
        let mut flows = if rules.is_filtering() { compile(self.policy(), ports) } else { Vec::new() };
        if let Some(server) = &rules.dhcp {
            flows = with_dhcp(flows, self.policy(), &server.addresses, server.has_gateway, ports);
        }
        flows = with_loop_guard(flows, self.policy(), ports);
        if dumps.lacks_meters() {
            flows.retain(|flow| flow.meter().is_none() && flow.controller_meter().is_none());
        }
        flows.extend(dumps.pauses.iter().cloned());
        flows
    }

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
                        let (edits, lapses, counters) = (it.edits, it.lapses, it.counters.take());
                        let (forgeries, claims) = (take(&mut it.forgeries), take(&mut it.claims));
                        *it = Report { failure, refusal, edits, lapses, counters, forgeries, claims, ..Report::default() };
                    });
                    call = calls.recv().await;
                }
            }
        }
    }

    async fn serve(&mut self, mut connection: Connection) -> Result<Infallible> {
        let (mut mirror, mut dumps, start) = (Mirror::default(), Dumps::default(), Instant::now());
        let mut compiled = None::<Arc<Table>>;
        let (mut due, mut earliest, mut asking) = (start, start, Vec::new());
        let (lease, mut renewal) = (waiting_lease(), start);
        loop {
            let Order { table, may_write, .. } = self.orders.borrow_and_update().clone();
            let needs_lease = may_write && table.as_ref().is_some_and(|it| !it.ports.waiting.is_empty());
            if let Some(table) = table {
                let old = compiled.replace(Arc::clone(&table));
                if !old.as_ref().is_some_and(|old| Arc::ptr_eq(old, &table)) {
                    // The switch may have room for meters again.
                    dumps.meter_refusals = dumps.meter_refusals.min(METER_ATTEMPTS - 1);
                    mirror.want(table.flows(&dumps));
                    dumps.stale.extend(old.iter().flat_map(|old| table.outdates(old)));
                    dumps.is_table_new = true;
                }
                if due <= Instant::now() || old.is_some_and(|old| old.is_secure != table.is_secure) {
                    let began = Instant::now();
                    self.dump(&mut connection, &table, &mut mirror, &mut dumps, start.elapsed()).await?;
                    asking.clear();
                    due = Instant::now() + (began.elapsed() * SHARE).clamp(CHECK, LONGEST_PAUSE);
                    earliest = Instant::now() + began.elapsed() * SHARE_WHEN_ASKED;
                }
                let mut changes = mirror.difference();
                let mut has_table = changes.is_empty();
                changes.extend(dumps.stale.iter().map(|&cookie| Request::Delete { cookie }));
                changes.extend(dumps.closed.iter().map(Request::DeleteExactly));
                if !dumps.are_requests_metered {
                    let shown = mirror
                        .table()
                        .iter()
                        .filter(|it| it.controller_meter().is_some() && mirror.has(it.cookie()));
                    changes.extend(shown.map(Request::Add));
                }
                // A bridge that lacks other flows may have lost the lease too.
                if needs_lease && (renewal <= Instant::now() || !has_table) {
                    changes.push(Request::Add(&lease));
                    renewal = Instant::now() + LEASE_RENEWAL;
                }
                if may_write && !changes.is_empty() {
                    match self.write(&mut connection, changes).await {
                        Ok(false) => {}
                        Ok(true) => {
                            mirror.commit();
                            dumps.stale.clear();
                            dumps.closed.clear();
                            (has_table, dumps.are_requests_metered) = (true, true);
                            if !dumps.lacks_meters() {
                                dumps.meter_refusals = 0;
                            }
                        }
                        Err(error) if is_about_meter(&error) && !dumps.lacks_meters() => {
                            debug!(%error, "writing flows again");
                            dumps.meter_refusals += 1;
                            mirror.want(table.flows(&dumps));
                            (due, renewal) = (start, start);
                            continue;
                        }
                        Err(error) => return Err(error),
                    }
                }
                let unused = take(&mut dumps.unused_meters);
                if may_write && has_table && !unused.is_empty() {
                    connection.send(unused).await?;
                }
                if has_table && !self.report.borrow().has(&table) {
                    self.tell(|it| {
                        (it.table, it.failure, it.refusal) = (Some(table), None, None);
                        it.lacks_meters = dumps.lacks_meters();
                    });
                }
            }
            // A frame of a guest costs only its answer, and no comparison of tables.
            loop {
                tokio::select! {
                    news = connection.news() => {
                        news?;
                        let has_stale_claims = self.answer_guests(&mut connection, &mut dumps).await?;
                        if connection.attend().await? {
                            due = start;
                        } else if !has_stale_claims {
                            continue;
                        }
                    }
                    changed = self.orders.changed() => changed?,
                    Some(question) = self.questions.recv() => {
                        asking.extend(compiled.is_some().then_some(question));
                        due = due.min(earliest);
                    }
                    () = sleep_until(due), if compiled.is_some() => {}
                    () = sleep_until(renewal), if needs_lease => {}
                }
                break;
            }
        }
    }

    /// Returns whether a guest has given up addresses that the switch must forget.
    async fn answer_guests(&self, connection: &mut Connection, dumps: &mut Dumps) -> Result<bool> {
        let Order { table, answers_by, .. } = self.orders.borrow().clone();
        let Some(rules) = answers_by else {
            connection.take_frames();
            return Ok(false);
        };
        let server = rules.dhcp.as_ref().zip(table.as_ref().map(|it| &it.ports));
        let mut starting = rules.exchanges.answer(connection, server, self.clock.wall()).await?;
        let has_records = |it: &GuestClaims| !it.others.is_empty() || it.asks_as.is_some();
        starting.retain(|(_, mac)| self.report.borrow().claims.guests.get(mac).is_some_and(has_records));
        for (port, mac) in &starting {
            dumps.stale.insert(claims_cookie(*port));
            self.tell(|it| _ = Arc::make_mut(&mut it.claims).guests.remove(mac));
        }
        Ok(!starting.is_empty())
    }

    /// Returns whether the bundle was committed. The leader may lose its right while it is sent.
    async fn write(&self, connection: &mut Connection, changes: Vec<Request<'_>>) -> Result<bool> {
        debug!(changes = changes.len(), "writing flows");
        if Meters::are_used_by(&changes) {
            let meters = connection.dump_meters().await?;
            connection.send(meters.needed_by(&changes)).await?;
        }
        connection.prepare(changes).await?;
        let may_write = self.orders.has_changed().is_ok() && self.orders.borrow().may_write;
        if may_write {
            connection.commit().await?
        } else {
            connection.discard().await?
        }
        Ok(may_write)
    }

    /// Reads the bridge, and reports what it shows.
    async fn dump(
        &self,
        connection: &mut Connection,
        table: &Table,
        mirror: &mut Mirror,
        dumps: &mut Dumps,
        now: Duration,
    ) -> Result<()> {
        let dump = connection.dump().await?;
        dumps.stale.extend(dump.iter().map(|flow| flow.cookie).find(|cookie| *cookie == PIN_COOKIE));
        let (is_edited, mut counters) = (mirror.observe(&dump), read(table.policy(), &dump));
        let meters = connection.dump_meters().await?;
        counters.dropped.extend(meters.dropped().filter(|it| table.ports.vms.contains_key(&it.port)));
        dumps.are_requests_metered &= !meters.leave_unlimited(mirror.table());
        if !take(&mut dumps.is_table_new) {
            dumps.unused_meters = meters.unused_by(mirror.table());
        }
        if replace(&mut dumps.pauses, pause_records(&counters)) != dumps.pauses {
            mirror.want(table.flows(dumps));
        }
        let floods = dumps.load.above(self.connection_limit, &counters.tracked, now);
        let accidents = dumps.accidents.observe(&counters, now);
        let found = dumps.forgeries.observe(&table.rules.firewall, &table.ports, &dump, now);
        dumps.closed = found.closed;
        if self.report.borrow().forgeries != found.cut_off {
            self.tell(|it| it.forgeries = found.cut_off);
        }
        let claims = claims(&table.ports, &dump);
        if *self.report.borrow().claims != claims {
            self.tell(|it| it.claims = claims.into());
        }
        // Counters alone are no news: they change all the time.
        self.report.send_modify(|it| it.counters = Some(Arc::new(counters)));
        if is_edited {
            self.tell(|it| (it.table, it.edits) = (None, it.edits + 1));
        }
        if !replace(&mut dumps.had_no_rules, !has_rules(&dump)) && dumps.had_no_rules {
            self.tell(|it| it.lapses += 1);
        }
        if self.report.borrow().floods != floods {
            self.tell(|it| it.floods = floods);
        }
        if self.report.borrow().accidents != accidents {
            self.tell(|it| it.accidents = accidents);
        }
        Ok(())
    }

    fn tell(&self, change: impl FnOnce(&mut Report)) {
        self.report.send_modify(change);
        self.news.notify_one();
    }
}
