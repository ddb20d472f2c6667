//! A client of the whole cluster rather than of one controller: it tries every endpoint, follows the leader's
//! address, and keeps a request's identity over all attempts, so that a retry has one effect.
//!
//! Used by asterctl, and by a controller that passes a request on ([`Security::endpoint`]). Every wait has a
//! deadline: an attempt's, and the call's.

mod attempt;
mod call;
mod channel;
mod handshake;
mod members;
mod nearby;
mod restore;
mod security;
mod session;
mod stream;
#[cfg(test)]
mod tls_tests;

use std::{
    any::Any,
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures::channel::mpsc::{self, UnboundedSender};
use tokio::{sync::OnceCell, time::Instant};
use tonic::Request;

pub use call::{Answering, Retry, ServerStreaming, Unary};
pub use channel::{Channel, channel};
pub use members::MemberStore;
pub use restore::RestoreBackup;
pub use security::Security;
pub use stream::Follow;

use crate::{
    Class, Failure,
    v1::{self, AdminClient},
};
use attempt::{History, Overdue, Patience, Verdict};
use channel::Connections;
use session::OpenedSession;

/// The time until the next controller is asked too; a later answer still counts. It covers a few elections,
/// so a follower that forwards to a frozen leader causes little delay. It doubles with each round.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(1500);
/// The deadline for a connection and its TLS handshake in the first round. A frozen controller accepts
/// connections and never answers, which would delay every command. The deadline doubles with each round, for
/// distant controllers.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The same if no endpoint is nearby: two round trips around the earth.
const DISTANT_CONNECT_TIMEOUT: Duration = Duration::from_millis(900);
const ATTEMPT_MIN: Duration = Duration::from_millis(50);
/// The pause between rounds is a small share of the time that the call has waited. A call thus ends soon
/// after an election, and retries rarely during an outage.
const PAUSE_SHARE: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// After this time without an answer, the caller is notified of the delay.
const SILENCE: Duration = Duration::from_secs(1);

/// The largest accepted answer in bytes: all topologies of the largest measured installation, with a margin.
const MAX_ANSWER: usize = 256 << 20;

/// Attempts don't depend on the type of the answer, so their code is compiled once for all requests.
type AnyAnswer = Box<dyn Any + Send>;
/// Sends a request that has this much time left.
type Sender<'a> = &'a (dyn Fn(AdminClient<Channel>, Duration) -> Answering<AnyAnswer> + Sync);

/// The generated client over a channel (see [`Security::endpoint`]), as all callers of a controller set it
/// up.
pub fn admin(channel: Channel) -> AdminClient<Channel> {
    AdminClient::new(channel).max_decoding_message_size(MAX_ANSWER)
}

/// The endpoints, certificates and timeouts of a client.
#[derive(Debug, Clone)]
pub struct ClientConfig {
    /// `host:port` of controllers; any of the cluster will do, and never empty.
    pub endpoints: Vec<String>,
    pub security: Security,
    /// The limit for one call with all its attempts.
    pub timeout: Duration,
    /// For one attempt in the first round; see [`ATTEMPT_TIMEOUT`].
    pub attempt_timeout: Duration,
}

/// See the module.
#[derive(Debug)]
pub struct Client {
    config: ClientConfig,
    connections: Arc<Mutex<Connections>>,
    nearby: Arc<OnceCell<Option<String>>>,
    /// Carries the calls to all addresses, if it is set.
    local: Option<Channel>,
    session: Option<OpenedSession>,
    on_delay: Option<fn(&str)>,
    member_store: Option<Arc<dyn MemberStore>>,
}

impl Clone for Client {
    /// The clone shares the connections. It opens its own session, so both can write at the same time.
    fn clone(&self) -> Self {
        Self {
            config: self.config.clone(),
            connections: self.connections.clone(),
            nearby: self.nearby.clone(),
            local: self.local.clone(),
            member_store: self.member_store.clone(),
            session: None,
            ..*self
        }
    }
}

impl Client {
    /// Does not connect yet.
    ///
    /// # Errors
    /// There is no endpoint, or an endpoint or a certificate is malformed.
    pub fn new(config: ClientConfig) -> Result<Self, Failure> {
        if config.endpoints.is_empty() {
            return Err(Failure::local(Class::Refused, "endpoints: none given; expected HOST:PORT"));
        }
        for endpoint in &config.endpoints {
            config.security.endpoint(endpoint)?;
        }
        Ok(Self::unconnected(config, None))
    }

    /// A client of the controller in this process, which forwards calls to the leader itself.
    pub fn local(service: Channel, timeout: Duration) -> Self {
        let endpoints = vec!["this controller".to_owned()];
        let config =
            ClientConfig { endpoints, security: Security::Plaintext, timeout, attempt_timeout: timeout };
        Self::unconnected(config, Some(service))
    }

    fn unconnected(config: ClientConfig, local: Option<Channel>) -> Self {
        let (connections, nearby) = Default::default();
        Self { config, connections, nearby, local, session: None, on_delay: None, member_store: None }
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `notify` once for each call that no controller has completed within a second.
    #[must_use]
    pub fn on_delay(self, notify: fn(&str)) -> Self {
        Self { on_delay: Some(notify), ..self }
    }

    /// Tries the controllers until one answers or refuses, or the call's deadline passes.
    ///
    /// # Errors
    /// The refusal; or, when the deadline passed, the result of the last attempt at each endpoint:
    /// `OutcomeUnknown` if one of them may have made a change, else `Unavailable` or `NotPermitted`.
    pub async fn call<R: Unary>(&mut self, request: R) -> Result<R::Answer, Failure> {
        self.try_all(request.retry(), request.work(), move |admin, time_left| {
            let mut request = Request::new(request.clone());
            // The controller gives up when the client does.
            request.set_timeout(time_left);
            R::send(admin, request)
        })
        .await
    }

    /// A call that runs beside another one of this client, and so shares its round trips. Only the other one
    /// reports a delay.
    pub fn call_beside<R: Unary>(
        &self,
        request: R,
    ) -> impl Future<Output = Result<R::Answer, Failure>> + use<R> {
        let mut client = Self { on_delay: None, ..self.clone() };
        async move { client.call(request).await }
    }

    /// The status from a controller that belongs to a cluster, if any does. An emptied controller knows of
    /// none.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn cluster_status(&mut self) -> Result<v1::ClusterStatus, Failure> {
        self.status_with(None).await
    }

    /// The same with a diagnosis. That is absent only if no controller offers one.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn status_with(
        &mut self,
        diagnosis: Option<v1::DiagnosisRequest>,
    ) -> Result<v1::ClusterStatus, Failure> {
        let request = v1::GetClusterStatusRequest { local: false, diagnosis };
        let mut status = self.call(request.clone()).await?;
        for endpoint in self.round().into_iter().rev().skip(1) {
            if status.cluster_id.is_some() && status.diagnosis.is_some() == request.diagnosis.is_some() {
                break;
            }
            self.connections().preferred = Some(endpoint);
            status = self.call(request.clone()).await?;
        }
        Ok(status)
    }

    /// Opens a stream that survives failures of single controllers; see [`Follow`].
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn follow<R: ServerStreaming>(&mut self, request: R) -> Result<Follow<'_, R>, Failure> {
        Follow::open(self, request).await
    }

    async fn open_stream<R: ServerStreaming>(
        &mut self,
        request: &R,
    ) -> Result<tonic::Streaming<R::Item>, Failure> {
        // The call's deadline covers only opening the stream, so it is not sent as the stream's deadline.
        let send = |admin, _| R::send(admin, Request::new(request.clone()));
        self.try_all(Retry::ReadOnly, Duration::ZERO, send).await
    }

    async fn try_all<T: Send + 'static>(
        &self,
        retry: Retry,
        work: Duration,
        send: impl Fn(AdminClient<Channel>, Duration) -> Answering<T> + Sync,
    ) -> Result<T, Failure> {
        let send: Sender<'_> = &|admin, time_left| {
            let answering = send(admin, time_left);
            Box::pin(async { Ok(answering.await?.map(|answer| Box::new(answer) as AnyAnswer)) })
        };
        let answer = self.first_answer(retry, work, send).await?;
        Ok(*answer.downcast().expect("each answer comes from `send`"))
    }

    async fn first_answer(
        &self,
        retry: Retry,
        work: Duration,
        send: Sender<'_>,
    ) -> Result<AnyAnswer, Failure> {
        let (overdue, requests) = mpsc::unbounded();
        tokio::select! {
            biased;
            Some(answer) = self.late_answer(requests, retry) => answer,
            answer = self.ask_in_rounds(retry, work, send, overdue) => answer,
        }
    }

    async fn ask_in_rounds(
        &self,
        retry: Retry,
        work: Duration,
        send: Sender<'_>,
        overdue: UnboundedSender<Overdue>,
    ) -> Result<AnyAnswer, Failure> {
        let timeout = self.config.timeout + work;
        let start = Instant::now();
        let deadline = start + timeout;
        let mut history = History::default();
        let nearby = self.nearby.get_or_init(|| nearby::find(&self.config.endpoints)).await;
        let mut patience = Patience {
            connection: if nearby.is_some() { CONNECT_TIMEOUT } else { DISTANT_CONNECT_TIMEOUT },
            // A request that can't be repeated has only one chance.
            answer: if retry == Retry::Unsafe { timeout } else { self.config.attempt_timeout + work },
        };
        let mut on_delay = self.on_delay;
        loop {
            let mut round = self.round();
            let mut asked = Vec::new();
            while let Some(address) = round.pop() {
                let time_left = deadline.saturating_duration_since(Instant::now());
                // An attempt without time for an answer would only hide the known failures.
                if time_left < ATTEMPT_MIN && !history.is_empty() {
                    return Err(history.conclude(retry, timeout));
                }
                asked.push(address.clone());
                let (patience, send) = (patience.map(|it| it.min(time_left)), |admin| send(admin, time_left));
                let failed = match self.attempt(&address, patience, send, &overdue).await {
                    Ok(answer) => return Ok(answer),
                    Err(failed) => failed,
                };
                self.connections().preferred.take_if(|preferred| *preferred == address);
                match failed.verdict(retry) {
                    Verdict::Final(failure) => return Err(failure),
                    Verdict::Ask(leader) if asked.contains(&leader) => {
                        self.connections().preferred = Some(leader)
                    }
                    Verdict::Ask(leader) | Verdict::AskAgain(leader) => {
                        // Asked next, and before the others in the rounds to come.
                        self.connections().preferred = Some(leader.clone());
                        round.retain(|other| *other != leader);
                        round.push(leader);
                    }
                    Verdict::TryNext => {}
                }
                history.add(address, failed);
            }
            if let Some(failure) = history.no_cluster() {
                return Err(failure);
            }
            if history.is_permanent() {
                return Err(history.conclude(retry, timeout));
            }
            if let Some(notify) = on_delay.take_if(|_| start.elapsed() >= SILENCE) {
                notify(&format!(
                    "no controller has completed the request yet, retrying for {timeout:?} ({})",
                    history.describe()
                ));
            }
            let pause = (start.elapsed() / PAUSE_SHARE).clamp(PAUSE_MIN, PAUSE_MAX);
            tokio::time::sleep(pause.min(deadline.saturating_duration_since(Instant::now()))).await;
            patience = patience.map(|it| it.saturating_mul(2));
        }
    }

    /// All endpoints, in reverse order of attempts.
    fn round(&self) -> Vec<String> {
        let Connections { preferred, members, .. } = &*self.connections();
        let nearby = self.nearby.get().into_iter().flatten();
        let mut round: Vec<String> =
            preferred.iter().chain(nearby).chain(&self.config.endpoints).chain(members).cloned().collect();
        let mut seen = BTreeSet::new();
        round.retain(|address| seen.insert(address.clone()));
        round.reverse();
        round
    }
}
