//! The leader's sessions to the XAPI of pools. Each has its own tasks, which report what they see and make
//! the requested calls. No pool waits for another, and no host waits for its pool.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use asterism_model::{NetworkState, PoolCall, PoolId, chain};
use asterism_planner::Event;
use asterism_xapi::{PoolSession, PoolSessionState, XapiError};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::Instant,
};
use tracing::{Instrument, Span, debug, error, info, info_span, warn};

use crate::{base::counters::Counters, pools::PoolAccess};

/// The sessions of one leadership. Dropping this ends them all.
pub struct PoolLanes {
    access: PoolAccess,
    inbox: mpsc::Sender<Event>,
    counters: Counters,
    pools: BTreeMap<PoolId, PoolLane>,
}

struct PoolLane {
    /// Dropping the lane aborts it. This must happen before the session ends, or it would report that loss.
    _report: JoinSet<()>,
    /// Dropping the lane aborts them too; their outcome is then unknown.
    calls: JoinSet<()>,
    session: Option<Arc<PoolSession>>,
    label: String,
    span: Span,
}

/// A view of a session that neither keeps it open nor uses it.
#[derive(Debug, Clone)]
pub struct PoolWatch(Weak<PoolSession>);

impl PoolWatch {
    /// The session's state, and when the pool last answered the request for events; `None` after the session
    /// has ended.
    pub fn current(&self) -> Option<(PoolSessionState, Option<Instant>)> {
        let session = self.0.upgrade()?;
        let state = session.state().borrow().clone();
        Some((state, session.last_heard()))
    }
}

impl PartialEq for PoolWatch {
    /// Whether both are about the same session.
    fn eq(&self, other: &Self) -> bool {
        self.0.ptr_eq(&other.0)
    }
}

impl Eq for PoolWatch {}

impl PoolLanes {
    pub fn new(access: PoolAccess, inbox: mpsc::Sender<Event>, counters: Counters) -> Self {
        Self { access, inbox, counters, pools: BTreeMap::new() }
    }

    /// Connects a pool with its access from the state. The calls of an earlier session run to their end,
    /// since the reconciler gives their hosts no other call until it has their outcome.
    pub fn connect(&mut self, pool: PoolId, state: &NetworkState) {
        let label = state.pool_label(pool);
        let span = info_span!("pool", %pool, label);
        let calls = self.pools.remove(&pool).map(|earlier| earlier.calls).unwrap_or_default();
        let mut tasks = JoinSet::new();
        let session = match self.open(pool, state) {
            Ok(session) => {
                let report = report(pool, session.state(), self.inbox.clone());
                tasks.spawn(report.instrument(span.clone()));
                Some(Arc::new(session))
            }
            Err(why) => {
                // This stays so until the pool's access or this node's configuration changes.
                span.in_scope(|| warn!(why, "pool connection not configured"));
                let inbox = self.inbox.clone();
                tasks.spawn(async move { send(&inbox, Event::PoolLost { pool, why }).await });
                None
            }
        };
        self.pools.insert(pool, PoolLane { session, label, span, calls, _report: tasks });
    }

    fn open(&self, id: PoolId, state: &NetworkState) -> Result<PoolSession, String> {
        let pool = state.pools().get(&id).ok_or("it was removed")?;
        let xapi = pool.xapi().ok_or("it is a static pool")?;
        let config = self.access.config(state, pool, xapi).map_err(|error| chain(&error))?;
        PoolSession::open(id, config).map_err(|error| chain(&error))
    }

    /// Logs in to each pool again. This is how a pool learns of a new CA.
    pub fn update_credentials(&mut self, state: &NetworkState) {
        for pool in self.pools.keys().copied().collect::<Vec<_>>() {
            self.connect(pool, state);
        }
    }

    /// Tries pools again that could not be connected because a key was missing.
    pub fn open_closed(&mut self, state: &NetworkState) {
        let closed = self.pools.iter().filter(|(_, lane)| lane.session.is_none());
        for pool in closed.map(|(pool, _)| *pool).collect::<Vec<_>>() {
            self.connect(pool, state);
        }
    }

    /// The state of each pool's session.
    pub fn watch(&self) -> impl Iterator<Item = (PoolId, PoolWatch)> {
        let watch = |lane: &PoolLane| Some(PoolWatch(Arc::downgrade(lane.session.as_ref()?)));
        self.pools.iter().filter_map(move |(pool, lane)| Some((*pool, watch(lane)?)))
    }

