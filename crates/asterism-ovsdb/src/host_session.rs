//! The crate's entry point: one handle for each host.
//!
//! Behind the handle a task (in `host_task`) keeps a session with the host's ovsdb-server up, shows the
//! latest whole picture of the host, and carries out claims and transactions one at a time. One host's task
//! never waits for another's. Dropping the handle stops the task.
//!
//! # What was observed after a transaction
//!
//! Picture numbers increase over the life of the handle. The answer to a claim or a transaction names the
//! first picture that shows its result:
//!
//! - an answer from the host came after the changes it causes (see [`crate::rpc`]), so that picture stands in
//!   the watch already when the answer is given;
//! - [`Outcome::Unknown`] names a picture that is yet to come. Until the fate is settled there is no picture:
//!   the state is [`SessionState::Waiting`] until the late answer arrives, or the session dies and a new one
//!   begins from scratch.
//!
//! A call that misses its deadline does not end the session. The server handles a session's requests in
//! order, so later messages show the outcome of the late call. A second connection might show an older state.
//! The probe detects a hanging server, and the session is then reset.

use std::{sync::Arc, time::Duration};

use asterism_model::{HostDiff, HostId, ObservedHost, Outcome, OvsdbEndpoint, RowUuid, Stamp};
use tokio::{
    sync::{Notify, mpsc, oneshot, watch},
    task::AbortHandle,
    time::Instant,
};

use crate::{
    callback::Callback,
    config::SessionConfig,
    connection::{ConnectError, Dialer, DialerError},
    fencing::FenceRefusal,
    host_task::HostTask,
    monitor::MonitorError,
    rpc::{CallError, RpcEnd},
    schema::SchemaError,
    secret::TunnelSecrets,
    sent_frames::SentFrames,
    tls::TlsConfig,
    traffic::TrafficMeter,
};

/// How many claims and transactions may wait behind the one in progress.
const QUEUE: usize = 4;

/// A session with one host.
#[derive(Debug)]
pub struct HostSession {
    host: HostId,
    commands: mpsc::Sender<Command>,
    state: watch::Receiver<SessionState>,
    activity: watch::Receiver<Option<Instant>>,
    dialer: watch::Sender<Dialer>,
    meter: TrafficMeter,
    frames: SentFrames,
    callback: Callback,
    urgency: Arc<Notify>,
    switch_quiet: Arc<Notify>,
    call_deadline: Duration,
    task: AbortHandle,
}

/// The state of the session.
#[derive(Debug, Clone)]
pub enum SessionState {
    /// There is no session. `attempt` counts from 1 since the last successful one.
    Connecting { attempt: u32, last_error: Option<Arc<SessionError>> },
    /// There is a session, but no valid picture.
    Waiting(WaitingFor),
    /// The latest picture.
    Connected { picture: Arc<ObservedHost> },
}

/// Why a session has no picture yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitingFor {
    /// The database is empty: `ovs-vsctl init` was not run. Usually the host does this at boot.
    RootRow,
    /// The answer to a claim or a transaction whose deadline has passed.
    LateAnswer,
    /// The host accepts connections, and other hosts are read first.
    Admission,
}

/// Why there is no session. The caller adds the host's name, which this crate does not know.
#[derive(Debug, thiserror::Error)]
pub enum SessionError {
    #[error("OVSDB cannot be reached")]
    Connect {
        #[source]
        source: ConnectError,
    },
    #[error(transparent)]
    OtherKey(asterism_model::host_access::OtherKey),
    #[error("the OVSDB schema could not be fetched")]
    Fetch {
        #[source]
        source: CallError,
    },
    #[error("the OVSDB schema is unusable")]
    Schema {
        #[source]
        source: SchemaError,
    },
    #[error("OVSDB cannot be observed")]
    Monitor {
        #[source]
        source: MonitorError,
    },
    #[error("OVSDB sent an invalid response to a change: {reason}")]
    Nonsense { reason: String },
    #[error("the OVSDB session ended")]
    Ended {
        #[source]
        source: Arc<RpcEnd>,
    },
}

/// The result of a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transacted {
    /// `Fenced` exactly when the host stores a greater fence than the one given, or another cluster's. Not so
    /// when it stores a lower one or none (a database restored or emptied): that is `Rejected`, and wants a
    /// claim.
    pub outcome: Outcome,
    /// This picture and later ones show the result.
    pub shown_by: u64,
}

/// A successful claim: the host stores the fence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Claimed {
    /// This picture and later ones show the fence.
    pub shown_by: u64,
}

/// Why a host is not claimed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClaimError {
    /// Another controller uses the host, or may use it, as the stored fence shows.
    #[error("the host refused this leader")]
    Refused {
        #[source]
        source: FenceRefusal,
    },
    /// Nothing was sent.
    #[error("the host was not taken over: {reason}")]
    NotSent { reason: String },
    /// The claim may have succeeded. Repeating it is harmless.
    #[error("it is unknown whether the host accepts this leader: {reason}")]
    Unknown { reason: String },
    /// The server refused for its own reason.
    #[error("the host was not taken over: {reason}")]
    Rejected { reason: String },
}

/// A request of the handle to the task.
#[derive(Debug)]
pub(crate) enum Command {
    Claim {
        /// The expected database; `None` accepts any.
        root: Option<RowUuid>,
        stamp: Stamp,
        deadline: Instant,
        answer: oneshot::Sender<Result<Claimed, ClaimError>>,
    },
    Transact {
        diff: Box<HostDiff>,
        secrets: TunnelSecrets,
        stamp: Stamp,
        deadline: Instant,
        answer: oneshot::Sender<Transacted>,
    },
}

