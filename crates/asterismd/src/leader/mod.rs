//! The leader's loop. While this controller leads, it claims an epoch, passes events to the reconciler, and
//! carries out the reconciler's actions.
//!
//! One task owns the reconciler. It never waits for a host or for the log: everything slow runs in its own
//! task and reports back through one bounded queue. When the leadership ends, these tasks end too. Hosts
//! refuse what was still in progress as soon as the next leader has claimed them.

pub mod firewall;
mod firewall_records;
mod history;
mod host_access;
mod lanes;
mod no_answer;
mod openflow;
mod paths;
mod pools;
mod proposal;
mod pulse;
mod record;
mod seen;
mod threads;
mod view;
mod vms;

use std::{path::PathBuf, sync::Arc, time::Duration};

use asterism_model::{Effect, FeatureLevel, NetworkState, NodeId, Operation, Reply, Stamp};
use asterism_ovsdb::{Admission, SessionConfig};
use asterism_planner::{Action, Event, Reconciler, Tick, drift::lines, timing::Settings, urgency};
use asterism_raft::{Applied, Replica};
use asterism_recording::{Header, describe};
use tokio::{
    runtime::Handle,
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout},
};
use tracing::{Instrument, debug, error, info, info_span, warn};

pub use lanes::session_config;
pub use no_answer::NoAnswer;
pub use pools::PoolWatch;
pub use threads::LeaderThreads;
pub use view::{LeaderView, LeaderWatch, LeadingView, PoolHealth};

use crate::{
    base::{clock::Clock, counters::Counters},
    config::FirewallConfig,
    controller::traces::Traces,
    keys::{
        credentials::{CredentialState, Credentials},
        tunnel_keys::secrets_for,
    },
    leader::firewall::Firewalls,
    pools::PoolAccess,
};
use lanes::Lanes;
use openflow::Switchboard;
use paths::PathTester;
use pools::PoolLanes;
use record::Record;
use vms::VmRecorder;

/// After this time the outcome of the leader's own proposal is unknown, and it plans again.
const PROPOSAL_DEADLINE: Duration = Duration::from_secs(5);
/// How long the first leader after a cold start waits until the voters' clocks are compared. Later leaders do
/// not have to wait.
const CLOCKS_DEADLINE: Duration = Duration::from_millis(300);
/// The pause before the next attempt to lead, if there is no quorum or the cluster is not initialised.
const RETRY: Duration = Duration::from_millis(200);
/// How many events may wait. If the queue is full, only the reporting host waits.
const INBOX: usize = 1024;
/// A batch looks at each host. After it, events are collected for a millisecond for each so many hosts.
const HOSTS_PER_MS: usize = 100;

/// The loop's input.
pub struct Context {
    pub node: NodeId,
    pub replica: Replica,
    pub sessions: SessionConfig,
    /// For XCP-ng pools and their hosts.
    pub pools: PoolAccess,
    pub settings: Settings,
    pub clock: Clock,
    pub counters: Counters,
    pub traces: Traces,
    /// For operators; empty while this controller does not lead.
    pub view: watch::Sender<Arc<LeaderView>>,
    pub stopped: watch::Receiver<bool>,
    /// For connections to hosts and pools.
    pub credentials: watch::Receiver<CredentialState>,
    pub firewall: FirewallConfig,
    pub session_threads: Handle,
    pub report_thread: Handle,
    pub openflow_thread: Handle,
    /// Where leaderships are recorded, if anywhere.
    pub record_dir: Option<PathBuf>,
}

/// The reason for a lost session whose task has panicked. Its last picture must not count any longer.
const SESSION_PANICKED: &str =
    "internal error: its session has failed; see the leader's log, and restart that controller";

