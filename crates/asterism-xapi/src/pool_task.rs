//! The task behind a [`crate::PoolSession`]: finds the master, serves, and finds it again.
//!
//! The order is: search, [`crate::serving`] until the session ends for any reason, and a random pause. The
//! task remembers the last master, the pool's hosts and their certificates across sessions. Requests without
//! a session are refused at once.

use std::{collections::BTreeSet, convert::Infallible, sync::Arc};

use asterism_model::{CallOutcome, CertificateFingerprint, PoolId, XapiAddress, chain};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep},
};
use tracing::{Instrument, debug, info, info_span, warn};

use crate::{
    config::XapiConfig,
    error::XapiError,
    pool_session::{Command, PoolSessionState},
    refusals::Refusals,
    search::find_master,
    serving::Serving,
    session::Session,
    tls::Trust,
};

pub(crate) struct PoolTask {
    pool: PoolId,
    config: XapiConfig,
    commands: mpsc::Receiver<Command>,
    state: watch::Sender<PoolSessionState>,
    activity: watch::Sender<Option<Instant>>,
    known: Known,
}

/// The data that is kept from one session to the next.
#[derive(Debug, Default)]
pub(crate) struct Known {
    pub(crate) master: Option<XapiAddress>,
    pub(crate) members: BTreeSet<XapiAddress>,
    pub(crate) certificates: BTreeSet<CertificateFingerprint>,
    /// The number of the last picture. It increases across sessions, so that any two pictures can be ordered.
    pub(crate) pictures: u64,
}

/// The handle is gone.
pub(crate) struct Dropped;

impl PoolTask {
    pub(crate) fn new(
        pool: PoolId,
        config: XapiConfig,
        commands: mpsc::Receiver<Command>,
        state: watch::Sender<PoolSessionState>,
        activity: watch::Sender<Option<Instant>>,
    ) -> Self {
        Self { pool, config, commands, state, activity, known: Known::default() }
    }

    pub(crate) async fn run(mut self) {
        let span = info_span!("xapi", pool = %self.pool);
        // The only error: the handle was dropped.
        let Err(Dropped) = self.keep_connected().instrument(span).await;
    }

    async fn keep_connected(&mut self) -> Result<Infallible, Dropped> {
        let mut failures = 0;
        let mut last_error = None;
        let mut refusals = self.wait_for_account().await?;
        loop {
            self.connecting(failures + 1, last_error.clone());
            let error = match self.search(&mut refusals).await? {
                Ok(session) => {
                    refusals = Refusals::default();
                    info!(master = %session.address(), "logged in");
                    let began = Instant::now();
                    let error = self.serve(session).await?;
                    // Only a session that lasted longer than the longest pause resets the back-off.
                    if began.elapsed() > self.config.backoff.longest {
                        failures = 0;
                    }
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
            failures += 1;
            let is_expired = matches!(error, XapiError::Expired { .. });
            last_error = Some(Arc::new(error));
            self.connecting(failures + 1, last_error.clone());
            // Sessions expire at every restart of XAPI and after a day. That is not a failure of the pool.
            if !(is_expired && failures == 1) {
                let pause = self.config.backoff.pause(failures, rand::random());
                let reason = last_error.as_ref().map(|error| chain(error)).unwrap_or_default();
                refusing(&mut self.commands, &reason, sleep(pause)).await?;
            }
        }
    }

    /// Waits until the pause after the pool's last refusal of the account has ended, whichever leader was
    /// refused.
    async fn wait_for_account(&mut self) -> Result<Refusals, Dropped> {
        let Some(rest) = self.config.refused_for else { return Ok(Refusals::default()) };
        let error = XapiError::GivenUp { user: self.config.user.clone(), refusals: 0, refusal: None };
        let reason = chain(&error);
        warn!(error = reason, "no session");
        self.connecting(1, Some(Arc::new(error)));
        refusing(&mut self.commands, &reason, sleep(rest)).await?;
        Ok(Refusals::of_earlier(&self.config))
    }

    async fn search(&mut self, refusals: &mut Refusals) -> Result<Result<Session, XapiError>, Dropped> {
        let mut config = self.config.clone();
        if let Trust::Fingerprints(trusted) = &mut config.trust {
            trusted.extend(&self.known.certificates);
        }
        let search = find_master(&config, self.known.master.as_ref(), &self.known.members, refusals);
        let found = refusing(&mut self.commands, "searching for the pool's master", search).await?;
        Ok(found.map_err(|error| refusals.judge(error, &config)))
    }

    async fn serve(&mut self, session: Session) -> Result<XapiError, Dropped> {
        self.known.master = Some(session.address().clone());
        Serving::new(&self.config, session, &mut self.known, &self.state, &self.activity)
            .run(&mut self.commands)
            .await
    }

    fn connecting(&self, attempt: u32, last_error: Option<Arc<XapiError>>) {
        self.state.send_replace(PoolSessionState::Connecting { attempt, last_error });
    }
}

/// Waits for `work`, and refuses all requests meanwhile.
async fn refusing<T>(
    commands: &mut mpsc::Receiver<Command>,
    reason: &str,
    work: impl Future<Output = T>,
) -> Result<T, Dropped> {
    let mut work = std::pin::pin!(work);
    loop {
        tokio::select! {
            done = &mut work => return Ok(done),
            command = commands.recv() => command.ok_or(Dropped)?.refuse(reason),
        }
    }
}

impl Command {
    /// Answers without having sent anything.
    pub(crate) fn refuse(self, reason: &str) {
        // The caller may have stopped waiting.
        drop(self.answer.send(CallOutcome::Refused(format!("not sent, there is no session: {reason}"))));
    }
}