impl HostSession {
    /// Starts a session with `host`, which is connected again whenever the session ends. Fails only if the
    /// configuration is unusable; an unreachable host is a state, not an error.
    pub fn open(host: HostId, endpoint: OvsdbEndpoint, config: &SessionConfig) -> Result<Self, DialerError> {
        let dialer = Dialer::new(endpoint, config.tls.as_ref(), config.connect_deadline)?;
        let (commands, command_queue) = mpsc::channel(QUEUE);
        let (state_sender, state) = watch::channel(SessionState::Connecting { attempt: 1, last_error: None });
        let (activity_sender, activity) = watch::channel(None);
        let (dialer, newest_dialer) = watch::channel(dialer);
        let task =
            HostTask::new(host, newest_dialer, config.clone(), command_queue, state_sender, activity_sender);
        let (meter, frames, callback, urgency) =
            (task.meter.clone(), task.frames.clone(), task.callback.clone(), Arc::clone(&task.urgency));
        let switch_quiet = Arc::clone(&task.switch_quiet);
        let task = tokio::spawn(task.run()).abort_handle();
        Ok(Self {
            host,
            commands,
            state,
            activity,
            dialer,
            meter,
            frames,
            callback,
            urgency,
            switch_quiet,
            call_deadline: config.call_deadline,
            task,
        })
    }

    pub fn host(&self) -> HostId {
        self.host
    }

    /// Dials with other certificates from the next session on; one that is open stays as it is.
    ///
    /// # Errors
    /// The certificates are unusable; the old ones stay in use.
    pub fn update_credentials(&self, tls: Option<&TlsConfig>) -> Result<(), DialerError> {
        let dialer = self.dialer.borrow().with_tls(tls)?;
        self.dialer.send_replace(dialer);
        Ok(())
    }

    /// The latest state. Pictures in between may be skipped.
    pub fn state(&self) -> watch::Receiver<SessionState> {
        self.state.clone()
    }

    /// Unless the host has been read, it is read before those that nobody waits for.
    pub fn hurry(&self) {
        if self.state.borrow().picture().is_none() {
            self.urgency.notify_one();
        }
    }

    pub fn callback(&self) -> &Callback {
        &self.callback
    }

    pub fn traffic(&self) -> &TrafficMeter {
        &self.meter
    }

    pub fn sent_frames(&self) -> &SentFrames {
        &self.frames
    }

    /// Waits until the host's switch has changed no counter for 10 s. While that lasts, this returns every
    /// 10 s. Cancel safe.
    pub async fn switch_quiet(&self) {
        self.switch_quiet.notified().await;
    }

    /// When the host's server last sent anything, including answers to probes; `None` before the first time.
    pub fn last_heard(&self) -> Option<Instant> {
        *self.activity.borrow()
    }

    /// Raises the host's fence to that of the stamp, unless the stored fence is greater or belongs to another
    /// cluster. Writes nothing if the host already stores it.
    pub async fn claim(&self, stamp: impl Into<Stamp>) -> Result<Claimed, ClaimError> {
        self.claim_database(None, stamp.into()).await
    }

    /// The same, but only if the host still has the database with this root row. A database that was emptied
    /// since stores no fence, and may have lost that of a later leader. This is `Rejected`: read the host
    /// again.
    pub async fn claim_seen(&self, root: RowUuid, stamp: impl Into<Stamp>) -> Result<Claimed, ClaimError> {
        self.claim_database(Some(root), stamp.into()).await
    }

    async fn claim_database(&self, root: Option<RowUuid>, stamp: Stamp) -> Result<Claimed, ClaimError> {
        let (answer, answered) = oneshot::channel();
        let command = Command::Claim { root, stamp, deadline: Instant::now() + self.call_deadline, answer };
        if let Err(reason) = self.order(command).await {
            return Err(ClaimError::NotSent { reason });
        }
        let gone = |_| Err(ClaimError::Unknown { reason: "the session's task ended".to_owned() });
        answered.await.unwrap_or_else(gone)
    }

    /// Applies `diff` in one transaction that requires the stored fence, and writes the stamp. The host must
    /// be claimed for the fence's epoch.
    pub async fn transact(&self, diff: HostDiff, stamp: impl Into<Stamp>) -> Transacted {
        self.transact_with(TunnelSecrets::new(), diff, stamp).await
    }

    /// The same for a diff with carriers, with their secrets.
    pub async fn transact_with(
        &self,
        secrets: TunnelSecrets,
        diff: HostDiff,
        stamp: impl Into<Stamp>,
    ) -> Transacted {
        let (answer, answered) = oneshot::channel();
        let command = Command::Transact {
            diff: Box::new(diff),
            secrets,
            stamp: stamp.into(),
            deadline: Instant::now() + self.call_deadline,
            answer,
        };
        if let Err(reason) = self.order(command).await {
            return Transacted { outcome: Outcome::Rejected(reason), shown_by: 0 };
        }
        let gone = |_| Transacted {
            outcome: Outcome::Unknown("the session's task ended".to_owned()),
            shown_by: u64::MAX,
        };
        answered.await.unwrap_or_else(gone)
    }

    async fn order(&self, command: Command) -> Result<(), String> {
        self.commands.send_timeout(command, self.call_deadline).await.map_err(|error| match error {
            mpsc::error::SendTimeoutError::Timeout(_) => {
                format!("the host accepts no more requests: {QUEUE} are already waiting")
            }
            mpsc::error::SendTimeoutError::Closed(_) => "the OVSDB session is closed".to_owned(),
        })
    }
}

impl Drop for HostSession {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl SessionState {
    /// The picture, if there is a valid one.
    pub fn picture(&self) -> Option<&Arc<ObservedHost>> {
        match self {
            Self::Connected { picture } => Some(picture),
            Self::Connecting { .. } | Self::Waiting(_) => None,
        }
    }
}