/// Leads whenever this controller is elected, until it is stopped.
pub async fn run(mut context: Context) {
    let mut leadership = context.replica.watch_leadership();
    loop {
        let elected = async {
            // An error means that the controller has ended; then only `stopped` ends this loop.
            if leadership.wait_for(|leadership| leadership.is_leader).await.is_err() {
                std::future::pending::<()>().await;
            }
        };
        let mut stopped = context.stopped.clone();
        tokio::select! {
            () = elected => {}
            _ = stopped.wait_for(|stopped| *stopped) => return,
        }
        let term = leadership.borrow().term;
        let span = info_span!("leading", node = %context.node, term);
        lead(&mut context).instrument(span).await;
        context.view.send_replace(Arc::new(LeaderView::none()));
        context.clock.set_heard(None);
        sleep(RETRY).await;
    }
}

/// Whether the state has all that a leader assumes.
pub fn is_at_floor(state: &NetworkState) -> bool {
    state.level() >= FeatureLevel::FLOOR && state.bfd_secret().is_some()
}

/// Waits a moment for [`is_at_floor`]. A new leader may not have applied the whole log yet.
async fn reaches_floor(replica: &Replica) -> bool {
    let mut applied = replica.watch_applied();
    let reached = async {
        while !is_at_floor(&replica.read_stale().state) {
            applied.changed().await.ok()?;
        }
        Some(())
    };
    timeout(RETRY, reached).await.ok().flatten().is_some()
}

/// One leadership, from the claim of an epoch to its end.
async fn lead(context: &mut Context) {
    // `admin::upgrade` brings a new or an old cluster that far.
    if !reaches_floor(&context.replica).await {
        return;
    }
    let Some(epoch) = claim_epoch(context).await else { return };
    // Subscribe first: an entry that is applied after this read must wake the loop.
    let applied = context.replica.watch_applied();
    let view = context.replica.read_stale();
    let Some(cluster) = view.state.cluster().map(|cluster| cluster.id) else { return };
    info!(epoch, "leading");
    context.counters.led();
    let head = Header {
        program: env!("CARGO_PKG_VERSION").into(),
        node: context.node,
        cluster,
        epoch,
        time: context.clock.wall(),
        settings: context.settings.clone(),
        at: context.clock.tick(),
        state: view.state,
    };
    let reconciler = Reconciler::new(head.settings.clone(), cluster, epoch, Arc::clone(&head.state), head.at);
    let record = Record::begin(context.record_dir.as_deref(), head);
    let (inbox, events) = mpsc::channel(INBOX);
    let credentials = context.credentials.borrow_and_update().credentials.clone();
    let credentials = credentials.for_state(context.node, &context.replica.read_stale().state);
    let keys = Arc::new(host_access::HostKeys::new(context.replica.clone()));
    let admission = Admission::for_threads(context.session_threads.metrics().num_workers());
    let (heard, pulse) = pulse::start(context.clock.clone(), admission.clone(), inbox.clone());
    let sessions = SessionConfig {
        tls: credentials.static_hosts.clone(),
        key_check: Some(keys.clone()),
        admission,
        ..context.sessions.clone()
    };
    let (clock, counters) = (context.clock.clone(), context.counters.clone());
    let lanes = Lanes::new(sessions, credentials.identity.clone(), inbox.clone(), clock, counters);
    context.pools.update_credentials(credentials.keys.clone(), credentials.identity.clone());
    let shown = credentials.clone();
    let pools = PoolLanes::new(context.pools.clone(), inbox.clone(), context.counters.clone());
    // Dropping the set ends the tasks.
    let mut tasks = JoinSet::new();
    let Context { replica, clock, view, report_thread, .. } = &*context;
    tasks.spawn_on(pulse, &context.session_threads);
    tasks.spawn_on(history::Historian::new(context, epoch).run(), report_thread);
    tasks.spawn_on(firewall_records::record(replica.clone(), clock.clone(), view.subscribe()), report_thread);
    tasks.spawn_on(seen::record(replica.clone(), clock.clone(), view.subscribe()), report_thread);
    let recorder = host_access::Recorder {
        keys,
        epoch,
        clock: clock.clone(),
        view: view.subscribe(),
        sessions: context.sessions.clone(),
        credentials: context.credentials.clone(),
    };
    tasks.spawn_on(recorder.run(), report_thread);
    let thread = context.openflow_thread.clone();
    let mut leading = Leading {
        switchboard: Switchboard::new(context.firewall, thread.clone()),
        paths: PathTester::new(thread.clone(), inbox.clone()),
        firewalls: Firewalls::new(context.firewall, thread, context.clock.clone(), context.counters.clone()),
        context,
        reconciler,
        record,
        lanes,
        pools,
        inbox,
        events,
        tasks,
        shown,
        next_view: Instant::now(),
        is_view_current: false,
        backlog_since: None,
        has_lost: false,
        vms: VmRecorder::default(),
    };
    let reason = leading.run(applied, heard).await;
    info!(epoch, reason, "leadership ended");
}

