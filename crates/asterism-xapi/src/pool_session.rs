//! [`PoolSession`], the crate's main type: a handle for one pool.
//!
//! Its task (`pool_task`) maintains a session with the pool's master, publishes the latest complete picture,
//! and executes calls. Calls run concurrently; the caller must serialise them if needed. The tasks of
//! different pools are independent. Dropping the handle stops the task and logs out.

use std::{collections::BTreeSet, sync::Arc};

use asterism_model::{
    CallOutcome, CertificateFingerprint, ObservedPool, PoolCall, PoolId, PoolInventory, XapiAddress,
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::AbortHandle,
    time::Instant,
};

use crate::{
    config::XapiConfig,
    error::XapiError,
    pool_task::PoolTask,
    tls::{Trust, TrustError},
};

/// The capacity of the queue of calls that have not started.
const QUEUE: usize = 16;

/// A handle on one pool.
#[derive(Debug)]
pub struct PoolSession {
    commands: mpsc::Sender<Command>,
    state: watch::Receiver<PoolSessionState>,
    activity: watch::Receiver<Option<Instant>>,
    task: AbortHandle,
}

/// The state of the session.
#[derive(Debug, Clone)]
pub enum PoolSessionState {
    /// There is no session, or no picture yet. `attempt` counts from 1 since the last stable session.
    Connecting {
        attempt: u32,
        last_error: Option<Arc<XapiError>>,
    },
    Connected(ConnectedPool),
}

/// A session with a picture.
#[derive(Debug, Clone)]
pub struct ConnectedPool {
    /// The master's address.
    pub master: XapiAddress,
    /// The master's version, for display.
    pub version: String,
    pub since: Instant,
    pub picture: Arc<PoolPicture>,
    /// The host certificates that the pool reported over this trusted session. Later sessions trust them too.
    pub learned: BTreeSet<CertificateFingerprint>,
}

/// The pool at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolPicture {
    pub inventory: PoolInventory,
    /// Its `picture` counts up over the life of the handle.
    pub observed: ObservedPool,
}

/// A request from the handle to the task.
#[derive(Debug)]
pub(crate) struct Command {
    pub(crate) call: PoolCall,
    pub(crate) answer: oneshot::Sender<CallOutcome>,
}

impl PoolSession {
    /// Starts the task, which searches for the master until it succeeds. Fails only if the configuration is
    /// invalid or would trust any server. An unreachable pool is reported in the state.
    pub fn open(pool: PoolId, config: XapiConfig) -> Result<Self, XapiError> {
        if config.addresses.is_empty() {
            return Err(XapiError::NoAddress);
        }
        check_trust(&config).map_err(|error| XapiError::Trust(Arc::new(error)))?;
        let (commands, command_queue) = mpsc::channel(QUEUE);
        let connecting = PoolSessionState::Connecting { attempt: 1, last_error: None };
        let (state_sender, state) = watch::channel(connecting);
        let (activity_sender, activity) = watch::channel(None);
        let task = PoolTask::new(pool, config, command_queue, state_sender, activity_sender);
        let task = tokio::spawn(task.run()).abort_handle();
        Ok(Self { commands, state, activity, task })
    }

    /// The latest state; pictures in between may be missed.
    pub fn state(&self) -> watch::Receiver<PoolSessionState> {
        self.state.clone()
    }

    /// When `event.from` last returned. In an idle pool it returns at each timeout.
    pub fn last_heard(&self) -> Option<Instant> {
        *self.activity.borrow()
    }

    /// Executes a call, within the deadline for its kind. If the session lasts, a picture with the call's
    /// effect follows soon after the result, even if nothing has changed.
    pub async fn call(&self, call: PoolCall) -> CallOutcome {
        let (answer, answered) = oneshot::channel();
        // The task always reads commands, so a full queue blocks only briefly.
        if self.commands.send(Command { call, answer }).await.is_err() {
            return CallOutcome::Refused("not sent: the pool's task ended".to_owned());
        }
        let gone = |_| CallOutcome::Unknown("the session with the pool ended meanwhile".to_owned());
        answered.await.unwrap_or_else(gone)
    }
}

impl Drop for PoolSession {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl PoolSessionState {
    /// The current picture; `None` while connecting.
    pub fn picture(&self) -> Option<&Arc<PoolPicture>> {
        match self {
            Self::Connected(pool) => Some(&pool.picture),
            Self::Connecting { .. } => None,
        }
    }
}

fn check_trust(config: &XapiConfig) -> Result<(), TrustError> {
    if config.expected_pool.is_none() {
        return Err(TrustError::AnyPool);
    }
    if config.addresses.iter().any(XapiAddress::is_https) {
        if config.trust == Trust::Observe {
            return Err(TrustError::AnyCertificate);
        }
        config.trust.connector()?;
    }
    Ok(())
}
