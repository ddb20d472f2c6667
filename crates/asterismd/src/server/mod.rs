//! The one port of a controller: consensus, the admin service, the HTTP API, health and reflection, under
//! mutual TLS.

mod http_api;

use std::{future::Future, time::Duration};

use anyhow::Context as _;
use asterism_api::v1;
use asterism_raft::{Replica, WINDOW_BYTES};
use tokio::{sync::watch, task::JoinSet};
use tonic::transport::Server;
use tracing::error;

use crate::{
    access::{
        Denied, Gate, Revoked, SeenCallers, WriteRate, known,
        listener::{self, Admission},
    },
    admin::{AdminService, Handles},
    base::{clock::Clock, consensus::Consensus, counters::Counters, peers::PeerClients},
    config::{Config, Limits},
    controller::{ports::Listeners, traces::Traces, vitals::Vitals},
    keys::credentials::CredentialState,
    leader::LeaderWatch,
    monitoring::{
        agreement::{self, Compared},
        metrics::{self, Metrics},
        reach::{Checker, Scout},
        status::{Digests, LocalStatus, Statuses, isolation::Isolation},
        webhooks::Courier,
    },
    server::http_api::HttpApi,
};

/// A connection that is silent for twice this is closed: half-open ones must not pile up.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// What the server uses of the rest of the controller.
pub struct Parts {
    pub replica: Replica,
    pub clock: Clock,
    pub view: LeaderWatch,
    pub clients: PeerClients,
    pub credentials: watch::Receiver<CredentialState>,
    pub counters: Counters,
    pub traces: Traces,
    pub vitals: Vitals,
    pub checker: Checker,
    /// Receives the result of each comparison of the controllers.
    pub compared: watch::Sender<Compared>,
}

/// The server's task, the task that ends if this controller's state diverges, and the one that checks reach.
pub struct Serving<S, A> {
    pub server: S,
    pub agreement: A,
    pub scout: Scout,
}

/// What it returns serves until `stopped`.
///
/// # Errors
/// Reflection can't be set up.
pub async fn serve(
    config: &Config,
    listeners: Listeners,
    parts: Parts,
    stopped: watch::Receiver<bool>,
) -> anyhow::Result<
    Serving<impl Future<Output = ()> + Send + 'static, impl Future<Output = String> + Send + 'static>,
> {
    let Parts { replica, clock, view, clients, credentials, counters, traces, vitals, checker, compared } =
        parts;
    let Limits { connections, requests, request_bytes, writes_per_second } = config.limits;
    let consensus = Consensus { node: config.node, replica: replica.clone(), clock: clock.clone() };
    let denied = Denied::start(consensus.clone(), clients.clone());
    let callers = SeenCallers::default();
    let (revoked, following) = Revoked::follow(replica.clone());
    let (seen, reporting) = known::reporter(consensus.clone(), clients.clone());
    let admission = Admission {
        seen,
        credentials: credentials.clone(),
        revoked: revoked.clone(),
        consensus: consensus.clone(),
    };
    let gate = Gate::new(
        replica.clone(),
        clock.clone(),
        callers.clone(),
        WriteRate::new(writes_per_second),
        denied,
        revoked,
    );
    let metrics = Metrics {
        replica: replica.clone(),
        clock: clock.clone(),
        view: view.clone(),
        counters,
        vitals: vitals.clone(),
        compared: compared.subscribe(),
    };
    let digests = Digests::default();
    let (found, reach) = watch::channel(v1::Reach::default());
    let (isolated, isolation) = watch::channel(Isolation::default());
    let local = LocalStatus {
        replica: replica.clone(),
        clock,
        view: view.clone(),
        credentials: credentials.clone(),
        vitals,
        callers,
        reach,
        digests: digests.clone(),
        isolation: isolation.clone(),
    };
    let statuses = Statuses::new(config.node, local, clients.clone());
    let agreement =
        agreement::run(consensus.clone(), statuses.clone(), digests, compared, config.data_dir.clone());
    let scout = Scout {
        consensus: consensus.clone(),
        statuses: statuses.clone(),
        peers: clients.clone(),
        checker: checker.clone(),
        view: view.clone(),
        found,
    };
    let courier = Courier {
        consensus: consensus.clone(),
        credentials: credentials.clone(),
        view: view.clone(),
        isolation,
    };
    let mut alarms = JoinSet::new();
    alarms.spawn(Isolation::follow(consensus.clone(), isolated));
    alarms.spawn(courier.clone().run());
    let handles = Handles {
        consensus,
        statuses,
        peers: clients,
        view,
        credentials,
        metrics: metrics.clone(),
        traces,
        checker,
        courier,
        stopped: stopped.clone(),
    };
    let (admin, timer, recorder) = AdminService::new(config, handles);
    alarms.spawn(recorder.run());
    alarms.spawn(admin.raise_to_floor());
    // Only metrics and traces depend on it, so the controller continues after its panic.
    let measuring = tokio::spawn(timer.run(stopped.clone()));
    let measuring =
        async { measuring.await.inspect_err(|failed| error!(%failed, "changes are no longer measured")) };
    let scraping = listeners.metrics.map(|listener| metrics::serve(listener, metrics, stopped.clone()));
    let admin = v1::AdminServer::new(admin).max_decoding_message_size(request_bytes);
    let (health, health_service) = tonic_health::server::health_reporter();
    health.set_serving::<v1::AdminServer<AdminService>>().await;
    let reflection = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(v1::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        .build_v1()
        .context("setting up gRPC reflection")?;
    let router = Server::builder()
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .concurrency_limit_per_connection(requests)
        // Over the limit a request is refused, and not kept waiting.
        .load_shed(true)
        // Streams that stay open count here; a client waits with more on its own side.
        .max_concurrent_streams(u32::try_from(requests).unwrap_or(u32::MAX))
        .accept_http1(true)
        .layer(HttpApi::new(gate.clone(), request_bytes, stopped.clone()))
        .layer(gate)
        .add_service(replica.service())
        .add_service(admin)
        .add_service(health_service)
        .add_service(reflection);
    let incoming = listener::accept(listeners.replica, connections, admission);
    let mut stopped = stopped;
    let server = async move {
        let stop = async move {
            // A dropped sender stops too.
            let _ = stopped.wait_for(|stopped| *stopped).await;
        };
        let serving = async {
            if let Err(failed) = router.serve_with_incoming_shutdown(incoming, stop).await {
                error!(error = %failed, "the server stopped");
            }
        };
        let scraping = async {
            if let Some(scraping) = scraping {
                scraping.await;
            }
        };
        tokio::select! {
            _ = async { tokio::join!(serving, measuring, scraping) } => {}
            () = following => {}
            () = reporting => {}
            () = log_panics(&mut alarms) => {}
        }
        alarms.shutdown().await;
    };
    Ok(Serving { server, agreement, scout })
}

/// Never ends. No network depends on these tasks, so the controller continues without them.
async fn log_panics(alarms: &mut JoinSet<()>) {
    while let Some(Err(failed)) = alarms.join_next().await {
        error!(%failed, "a task for alarms or for the feature level has failed");
    }
    std::future::pending().await
}