    pub fn disconnect(&mut self, pool: PoolId) {
        self.pools.remove(&pool);
    }

    /// Makes a call. The result arrives as an event, unless the pool is disconnected before.
    pub fn call(&mut self, pool: PoolId, ticket: u64, call: PoolCall) {
        let Some(lane) = self.pools.get_mut(&pool) else { return };
        let Some(session) = lane.session.clone() else { return };
        // Removes tasks that have ended.
        while let Some(ended) = lane.calls.try_join_next() {
            if let Err(failed) = ended {
                error!(%pool, %failed, "a task of a pool failed");
            }
        }
        let (inbox, counters, label) = (self.inbox.clone(), self.counters.clone(), lane.label.clone());
        let make = async move {
            info!(%call, "calling");
            let outcome = session.call(call).await;
            debug!(?outcome, "answered");
            counters.called(&label, &outcome);
            send(&inbox, Event::PoolCalled { pool, ticket, outcome }).await;
        };
        lane.calls.spawn(make.instrument(lane.span.clone()));
    }
}

/// Forwards the session's states, always the latest.
async fn report(pool: PoolId, mut states: watch::Receiver<PoolSessionState>, inbox: mpsc::Sender<Event>) {
    let mut was_connected = false;
    let mut known_refusals = 0;
    loop {
        let state = states.borrow_and_update().clone();
        let event = match state {
            PoolSessionState::Connected(connected) => {
                if !was_connected {
                    info!(master = %connected.master, version = connected.version, "pool connected");
                }
                was_connected = true;
                known_refusals = 0;
                let inventory = Arc::new(connected.picture.inventory.clone());
                let picture = Arc::new(connected.picture.observed.clone());
                Some(Event::PoolPicture { pool, inventory, picture })
            }
            // The first attempt is still in progress.
            PoolSessionState::Connecting { last_error: None, .. } => None,
            PoolSessionState::Connecting { attempt, last_error: Some(error) } => {
                let why = chain(&*error);
                if was_connected {
                    info!(why, "pool disconnected");
                } else {
                    debug!(attempt, why, "pool unreachable");
                }
                was_connected = false;
                if let XapiError::GivenUp { refusals, .. } = *error
                    && refusals > std::mem::replace(&mut known_refusals, refusals)
                {
                    send(&inbox, Event::PoolRefusesAccount { pool }).await;
                }
                Some(Event::PoolLost { pool, why })
            }
        };
        if let Some(event) = event {
            send(&inbox, event).await;
        }
        if states.changed().await.is_err() {
            return send(&inbox, Event::PoolLost { pool, why: super::SESSION_PANICKED.to_owned() }).await;
        }
    }
}

/// The receiving loop may have ended already.
async fn send(inbox: &mpsc::Sender<Event>, event: Event) {
    let _ = inbox.send(event).await;
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    /// The log records the refusal, so that the next leader does not try the account again.
    #[tokio::test]
    async fn a_given_up_account_is_reported_once_for_each_refusal() {
        let given_up = |refusals| PoolSessionState::Connecting {
            attempt: 9,
            last_error: Some(Arc::new(XapiError::GivenUp { user: "root".into(), refusals, refusal: None })),
        };
        // As of an earlier session.
        let (states, shown) = watch::channel(given_up(0));
        let (inbox, mut events) = mpsc::channel(9);
        let reporting = tokio::spawn(report(PoolId(1), shown, inbox));
        let mut reported = Vec::new();
        for refusals in [0, 3, 3, 4] {
            states.send_replace(given_up(refusals));
            let mut is_refusal = false;
            while let Some(event) = events.recv().await {
                is_refusal |= matches!(event, Event::PoolRefusesAccount { pool: PoolId(1) });
                if let Event::PoolLost { why, .. } = event {
                    assert!(why.contains("tried again only after a day"), "{why}");
                    break;
                }
            }
            reported.push(is_refusal);
        }
        reporting.abort();
        assert_eq!(reported, [false, true, false, true]);
    }

    #[tokio::test]
    async fn a_session_whose_task_is_gone_is_reported_as_lost() {
        let (_, states) = watch::channel(PoolSessionState::Connecting { attempt: 1, last_error: None });
        let (inbox, mut events) = mpsc::channel(1);
        report(PoolId(1), states, inbox).await;
        assert!(matches!(events.recv().await, Some(Event::PoolLost { .. })));
    }
}
