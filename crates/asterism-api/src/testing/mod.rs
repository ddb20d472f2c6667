//! A cluster without Raft and hosts, for tests of clients. Its replicas listen on loopback, answer from one
//! real [`NetworkState`], and fail on request.

mod pool;
mod service;

use std::{
    collections::VecDeque,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_model::{
    AccessRole, Caller, Command, NetworkState, NodeId, Operation, Reply, RequestId, Timestamp,
};
use tokio::{net::TcpListener, sync::watch, task::JoinHandle};
use tonic::transport::{Server, ServerTlsConfig};

use crate::{
    ClientConfig, Security,
    v1::{self, AdminServer},
};

/// How a replica fails its next call.
#[derive(Debug, Clone)]
pub enum Fault {
    /// The call succeeds.
    None,
    /// The replica is a follower, and may know the leader's address.
    NotLeader(Option<String>),
    /// The replica forwarded the call to a leader that the one at this address has replaced.
    LeaderReplaced(String),
    NoQuorum,
    /// It waits to join a cluster.
    NoCluster,
    /// It never answers, and does nothing.
    Hang,
    /// It does what it was asked, and the answer is lost.
    LoseAnswer,
    /// The caller lacks permission.
    NotPermitted,
    /// A stream breaks off after this many messages.
    BreakAfter(usize),
}

/// Replicas that share one state. They stop when this is dropped.
pub struct FakeCluster {
    pub replicas: Vec<FakeReplica>,
    shared: Arc<Shared>,
}

/// One replica.
pub struct FakeReplica {
    pub address: String,
    script: Arc<Mutex<Script>>,
    server: JoinHandle<()>,
}

#[derive(Debug, Default)]
struct Script {
    faults: VecDeque<Fault>,
    calls: Vec<&'static str>,
    ignores_labels: bool,
}

struct Shared {
    replicated: Mutex<Replicated>,
    /// Counts changes, to wake streams.
    index: watch::Sender<u64>,
}

#[derive(Default)]
struct Replicated {
    state: NetworkState,
    /// The messages of `Await`, in order; after them it reports that everything is reached.
    progress: VecDeque<v1::Progress>,
    verification: v1::Verification,
    forecast: v1::Forecast,
    /// What the last `WhatIf` asked about.
    killed: Vec<v1::Kill>,
    /// The answer to `Adopt`.
    adoption: v1::Adoption,
    /// What every pool's XAPI shows; without it, nothing answers.
    pool_check: Option<v1::PoolCheck>,
    /// The pool access of the last request.
    access: Option<v1::XapiAccess>,
    /// VMs that have interfaces on every network.
    vms: Vec<v1::PoolVm>,
    /// The answer to `MapVifs`.
    vif_map: v1::VifMap,
    vm_list: v1::ListVmsResponse,
}

impl FakeCluster {
    /// `size` replicas in clear, of a cluster that is initialised as `test`.
    pub async fn start(size: usize) -> Self {
        Self::start_with(size, None).await
    }

    /// Like [`Self::start`], optionally with TLS.
    pub async fn start_with(size: usize, tls: Option<ServerTlsConfig>) -> Self {
        let shared = Arc::new(Shared { replicated: Mutex::default(), index: watch::channel(0).0 });
        let mut replicas = Vec::new();
        for index in 0..size {
            let node = NodeId(u64::try_from(index).expect("a test has few replicas") + 1);
            replicas.push(FakeReplica::start(node, Arc::clone(&shared), tls.clone()).await);
        }
        let cluster = Self { replicas, shared };
        cluster.apply(Operation::InitCluster {
            cluster: asterism_model::ClusterId(7),
            name: "test".parse().expect("`test` is a name"),
        });
        cluster
    }

    /// All addresses.
    pub fn endpoints(&self) -> Vec<String> {
        self.replicas.iter().map(|replica| replica.address.clone()).collect()
    }

    /// A client's configuration with short deadlines, in clear.
    pub fn config(&self) -> ClientConfig {
        ClientConfig {
            endpoints: self.endpoints(),
            security: Security::Plaintext,
            timeout: Duration::from_secs(5),
            attempt_timeout: Duration::from_millis(300),
        }
    }

    /// Applies an operation as if a leader had proposed it.
    pub fn apply(&self, operation: Operation) -> Reply {
        self.shared.apply(None, operation).1
    }

    /// A copy of the state.
    pub fn state(&self) -> NetworkState {
        self.shared.lock().state.clone()
    }

    /// Sets the answer of `Verify`. The default has no networks and no problems.
    pub fn set_verification(&self, verification: v1::Verification) {
        self.shared.lock().verification = verification;
    }

    /// Sets the answer to every `WhatIf`.
    pub fn set_forecast(&self, forecast: v1::Forecast) {
        self.shared.lock().forecast = forecast;
    }

    /// What the last `WhatIf` asked about.
    pub fn killed(&self) -> Vec<v1::Kill> {
        self.shared.lock().killed.clone()
    }

    /// Sets the answer to `ListVms`.
    pub fn set_vm_list(&self, list: v1::ListVmsResponse) {
        self.shared.lock().vm_list = list;
    }

    pub fn set_vif_map(&self, map: v1::VifMap) {
        self.shared.lock().vif_map = map;
    }

    /// The VMs that have interfaces on every network.
    pub fn set_vms(&self, vms: Vec<v1::PoolVm>) {
        self.shared.lock().vms = vms;
    }

    /// Sets what every pool's XAPI shows. By default no XAPI answers.
    pub fn set_pool_check(&self, check: v1::PoolCheck) {
        self.shared.lock().pool_check = Some(check);
    }

    /// Sets the networks of Xen Orchestra's plugin that `Adopt` finds.
    pub fn set_adoption(&self, adoption: v1::Adoption) {
        self.shared.lock().adoption = adoption;
    }

    /// The pool access of the last request.
    pub fn access(&self) -> Option<v1::XapiAccess> {
        self.shared.lock().access.clone()
    }

    /// Sets the messages that `Await` sends before it reports that everything is reached.
    pub fn set_progress(&self, progress: impl IntoIterator<Item = v1::Progress>) {
        self.shared.lock().progress = progress.into_iter().collect();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Replicated> {
        self.replicated.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn apply(&self, request: Option<RequestId>, operation: Operation) -> (u64, Reply) {
        let mut replicated = self.lock();
        let index = *self.index.borrow() + 1;
        // A time of the test's own: a second per entry.
        let caller = Some(Caller {
            name: "alice".to_owned(),
            role: AccessRole::Operator,
            from: "10.0.0.9".to_owned(),
        });
        let reply =
            replicated.state.apply(&Command { caller, request, at: Timestamp(index * 1000), operation });
        self.index.send_replace(index);
        (index, reply)
    }
}

impl FakeReplica {
    async fn start(node: NodeId, shared: Arc<Shared>, tls: Option<ServerTlsConfig>) -> Self {
        let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
        let listener = TcpListener::bind(loopback).await.expect("loopback has a free port");
        let address = listener.local_addr().expect("a bound socket has an address").to_string();
        let script = Arc::new(Mutex::new(Script::default()));
        let service =
            service::Replica { node, address: address.clone(), shared, script: Arc::clone(&script) };
        let mut server = Server::builder();
        if let Some(tls) = tls {
            server = server.tls_config(tls).expect("the test's certificates are sound");
        }
        let incoming = tokio_stream::wrappers::TcpListenerStream::new(listener);
        let serving = server.add_service(AdminServer::new(service)).serve_with_incoming(incoming);
        let server = tokio::spawn(async move {
            // The server ends with the test; clients see its errors.
            let _ = serving.await;
        });
        Self { address, script, server }
    }

    /// Applies one fault to each of the next calls. The replica then answers normally.
    pub fn fail(&self, faults: impl IntoIterator<Item = Fault>) {
        self.script().faults.extend(faults);
    }

    /// Ignores `xapi_networks` from now on, like a version without that field.
    pub fn ignore_labels(&self) {
        self.script().ignores_labels = true;
    }

    /// Forgets the faults that are left: it answers again.
    pub fn clear(&self) {
        self.script().faults.clear();
    }

    /// The methods that were called.
    pub fn calls(&self) -> Vec<&'static str> {
        self.script().calls.clone()
    }

    /// Closes its port and all its connections.
    pub fn stop(&self) {
        self.server.abort();
    }

    fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for FakeReplica {
    fn drop(&mut self) {
        self.stop();
    }
}
