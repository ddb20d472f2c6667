//! Provides real admin API clients in the operator's namespace.

use std::{future::Future, io, time::Duration};

use asterism_api::{Class, Client, ClientConfig, Failure, Security, client::Unary};
use asterism_lab::{Lab, Netns, Result, controller_address, files};
use tokio::runtime::Builder;

/// Timeout per attempt: long enough for a debug build on a busy machine, short enough to skip a frozen
/// controller.
const ATTEMPT: Duration = Duration::from_millis(1_000);

/// The namespace, credentials and endpoints for clients.
#[derive(Clone, Debug)]
pub(super) struct ClientPool {
    netns: Netns,
    security: Security,
    /// All controllers, including spares that are not running.
    nodes: Vec<u8>,
}

impl ClientPool {
    /// # Errors
    /// When the operator's certificate can't be read.
    pub fn of(lab: &Lab, nodes: Vec<u8>) -> Result<Self> {
        let identity = lab.operator().identity();
        let read = |file| files::read(file).map(String::into_bytes);
        let security = Security::MutualTls {
            ca_pem: read(&identity.ca)?,
            cert_pem: read(&identity.cert)?,
            key_pem: read(&identity.key)?,
        };
        Ok(Self { netns: lab.netns("operator")?, security, nodes })
    }

    pub fn nodes(&self) -> &[u8] {
        &self.nodes
    }

    /// A client of these controllers that gives up after `timeout`.
    pub fn client(&self, nodes: &[u8], timeout: Duration) -> Client {
        let endpoints = nodes.iter().map(|node| format!("{}:7400", controller_address(*node))).collect();
        let config = ClientConfig {
            endpoints,
            security: self.security.clone(),
            timeout,
            attempt_timeout: ATTEMPT.min(timeout),
        };
        Client::new(config).expect("the laboratory's addresses and certificates are well-formed")
    }

    /// Asks all controllers, `first` before others, and waits for the answer.
    ///
    /// # Errors
    /// See [`Client::call`]; `OutcomeUnknown` when `limit` has passed.
    pub fn ask<R>(&self, first: Option<u8>, request: R, limit: Duration) -> Result<R::Answer, Failure>
    where
        R: Unary + Send,
        R::Answer: Send,
    {
        let nodes: Vec<u8> = first.into_iter().chain(self.nodes.iter().copied()).collect();
        let mut client = self.client(&nodes, limit);
        let asked = self.work(async || match tokio::time::timeout(limit, client.call(request)).await {
            Ok(answer) => answer,
            Err(_) => Err(Failure::local(Class::OutcomeUnknown, format_args!("no answer within {limit:?}"))),
        });
        asked.unwrap_or_else(|error| Err(Failure::local(Class::Internal, error)))
    }

    /// Runs `work` in the operator's namespace on a new runtime, because a socket belongs to the namespace in
    /// which it was opened.
    ///
    /// # Errors
    /// When the namespace can't be entered.
    pub fn work<T, F>(&self, work: impl FnOnce() -> F + Send) -> io::Result<T>
    where
        T: Send,
        F: Future<Output = T>,
    {
        self.netns.enter(|| Ok(Builder::new_current_thread().enable_all().build()?.block_on(work())))?
    }
}
