//! One bridge in the leader's loop: which table it needs, whether it may be written, and what it lacks.

use std::{collections::BTreeSet, sync::Arc};

use asterism_firewall::{Ports, zone};
use asterism_model::{NetworkId, ObservedHost, StoredFence, firewall::FirewallMode};
use asterism_planner::{LaneStatus, Phase, Tick, vms::Waiting};
use tokio::{
    sync::{Notify, mpsc, watch},
    task::JoinSet,
};
use tracing::{Instrument as _, Span};

use super::{
    Lack,
    session::{Order, Report, Rules, Session, Table},
    view::{BridgeView, Meter},
};
use crate::{base::clock::Clock, leader::openflow::Connection};

/// Requests for fresh counters that may wait. Further ones get those of the last dump.
const QUESTIONS: usize = 16;

pub struct Bridge {
    pub calls: mpsc::Sender<Connection>,
    orders: watch::Sender<Order>,
    meter: Meter,
    /// The session's report, read once for each update.
    report: Report,
    /// The wanted table, and the picture that it was derived from.
    table: Option<(Arc<Table>, Arc<ObservedHost>)>,
    /// The last table that the switch had while it was the wanted one.
    confirmed: Option<Arc<Table>>,
    /// Whether the leader's own change of the fail mode may still remove the flows.
    awaits_flush: bool,
    /// The rules that an earlier leader should have written, until this one has confirmed any.
    inherited: Option<Arc<Rules>>,
    /// How often it was found with VMs and without its enforced rules.
    lapses: u64,
    lacks_since: Option<Tick>,
    edited_at: Option<Tick>,
    _session: JoinSet<()>,
}

/// What keeps the leader from acting on bridges.
#[derive(Clone, Copy)]
pub struct Restraint {
    /// The leader changes nothing on hosts.
    pub is_held: bool,
    /// The leader may lack changes, and so hands out no addresses.
    pub may_be_behind: bool,
}

impl Bridge {
    pub fn start(
        news: Arc<Notify>,
        connection_limit: u64,
        clock: Clock,
        inherited: Option<Arc<Rules>>,
        span: Span,
    ) -> Self {
        let ((calls, called), (ask, questions)) = (mpsc::channel(1), mpsc::channel(QUESTIONS));
        let (orders, report) = (watch::Sender::new(Order::default()), watch::Sender::new(Report::default()));
        let (meter, mut task) = (Meter { ask, report: report.subscribe() }, JoinSet::new());
        let session =
            Session { orders: orders.subscribe(), questions, report, news, connection_limit, clock };
        task.spawn(session.run(called).instrument(span));
        let (report, table, confirmed, lacks_since, edited_at) = Default::default();
        Self {
            calls,
            orders,
            meter,
            report,
            table,
            confirmed,
            awaits_flush: true,
            inherited,
            lapses: 0,
            lacks_since,
            edited_at,
            _session: task,
        }
    }

    /// Reads the session's report, and returns whether it has found a new edit by other software.
    pub fn take_edit(&mut self, rules: &Rules, now: Tick) -> bool {
        let old = std::mem::replace(&mut self.report, self.meter.report.borrow().clone());
        // A switch that follows a series of changes is not stuck.
        if self.report.table.as_ref().is_some_and(|table| !old.has(table)) {
            self.lacks_since = None;
        }
        self.awaits_flush |= self.confirmed.as_ref().is_some_and(|it| it.is_secure != rules.fails_closed());
        self.inherited.take_if(|_| self.confirmed.is_some());
        let needs_rules = rules.firewall.policy().mode == FirewallMode::Enforce
            && self.table.as_ref().is_some_and(|(table, _)| !table.ports.vms.is_empty());
        if self.report.lapses != old.lapses && needs_rules && (self.inherited.is_some() || !self.awaits_flush)
        {
            self.lapses += 1;
        }
        let is_edited = self.report.edits != old.edits && !self.awaits_flush;
        self.edited_at = is_edited.then_some(now).or(self.edited_at);
        is_edited
    }

