//! The leader's sessions to hosts. Each has its own tasks, which report what they see and carry out orders.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{
    HostDiff, HostId, NetworkState, Outcome, OvsdbEndpoint, PoolId, RowUuid, Stamp, StoredFence, chain,
};
use asterism_ovsdb::{
    Callback, ClaimError, FenceRefusal, HostSession, SessionConfig, SessionState, TlsConfig, Transacted,
    Trust, TunnelSecrets, WaitingFor, traffic::TrafficMeter,
};
use asterism_planner::{ClaimOutcome, Event};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
};
use tracing::{Instrument, debug, info, info_span, warn};

use super::{NoAnswer, SESSION_PANICKED};
use crate::{
    base::{clock::Clock, counters::Counters},
    controller::traces::Step,
    keys::credentials::HostIdentity,
    pools::{HostTrust, trust_of_host},
};

/// How many orders may wait for one host. The reconciler has one in progress, and one more after it gave up
/// on one.
const ORDERS: usize = 4;

/// An order for a host.
enum Order {
    Claim(RowUuid, Stamp),
    /// The diff with the secrets of its carriers, or why these are not available.
    Transact(Stamp, Box<HostDiff>, Result<TunnelSecrets, String>, Step),
}

/// Counts pictures and orders of a host.
#[derive(Clone)]
struct HostMeter {
    /// `pool/host`
    label: String,
    clock: Clock,
    counters: Counters,
}

/// The sessions of one leadership. Dropping this ends them all.
pub struct Lanes {
    config: SessionConfig,
    /// The certificate for hosts of XCP-ng pools.
    identity: Option<HostIdentity>,
    inbox: mpsc::Sender<Event>,
    clock: Clock,
    counters: Counters,
    hosts: BTreeMap<HostId, HostLane>,
}

struct HostLane {
    /// Dropping the lane aborts them. This must happen before the session ends, or they would report its
    /// loss.
    _tasks: JoinSet<()>,
    /// Kept in order to connect again with other certificates.
    endpoint: OvsdbEndpoint,
    session: Option<Arc<HostSession>>,
    orders: mpsc::Sender<Order>,
}

impl Lanes {
    pub fn new(
        config: SessionConfig,
        identity: Option<HostIdentity>,
        inbox: mpsc::Sender<Event>,
        clock: Clock,
        counters: Counters,
    ) -> Self {
        Self { config, identity, inbox, clock, counters, hosts: BTreeMap::new() }
    }

    pub fn connect(&mut self, host: HostId, endpoint: OvsdbEndpoint, state: &NetworkState) {
        let label = state.host_label(host);
        let span = info_span!("host", %host, label, %endpoint);
        let mut tasks = JoinSet::new();
        let (orders, received) = mpsc::channel(ORDERS);
        let config = session_config(&self.config, self.identity.as_ref(), host, state);
        let opened = config.and_then(|config| {
            HostSession::open(host, endpoint.clone(), &config).map_err(|error| chain(&error))
        });
        let session = match opened {
            Ok(session) => {
                let session = Arc::new(session);
                let meter = HostMeter { label, clock: self.clock.clone(), counters: self.counters.clone() };
                let forward_state = forward_state(host, session.state(), self.inbox.clone(), meter.clone());
                tasks.spawn(forward_state.instrument(span.clone()));
                tasks.spawn(forward_quiet(session.clone(), self.inbox.clone()));
                tasks
                    .spawn(run_orders(session.clone(), received, self.inbox.clone(), meter).instrument(span));
                Some(session)
            }
            Err(why) => {
                // This stays so until our configuration or the pool's information about the host changes.
                span.in_scope(|| warn!(why, "host connection not configured"));
                let inbox = self.inbox.clone();
                tasks.spawn(async move { send(&inbox, Event::SessionLost { host, why }).await });
                None
            }
        };
        self.hosts.insert(host, HostLane { endpoint, session, orders, _tasks: tasks });
    }

    /// Uses other certificates for new sessions; open sessions stay. Hosts that could not be connected are
    /// tried again.
    pub fn update_credentials(
        &mut self,
        tls: Option<TlsConfig>,
        identity: Option<HostIdentity>,
        state: &NetworkState,
    ) {
        self.config.tls = tls;
        self.identity = identity;
        let hosts: Vec<(HostId, OvsdbEndpoint, Option<Arc<HostSession>>)> = self
            .hosts
            .iter()
            .map(|(host, lane)| (*host, lane.endpoint.clone(), lane.session.clone()))
            .collect();
        for (host, endpoint, session) in hosts {
            let Some(session) = session else {
                self.connect(host, endpoint, state);
                continue;
            };
            let taken =
                session_config(&self.config, self.identity.as_ref(), host, state).and_then(|config| {
                    session.update_credentials(config.tls.as_ref()).map_err(|error| chain(&error))
                });
            if let Err(why) = taken {
                warn!(%host, why, "new certificates not used for a host");
            }
        }
    }