/// `None` if this controller cannot lead now: another one does, there is no quorum, or the cluster is not
/// initialised.
async fn claim_epoch(context: &Context) -> Option<u64> {
    context.clock.compared(CLOCKS_DEADLINE).await;
    let operation = Operation::ClaimEpoch { node: context.node };
    match context.replica.propose(operation, None, context.clock.wall(), PROPOSAL_DEADLINE).await {
        Ok(proposed) => match proposed.reply {
            Reply::Applied { effect: Effect::Epoch(epoch), .. } => Some(epoch),
            Reply::Applied { .. } => None,
            Reply::Refused(refusal) => {
                debug!(%refusal, "no epoch claimed");
                None
            }
        },
        Err(error) => {
            debug!(%error, "no epoch claimed");
            None
        }
    }
}

struct Leading<'a> {
    context: &'a mut Context,
    reconciler: Reconciler,
    record: Record,
    lanes: Lanes,
    pools: PoolLanes,
    switchboard: Switchboard,
    paths: PathTester,
    firewalls: Firewalls,
    inbox: mpsc::Sender<Event>,
    events: mpsc::Receiver<Event>,
    /// Proposals, and the recording of the history.
    tasks: JoinSet<()>,
    /// The certificates in use for hosts and pools.
    shown: Arc<Credentials>,
    /// When the view for operators may be updated next.
    next_view: Instant,
    is_view_current: bool,
    backlog_since: Option<Tick>,
    /// Whether the loss of changes was logged.
    has_lost: bool,
    vms: VmRecorder,
}

