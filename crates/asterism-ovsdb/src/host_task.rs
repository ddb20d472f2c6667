//! The task behind a [`crate::HostSession`]: connects, serves, and connects again.
//!
//! The order is: connect, wait for [admission](crate::Admission), read the schema, start the monitor, and
//! then [`crate::serving`] until the session ends for any reason. A random pause follows. Requests without a
//! session are refused at once.

use std::sync::Arc;

use asterism_model::{HostId, Outcome, chain};
use serde_json::json;
use tokio::{
    sync::{Notify, mpsc, watch},
    time::Instant,
};
use tracing::{Instrument, debug, info, info_span, warn};

use crate::{
    callback::Callback,
    config::SessionConfig,
    connection::Dialer,
    host_session::{ClaimError, Command, SessionError, SessionState, Transacted, WaitingFor},
    monitor::Monitor,
    pictures::Pictures,
    rpc::RpcSession,
    schema::{DATABASE, Schema},
    sent_frames::SentFrames,
    serving::{Link, Serving},
    switch_activity::ActivityCheck,
    traffic::TrafficMeter,
};

pub(crate) struct HostTask {
    host: HostId,
    /// Its dialer has the newest certificates, which may change between sessions.
    pub callback: Callback,
    config: SessionConfig,
    commands: mpsc::Receiver<Command>,
    pictures: Pictures,
    pub meter: TrafficMeter,
    pub frames: SentFrames,
    pub urgency: Arc<Notify>,
    pub switch_quiet: Arc<Notify>,
    activity: watch::Sender<Option<Instant>>,
}

/// The handle was dropped.
struct Dropped;

impl HostTask {
    pub(crate) fn new(
        host: HostId,
        dialer: watch::Receiver<Dialer>,
        config: SessionConfig,
        commands: mpsc::Receiver<Command>,
        state: watch::Sender<SessionState>,
        activity: watch::Sender<Option<Instant>>,
    ) -> Self {
        let (target, shown_target) = watch::channel(None);
        Self {
            host,
            callback: Callback { dialer, ends: watch::Sender::new(None), target },
            config,
            commands,
            pictures: Pictures::new(state, shown_target),
            meter: TrafficMeter::default(),
            frames: SentFrames::default(),
            urgency: Arc::default(),
            switch_quiet: Arc::default(),
            activity,
        }
    }

    pub(crate) async fn run(mut self) {
        let span = info_span!("ovsdb", host = %self.host);
        // The only error: the handle was dropped.
        let Err(Dropped) = self.keep_connected().instrument(span).await;
    }

    async fn keep_connected(&mut self) -> Result<std::convert::Infallible, Dropped> {
        let mut failures = 0;
        let mut last_error = None;
        loop {
            self.pictures.connecting(failures + 1, last_error.clone());
            let began = Instant::now();
            // The session would otherwise keep the room for this future.
            let connecting = Box::pin(connect(
                self.host,
                &self.callback,
                &self.config,
                &self.pictures,
                &self.urgency,
                self.activity.clone(),
            ));
            let error = match refusing(&mut self.commands, &self.pictures, connecting).await? {
                Ok(link) => {
                    info!("connected");
                    if failures > 1 {
                        self.config.admission.announce_return();
                    }
                    let (meter, frames) = (self.meter.clone(), self.frames.clone());
                    let activity = ActivityCheck::new(Arc::clone(&self.switch_quiet));
                    let serving =
                        Serving::new(&self.config, link, &mut self.pictures, meter, frames, activity);
                    let error = serving.run(&mut self.commands).await.ok_or(Dropped)?;
                    warn!(error = chain(&error), "session ended");
                    error
                }
                Err(error) if failures == 0 => {
                    warn!(error = chain(&error), "no session");
                    error
                }
                Err(error) => {
                    debug!(error = chain(&error), failures, "no session yet");
                    error
                }
            };
            // A session that lasted longer than the longest pause resets the counter. One that ends at once
            // is no reason to hurry.
            failures = if began.elapsed() > self.config.backoff.longest { 1 } else { failures + 1 };
            last_error = Some(Arc::new(error));
            self.pictures.connecting(failures + 1, last_error.clone());
            let pause = self.config.admission.pause(self.config.backoff.pause(failures, rand::random()));
            refusing(&mut self.commands, &self.pictures, pause).await?;
        }
    }
}

/// Waits for `work`, and refuses all requests meanwhile.
async fn refusing<T>(
    commands: &mut mpsc::Receiver<Command>,
    pictures: &Pictures,
    work: impl Future<Output = T>,
) -> Result<T, Dropped> {
    let mut work = std::pin::pin!(work);
    loop {
        tokio::select! {
            done = &mut work => return Ok(done),
            command = commands.recv() => command.ok_or(Dropped)?.refuse(&pictures.why_none()),
        }
    }
}

async fn connect(
    host: HostId,
    callback: &Callback,
    config: &SessionConfig,
    pictures: &Pictures,
    urgency: &Notify,
    activity: watch::Sender<Option<Instant>>,
) -> Result<Link, SessionError> {
    let dialer = callback.dialer.borrow().clone();
    let dialling =
        dialer.dial_in_turn(&config.admission, urgency, || pictures.waiting(WaitingFor::Admission));
    let ((stream, ends), _reading) = dialling.await.map_err(|source| SessionError::Connect { source })?;
    if let (Some(check), Some(key)) = (&config.key_check, ends.key) {
        check.admit(host, key).map_err(SessionError::OtherKey)?;
    }
    callback.ends.send_replace(Some(ends));
    let (session, notifications) =
        RpcSession::start(stream, "OVSDB", config.liveness, config.limits, activity);
    let schema = session.call("get_schema", json!([DATABASE]), config.picture_deadline).await;
    let schema = Schema::from_json(&schema.map_err(|source| SessionError::Fetch { source })?)
        .map_err(|source| SessionError::Schema { source })?;
    let monitor = Monitor::start(&session, schema, config.picture_deadline)
        .await
        .map_err(|source| SessionError::Monitor { source })?;
    Ok(Link { session, notifications, taken: 0, monitor })
}

impl Command {
    /// Answers a request that was not sent.
    pub(crate) fn refuse(self, reason: &str) {
        // The caller may have stopped waiting.
        match self {
            Self::Claim { answer, .. } => {
                drop(answer.send(Err(ClaimError::NotSent { reason: reason.to_owned() })));
            }
            Self::Transact { answer, .. } => {
                let outcome = Outcome::Rejected(format!("not sent: {reason}"));
                drop(answer.send(Transacted { outcome, shown_by: 0 }));
            }
        }
    }
}