    pub fn count(&self) -> usize {
        self.hosts.len()
    }

    /// Whether hosts wait to be read.
    pub fn has_queue(&self) -> bool {
        self.config.admission.has_queue()
    }

    /// The hosts of these pools are read before the others.
    pub fn hurry(&self, state: &NetworkState, pools: BTreeSet<PoolId>) {
        let lanes = pools
            .into_iter()
            .flat_map(|pool| state.hosts_of(pool))
            .filter_map(|host| self.hosts.get(&host.id));
        lanes.filter_map(|lane| lane.session.as_deref()).for_each(HostSession::hurry);
    }

    pub fn traffic(&self) -> BTreeMap<HostId, TrafficMeter> {
        let meter = |lane: &HostLane| Some(lane.session.as_ref()?.traffic().clone());
        self.hosts.iter().filter_map(|(host, lane)| Some((*host, meter(lane)?))).collect()
    }

    pub fn sent_frames(&self, host: HostId) -> Option<&asterism_ovsdb::sent_frames::SentFrames> {
        Some(self.hosts.get(&host)?.session.as_ref()?.sent_frames())
    }

    pub fn callback(&self, host: HostId) -> Option<(OvsdbEndpoint, Callback)> {
        let lane = self.hosts.get(&host)?;
        Some((lane.endpoint.clone(), lane.session.as_ref()?.callback().clone()))
    }

    pub fn no_answers(&self) -> BTreeMap<HostId, NoAnswer> {
        let cause = |lane: &HostLane| NoAnswer::of(&lane.session.as_ref()?.state().borrow());
        self.hosts.iter().filter_map(|(host, lane)| Some((*host, cause(lane)?))).collect()
    }

    pub fn disconnect(&mut self, host: HostId) {
        self.hosts.remove(&host);
    }

    pub fn claim(&mut self, host: HostId, root: RowUuid, stamp: Stamp) {
        self.order(host, Order::Claim(root, stamp));
    }

    pub fn transact(
        &mut self,
        host: HostId,
        stamp: Stamp,
        diff: HostDiff,
        secrets: Result<TunnelSecrets, String>,
        step: Step,
    ) {
        self.order(host, Order::Transact(stamp, Box::new(diff), secrets, step));
    }

    /// An order without room in the queue is dropped. Its answer is then overdue, and the outcome unknown.
    fn order(&mut self, host: HostId, order: Order) {
        let sent = self.hosts.get(&host).is_some_and(|lane| lane.orders.try_send(order).is_ok());
        if !sent {
            debug!(%host, "order dropped");
        }
    }
}

/// How to connect to a host: for a static pool from the configuration, for an XCP-ng pool from what the
/// pool reports.
pub fn session_config(
    config: &SessionConfig,
    identity: Option<&HostIdentity>,
    host: HostId,
    state: &NetworkState,
) -> Result<SessionConfig, String> {
    let Some(trust) = state.hosts().get(&host).and_then(|host| trust_of_host(state, host)) else {
        let is_tls = state.hosts().get(&host).is_some_and(|it| matches!(it.ovsdb, OvsdbEndpoint::Ssl(_)));
        if is_tls && config.tls.is_none() {
            return Err(
                "its endpoint needs TLS: set `[ovsdb.tls]`, with `ca`, in this controller's configuration"
                    .into(),
            );
        }
        return Ok(config.clone());
    };
    let trust = match trust {
        HostTrust::Certificate(fingerprint) => Trust::Pinned(fingerprint),
        HostTrust::Authority(pem) => Trust::Authority { pem: pem.as_bytes().to_owned() },
        HostTrust::Unreported => {
            return Err(
                "its pool does not list its certificate: give the CA that signed the certificates of the pool's \
                hosts (`asterctl pool update --password --xapi-ca`)"
                    .into(),
            );
        }
    };
    let Some(identity) = identity else {
        return Err(
            "this controller has no certificate for hosts: set `[ovsdb.tls]` in its configuration".into()
        );
    };
    let tls = TlsConfig { trust, identity: Some(identity.identity.clone()), required_name: None };
    // The pool renews these keys itself.
    Ok(SessionConfig { tls: Some(tls), key_check: None, ..config.clone() })
}

