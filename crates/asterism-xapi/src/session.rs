//! A XAPI session: logs in, checks that the host is the master of the expected pool, makes calls, and logs
//! out.
//!
//! The session reference is private to this module. Dropping a session logs out in the background, with a
//! deadline. Leaked sessions would harm others: a pool keeps a few hundred and evicts the least recently
//! used.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use asterism_deadline::timeout;
use asterism_model::{CertificateFingerprint, ObjectRef, XapiAddress, XapiUuid};
use serde_json::{Value, json};
use tokio::{runtime::Handle, time::Instant};

use crate::{
    config::{Deadlines, XapiConfig},
    connection::Dialer,
    error::{CallError, XapiError},
    http::{HttpClient, HttpError, Repeat},
    jsonrpc::{self, Malformed},
    records::{Class, Fields, PoolRecord, Record, Records},
    secret::Secret,
};

/// A session with the pool's master. Its calls can run concurrently.
pub(crate) struct Session {
    client: Arc<Client>,
    reference: Secret,
    user: String,
    pool: XapiUuid,
    /// The master's response time for a small request.
    latency: Duration,
    pub(crate) deadlines: Deadlines,
}

/// Requests to one host, with or without a session.
struct Client {
    http: HttpClient,
    next_id: AtomicU64,
}

impl Session {
    /// Logs in at `address`. Fails with a specific error if the host is not the master of the expected pool.
    pub(crate) async fn open(config: &XapiConfig, address: &XapiAddress) -> Result<Self, XapiError> {
        let deadline = config.deadlines.login;
        timeout(deadline, Self::log_in(config, address)).await.unwrap_or_else(|_| {
            let source = HttpError::TimedOut { address: address.clone(), after: deadline };
            Err(XapiError::Unreachable { address: address.clone(), source })
        })
    }

    async fn log_in(config: &XapiConfig, address: &XapiAddress) -> Result<Self, XapiError> {
        let dialer = Dialer::new(address.clone(), &config.trust, config.deadlines.connect)
            .map_err(|error| XapiError::Trust(Arc::new(error)))?;
        let http = HttpClient::new(dialer, config.limits.answer, config.limits.idle_connections);
        let client = Arc::new(Client { http, next_id: AtomicU64::new(1) });
        let params =
            [json!(config.user), json!(config.password.expose()), json!("1.0"), json!(config.originator)];
        let method = "session.login_with_password";
        let login = client.call(method, &params, Repeat::Harmless, config.deadlines.login).await;
        let reference = login.map_err(|error| without_echo(error).at(address, method, &config.user))?;
        let Value::String(reference) = reference else {
            let error = Malformed::Result { method, expected: "a session's reference" };
            return Err(CallError::Malformed(error).at(address, method, &config.user));
        };
        let mut session = Self {
            client,
            reference: Secret::new(reference),
            user: config.user.clone(),
            pool: XapiUuid(0),
            latency: Duration::ZERO,
            deadlines: config.deadlines,
        };
        let asked_at = Instant::now();
        session.pool = session.ask_pool(config).await?;
        session.latency = asked_at.elapsed();
        Ok(session)
    }

    async fn ask_pool(&self, config: &XapiConfig) -> Result<XapiUuid, XapiError> {
        let method = "pool.get_all_records";
        let wrong = || {
            let error = Malformed::Result { method, expected: "one pool with a uuid" };
            self.explain(method, CallError::Malformed(error))
        };
        let records = self
            .call(method, vec![], config.deadlines.login)
            .await
            .map_err(|error| self.explain(method, error))?;
        let record = Fields::of(&records).first_record().ok_or_else(wrong)?;
        let found = PoolRecord::read(&Fields::of(record)).uuid.ok_or_else(wrong)?;
        match config.expected_pool {
            Some(expected) if expected != found => {
                Err(XapiError::WrongPool { address: self.address().clone(), found, expected })
            }
            Some(_) | None => Ok(found),
        }
    }

    pub(crate) fn address(&self) -> &XapiAddress {
        self.client.http.address()
    }

    pub(crate) fn pool(&self) -> XapiUuid {
        self.pool
    }

    /// The master's response time for a small request at the start of the session.
    pub(crate) fn latency(&self) -> Duration {
        self.latency
    }

    /// The fingerprint of the master's certificate; `None` over plain HTTP.
    pub(crate) fn certificate(&self) -> Option<CertificateFingerprint> {
        self.client.http.certificate()
    }

    /// Calls `method` with the session's reference and `params`.
    pub(crate) async fn call(
        &self,
        method: &'static str,
        params: Vec<Value>,
        deadline: Duration,
    ) -> Result<Value, CallError> {
        let mut all = vec![json!(self.reference.expose())];
        all.extend(params);
        let repeat = if is_read(method) { Repeat::Harmless } else { Repeat::Never };
        self.client.call(method, &all, repeat, deadline).await
    }

    /// The session's own record.
    pub(crate) async fn own_record(&self) -> Result<Value, XapiError> {
        let method = "session.get_record";
        let params = vec![json!(self.reference.expose())];
        self.call(method, params, self.deadlines.call).await.map_err(|error| self.explain(method, error))
    }

    /// One object's record; `None` if the object is gone.
    pub(crate) async fn record(
        &self,
        method: &'static str,
        object: &ObjectRef,
    ) -> Result<Option<Value>, CallError> {
        match self.call(method, vec![json!(object.0)], self.deadlines.call).await {
            Ok(record) => Ok(Some(record)),
            Err(CallError::Failed(failure)) if failure.is("HANDLE_INVALID") => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Replaces all objects of a class in `records` with the current ones.
    pub(crate) async fn read(&self, class: Class, records: &mut Records) -> Result<(), CallError> {
        let method = class.all_records();
        let all = self.call(method, vec![], self.deadlines.resync).await?;
        let wrong = Malformed::Result { method, expected: "a map of records" };
        records.replace(class, &all).ok_or(CallError::Malformed(wrong))
    }

    /// Converts a call's error to an error of this session.
    pub(crate) fn explain(&self, method: &'static str, error: CallError) -> XapiError {
        error.at(self.address(), method, &self.user)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let Ok(runtime) = Handle::try_current() else { return };
        let client = Arc::clone(&self.client);
        let reference = json!(self.reference.expose());
        let deadline = self.deadlines.logout;
        runtime.spawn(async move {
            let params = [reference];
            let logout = client.call("session.logout", &params, Repeat::Harmless, deadline);
            // A failure is harmless: the pool expires unused sessions.
            drop(timeout(deadline, logout).await);
        });
    }
}

impl Client {
    async fn call(
        &self,
        method: &str,
        params: &[Value],
        repeat: Repeat,
        deadline: Duration,
    ) -> Result<Value, CallError> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let body = jsonrpc::encode(method, params, id);
        let answer = self.http.post(body, repeat, deadline).await.map_err(CallError::Http)?;
        jsonrpc::decode(&answer, id).map_err(CallError::Malformed)?.map_err(CallError::Failed)
    }
}

/// Removes the parameters of INVALID_VALUE, in which XAPI echoes a password that it can't decode.
fn without_echo(error: CallError) -> CallError {
    match error {
        CallError::Failed(failure) if failure.is("INVALID_VALUE") => {
            CallError::Failed(failure.without_params())
        }
        CallError::Failed(_) | CallError::Http(_) | CallError::Malformed(_) => error,
    }
}

/// Whether a method changes nothing, so that it may be sent again when its connection breaks.
fn is_read(method: &str) -> bool {
    method == "event.from" || method == "pool.certificate_list" || method.contains(".get_")
}