impl Leading<'_> {
    /// Returns the reason for the end.
    async fn run(
        &mut self,
        mut applied: watch::Receiver<Applied>,
        mut pulses: watch::Receiver<Tick>,
    ) -> String {
        let mut leadership = self.context.replica.watch_leadership();
        let mut stopped = self.context.stopped.clone();
        let mut credentials = self.context.credentials.clone();
        if let Some(reason) = self.carry_out() {
            return reason;
        }
        self.hurry_latest_change();
        let (mut batch, mut wake) = (Vec::new(), Some(Instant::now()));
        loop {
            // The pulse is read first: it vouches for the events that are in the inbox now.
            let heard = *pulses.borrow_and_update();
            batch.extend(std::iter::from_fn(|| self.events.try_recv().ok()).take(INBOX));
            // Mark before the read, so that the next round sees an entry that is applied in between.
            if applied.borrow_and_update().has_changed() {
                batch.push(Event::State(self.context.replica.read_stale().state));
            }
            let is_due = !batch.is_empty() || wake.is_some_and(|at| at <= Instant::now());
            if is_due {
                self.handle_batch(std::mem::take(&mut batch), heard);
                if let Some(reason) = self.carry_out() {
                    return reason;
                }
                wake = self.reconciler.poll_deadline().map(|(at, _)| self.context.clock.instant(at));
            }
            self.follow_backlog(heard);
            let show = self.publish(heard);
            if is_due && let ms @ 1.. = self.lanes.count() / HOSTS_PER_MS {
                sleep(Duration::from_millis(ms as u64)).await;
            }
            tokio::select! {
                changed = applied.changed() => match changed {
                    Ok(()) => applied.mark_changed(),
                    Err(_) => return "the controller stopped".into(),
                },
                lost = leadership.wait_for(|leadership| !leadership.is_leader) => {
                    self.handle(Event::Deposed, self.context.clock.tick());
                    return match lost {
                        Ok(leadership) => leadership.leader.as_ref().map_or_else(
                            || "replaced as leader; no leader is known".to_owned(),
                            |leader| format!("deposed by {leader}"),
                        ),
                        Err(_) => "the controller stopped".into(),
                    };
                }
                _ = stopped.wait_for(|stopped| *stopped) => return "stopping".into(),
                // The sender lives longer than this loop, so an error would repeat for ever.
                Ok(()) = credentials.changed() => {
                    let newest = credentials.borrow_and_update().credentials.clone();
                    self.update_credentials(newest);
                    self.is_view_current = false;
                }
                event = self.events.recv() => batch.extend(event),
                Ok(()) = pulses.changed() => {}
                () = sleep_until(wake.unwrap_or_else(far_away)), if wake.is_some() => {}
                () = sleep_until(show.unwrap_or_else(far_away)), if show.is_some() => self.is_view_current = false,
                () = self.firewalls.news() => self.is_view_current = false,
                () = self.vms.news() => self.is_view_current = false,
                () = self.switchboard.news() => self.is_view_current = false,
                Some(ended) = self.tasks.join_next() => {
                    if let Err(failed) = ended {
                        error!(%failed, "a task of the leader failed");
                    }
                }
            }
        }
    }

    /// Uses other certificates for hosts and pools.
    fn update_credentials(&mut self, newest: Arc<Credentials>) {
        if Arc::ptr_eq(&newest, &self.shown) {
            return;
        }
        let threads = self.context.session_threads.clone();
        let _for_new_tasks = threads.enter();
        let state = self.context.replica.read_stale().state;
        let newest = newest.for_state(self.context.node, &state);
        self.context.pools.update_credentials(newest.keys.clone(), newest.identity.clone());
        self.lanes.update_credentials(newest.static_hosts.clone(), newest.identity.clone(), &state);
        let authority = |credentials: &Credentials| {
            credentials.identity.as_ref().map(|identity| identity.authority_pem.clone())
        };
        if authority(&newest) != authority(&self.shown) {
            self.pools.update_credentials(&state);
        } else if newest.keys != self.shown.keys {
            self.pools.open_closed(&state);
        }
        self.shown = newest;
    }

    /// All at one time, so that the batch's own duration is no part of any host's silence.
    fn handle_batch(&mut self, events: Vec<Event>, heard: Tick) {
        let state = self.context.replica.read_stale().state;
        self.lanes.hurry(&state, urgency::urgent_pools(&state, self.reconciler.revision(), &events));
        let now = self.context.clock.tick();
        for event in [Event::Batch { lag: now.since(heard) }].into_iter().chain(events).chain([Event::Wake]) {
            self.handle(event, now);
        }
        self.is_view_current = false;
    }

    fn hurry_latest_change(&self) {
        let state = self.context.replica.read_stale().state;
        self.lanes.hurry(&state, urgency::latest_pools(&state));
    }

    fn follow_backlog(&mut self, heard: Tick) {
        let now = self.context.clock.tick();
        let has_backlog = heard < now || self.lanes.has_queue() || self.reconciler.has_queue();
        if has_backlog != self.backlog_since.is_some() {
            (self.backlog_since, self.is_view_current) = (has_backlog.then_some(now), false);
        }
    }

    fn handle(&mut self, event: Event, now: Tick) {
        self.record.record_event(now, &event);
        self.reconciler.handle(event, now);
    }

    /// Carries out the reconciler's actions. Returns a reason if it stops leading.
    fn carry_out(&mut self) -> Option<String> {
        let actions: Vec<Action> = std::iter::from_fn(|| self.reconciler.poll_action()).collect();
        if self.record.is_kept() {
            self.record.record_actions(actions.iter().map(describe).collect());
        }
        let threads = self.context.session_threads.clone();
        let _for_new_tasks = threads.enter();
        for action in actions {
            match action {
                // The state says how to verify the host.
                Action::Connect { host, endpoint } => {
                    let state = self.context.replica.read_stale().state;
                    self.lanes.connect(host, endpoint, &state);
                }
                Action::Disconnect { host } => self.lanes.disconnect(host),
                Action::Claim { host, root, fence, state } => {
                    self.lanes.claim(host, root, Stamp { fence, state });
                }
                Action::Transact { host, stored: _, fence, state: version, diff, picture: _ } => {
                    let stamp = Stamp { fence, state: version };
                    let state = self.context.replica.read_stale().state;
                    let secrets = secrets_for(&diff, &state, self.context.pools.keys().as_ref());
                    let name = || format!("transaction {}", state.host_label(host));
                    debug!(host = %state.host_label(host), %fence, changes = ?lines(&diff), "writing to a host");
                    let step = self.context.traces.step(name, self.reconciler.revision());
                    self.lanes.transact(host, stamp, *diff, secrets, step);
                }
                Action::ConnectPool { pool } => {
                    let state = self.context.replica.read_stale().state;
                    self.pools.connect(pool, &state);
                }
                Action::DisconnectPool { pool } => self.pools.disconnect(pool),
                Action::CallPool { pool, ticket, call } => self.pools.call(pool, ticket, call),
                Action::TestPaths(round) => self.paths.start(round, self.lanes.traffic()),
                Action::Propose(operation) => {
                    self.tasks.spawn(proposal::propose(self.context, operation, self.inbox.clone()));
                }
                Action::StepDown { reason } => {
                    warn!(reason, "stepping down");
                    return Some(reason);
                }
            }
        }
        None
    }

    fn log_lost_changes(&mut self, view: &LeaderView) {
        let Some(leading) = &view.leading else { return };
        let has_lost = !leading.lost_changes.is_empty();
        if has_lost && !std::mem::replace(&mut self.has_lost, has_lost) {
            let hosts: Vec<String> = leading.lost_changes.keys().map(ToString::to_string).collect();
            let revision = leading.revision;
            error!(
                ?hosts,
                revision, "the cluster lost acknowledged changes that hosts still have: no host is changed"
            );
        }
    }

    /// Updates the view for operators, and returns when to call it again. It uses at most a fifth of the
    /// loop's time: with hundreds of hosts, the view costs more than most events.
    fn publish(&mut self, heard: Tick) -> Option<Instant> {
        let start = Instant::now();
        if !self.is_view_current {
            if start < self.next_view {
                return Some(self.next_view);
            }
            self.update_view();
            (self.next_view, self.is_view_current) = (Instant::now() + start.elapsed() * 4, true);
        }
        self.context.clock.set_heard(Some(heard));
        self.vms.deadline().map(|at| self.context.clock.instant(at))
    }

    fn update_view(&mut self) {
        let mut view = LeaderView::of(&self.reconciler, &self.lanes, &self.pools);
        if let Some(leading) = &mut view.leading {
            let state = self.context.replica.read_stale().state;
            let mut bridges = self.firewalls.follow(&state);
            bridges.append(&mut self.paths.follow(&state, &leading.lanes));
            self.switchboard.update(bridges, &self.shown, |host| self.lanes.callback(host));
            leading.vms = self.vms.update(&state, leading, &self.lanes, &self.context.clock);
            leading.firewalls = self.firewalls.update(&state, leading, &self.switchboard);
            leading.backlog_since = self.backlog_since;
        }
        self.log_lost_changes(&view);
        self.context.view.send_if_modified(|shown| {
            let changed = **shown != view;
            if changed {
                *shown = Arc::new(view);
            }
            changed
        });
    }
}

/// A time that is never reached; `select!` evaluates it even if its condition is false.
fn far_away() -> Instant {
    Instant::now() + Duration::from_secs(3600)
}