/// Forwards the session's states, always the latest.
async fn forward_state(
    host: HostId,
    mut states: watch::Receiver<SessionState>,
    inbox: mpsc::Sender<Event>,
    meter: HostMeter,
) {
    let mut was_connected = false;
    let mut reported = None;
    states.mark_changed();
    while states.changed().await.is_ok() {
        let state = states.borrow_and_update().clone();
        let event = match state {
            SessionState::Connected { picture } => {
                if !was_connected {
                    info!(ovs = picture.ovs_version.as_deref().unwrap_or("unknown"), "host connected");
                }
                was_connected = true;
                meter.counters.pictured(&meter.label, meter.clock.wall());
                Event::Picture { host, picture }
            }
            // The first attempt is still in progress.
            SessionState::Connecting { last_error: None, .. } => continue,
            SessionState::Connecting { attempt, last_error: Some(error) } => {
                let why = chain(&*error);
                if was_connected {
                    info!(why, "host disconnected");
                } else {
                    debug!(attempt, why, "host unreachable");
                }
                was_connected = false;
                Event::SessionLost { host, why }
            }
            SessionState::Waiting(WaitingFor::Admission) => {
                // This task may have missed the state between the two.
                if std::mem::take(&mut was_connected) {
                    send(&inbox, Event::SessionLost { host, why: "its session has ended".into() }).await;
                }
                Event::Queued { host }
            }
            SessionState::Waiting(WaitingFor::RootRow) => {
                let why = "its OVSDB is not initialised: run `ovs-vsctl init` there".to_owned();
                Event::SessionLost { host, why }
            }
            SessionState::Waiting(WaitingFor::LateAnswer) => {
                Event::SessionLost { host, why: "an answer is overdue".to_owned() }
            }
        };
        // An attempt that fails as the last one is no news.
        let loss = if let Event::SessionLost { why, .. } = &event { Some(why.clone()) } else { None };
        if loss.is_none() || loss != reported {
            send(&inbox, event).await;
        }
        reported = loss;
    }
    send(&inbox, Event::SessionLost { host, why: SESSION_PANICKED.to_owned() }).await;
}

async fn forward_quiet(session: Arc<HostSession>, inbox: mpsc::Sender<Event>) {
    loop {
        session.switch_quiet().await;
        send(&inbox, Event::SwitchQuiet { host: session.host() }).await;
    }
}

/// Carries out orders one by one.
async fn run_orders(
    session: Arc<HostSession>,
    mut orders: mpsc::Receiver<Order>,
    inbox: mpsc::Sender<Event>,
    meter: HostMeter,
) {
    let host = session.host();
    while let Some(order) = orders.recv().await {
        let event = match order {
            Order::Claim(root, stamp) => {
                let fence = stamp.fence;
                let claimed = session.claim_seen(root, stamp).await;
                debug!(%fence, ?claimed, "claim answered");
                let outcome = claim_outcome(claimed.err());
                meter.counters.claimed(&meter.label, &outcome);
                Event::Claimed { host, fence, outcome }
            }
            Order::Transact(stamp, diff, secrets, mut step) => {
                let fence = stamp.fence;
                let rows = diff.len();
                let transacted = match secrets {
                    Ok(secrets) => session.transact_with(secrets, *diff, stamp).await,
                    Err(why) => Transacted { outcome: Outcome::Rejected(why), shown_by: 0 },
                };
                meter.counters.transacted(&meter.label, rows, &transacted.outcome);
                step.outcome(format!("{:?}", transacted.outcome), transacted.outcome != Outcome::Applied);
                drop(step);
                match &transacted.outcome {
                    Outcome::Applied => debug!(%fence, rows, "transaction applied"),
                    Outcome::Fenced => warn!(%fence, rows, "transaction fenced"),
                    Outcome::Rejected(why) => {
                        warn!(%fence, rows, why, "transaction rejected")
                    }
                    Outcome::Unknown(why) => warn!(%fence, rows, why, "transaction unknown"),
                }
                Event::Transacted { host, fence, outcome: transacted.outcome }
            }
        };
        send(&inbox, event).await;
    }
}

fn claim_outcome(error: Option<ClaimError>) -> ClaimOutcome {
    match error {
        None => ClaimOutcome::Claimed,
        Some(ClaimError::Refused { source, .. }) => match source {
            FenceRefusal::Superseded { stored, .. } | FenceRefusal::OtherCluster { stored, .. } => {
                ClaimOutcome::Refused(StoredFence::Present(stored))
            }
            FenceRefusal::Malformed { text } => ClaimOutcome::Refused(StoredFence::Malformed(text)),
            refusal @ FenceRefusal::Unclaimed { .. } => ClaimOutcome::Unknown(refusal.to_string()),
        },
        Some(
            error @ (ClaimError::NotSent { .. } | ClaimError::Unknown { .. } | ClaimError::Rejected { .. }),
        ) => ClaimOutcome::Unknown(error.to_string()),
    }
}

/// The receiving loop may have ended already.
async fn send(inbox: &mpsc::Sender<Event>, event: Event) {
    let _ = inbox.send(event).await;
}