    /// Gives the session its order, and returns what the bridge lacks.
    pub fn steer(
        &mut self,
        network: NetworkId,
        rules: &Arc<Rules>,
        lane: Option<&LaneStatus>,
        Restraint { is_held, may_be_behind }: Restraint,
    ) -> Option<Lack> {
        let picture = lane.filter(|lane| lane.evidence.answers()).and_then(|lane| lane.picture.as_ref());
        let table = lane
            .zip(picture)
            .filter(|_| rules.firewall.is_ready)
            .and_then(|(lane, it)| self.derive(network, rules, lane, it));
        let may_write = table.is_some() && !is_held && lane.is_some_and(is_claimed);
        let answers_by = (!may_be_behind).then(|| Arc::clone(rules));
        let order =
            Order { table: self.table.as_ref().map(|(table, _)| Arc::clone(table)), may_write, answers_by };
        let key = |it: &Order| {
            (it.table.as_ref().map(Arc::as_ptr), it.may_write, it.answers_by.as_ref().map(Arc::as_ptr))
        };
        if key(&order) != key(&self.orders.borrow()) {
            self.orders.send_replace(order);
        }
        let Some(picture) = picture else {
            return Some(Lack::Silent {
                had_rules: self.confirmed.as_ref().is_some_and(|it| Arc::ptr_eq(&it.rules, rules)),
            });
        };
        let table = table.filter(|it| it.is_secure == rules.fails_closed());
        if table.as_ref().is_some_and(|table| self.report.has(table)) {
            (self.confirmed, self.awaits_flush) = (table, false);
            return None;
        }
        Some(if !picture.bridges.values().any(|bridge| bridge.network == Some(network)) {
            Lack::NoBridge
        } else if is_held {
            Lack::Held
        } else if !rules.firewall.is_ready {
            Lack::Members
        } else if table.is_none() || !may_write {
            Lack::Rows
        } else if let Some(error) = self.report.refusal {
            Lack::Refused(error)
        } else if self.report.is_connected {
            Lack::Writing
        } else {
            Lack::NoCall {
                target: picture.callback.clone().unwrap_or_default(),
                failure: self.report.failure.clone(),
            }
        })
    }

    pub fn view(&mut self, lack: Option<Lack>, now: Tick) -> BridgeView {
        // A host that returns gets as much time as a new one.
        let is_expected = lack.as_ref().is_some_and(|it| !matches!(it, Lack::Silent { .. } | Lack::NoBridge));
        self.lacks_since = is_expected.then_some(self.lacks_since.unwrap_or(now));
        let (floods, meter) = (self.report.floods.clone(), self.meter.clone());
        let is_silent = matches!(lack, Some(Lack::Silent { .. }));
        let last_rules = self.confirmed.as_ref().map(|table| &table.rules).or(self.inherited.as_ref());
        let last_rules = last_rules.filter(|_| is_silent).map(|rules| rules.firewall.clone());
        BridgeView {
            lack,
            lacks_since: self.lacks_since,
            edited_at: self.edited_at,
            floods,
            meter,
            lapses: self.lapses,
            accidents: self.report.accidents.clone(),
            forgeries: self.report.forgeries.clone(),
            claims: self.report.claims.clone(),
            lacks_meters: self.report.lacks_meters,
            last_rules,
            is_confirmed: self.confirmed.is_some(),
        }
    }

    /// `None` unless the bridge calls this leader and has its link. An equal table stays the same value.
    fn derive(
        &mut self,
        network: NetworkId,
        rules: &Arc<Rules>,
        lane: &LaneStatus,
        picture: &Arc<ObservedHost>,
    ) -> Option<Arc<Table>> {
        let rows = picture.firewall(network)?;
        let number = |port: &String| u16::try_from(*rows.ofports.get(port)?).ok();
        let waiting = lane.waiting_ports.iter().filter(|(_, why)| **why == Waiting::ForItsVm);
        let waiting = BTreeSet::from_iter(waiting.filter_map(|(port, _)| number(port)));
        let same = self.table.as_ref().filter(|(table, _)| Arc::ptr_eq(&table.rules, rules));
        if let Some((table, _)) =
            same.filter(|(it, source)| Arc::ptr_eq(source, picture) && it.ports.waiting == waiting)
        {
            return Some(Arc::clone(table));
        }
        let vlans =
            rows.vlans.iter().filter_map(|(port, vlans)| Some((number(port)?, vlans.clone()))).collect();
        let guests = &picture.bridges.get(&rows.bridge)?.guests;
        let protected = guests.iter().filter(|(_, guest)| guest.is_protected);
        let vms = guests
            .iter()
            .filter_map(|(port, guest)| Some((number(port)?, rules.firewall.admission(port, guest))));
        let ports = Ports {
            uplink: rows.patch?.try_into().ok()?,
            zone: zone(network.0),
            vms: vms.collect(),
            vlans,
            waiting,
            protected: protected.filter_map(|(port, _)| number(port)).collect(),
        };
        let is_secure =
            self.table.as_ref().filter(|_| picture.lags).map_or(rows.is_secure, |(it, _)| it.is_secure);
        let table = match same.filter(|(it, _)| it.ports == ports && it.is_secure == is_secure) {
            Some((table, _)) => Arc::clone(table),
            None => Arc::new(Table { rules: Arc::clone(rules), ports, is_secure }),
        };
        self.table = Some((Arc::clone(&table), Arc::clone(picture)));
        Some(table)
    }
}

/// Whether the host shows a fence of this leadership.
fn is_claimed(lane: &LaneStatus) -> bool {
    match &lane.phase {
        Phase::Ready { fence }
        | Phase::InFlight { fence, .. }
        | Phase::Looking { fence, .. }
        | Phase::BackingOff { fence, .. } => {
            let stored = lane.picture.as_ref().map(|picture| &picture.fence);
            matches!(stored, Some(StoredFence::Present(it)) if (it.cluster, it.epoch) == (fence.cluster, fence.epoch))
        }
        Phase::Disconnected | Phase::Unclaimed { .. } | Phase::Claiming { .. } | Phase::Blocked { .. } => {
            false
        }
    }
}
