//! The admin service: creates its parts, and gives each part only the handles that it needs.
//!
//! Any controller accepts requests. The gate ([`crate::access`]) checks the permission, `router` forwards the
//! request if another controller answers it, and `service` calls the responsible part. Changes and
//! linearizable reads go to the leader, since it also knows what is on the hosts.

mod alarms;
mod backup;
mod bootstrap;
mod certificates;
mod configure;
mod diagnosis;
mod events;
mod health;
mod losses;
mod members;
mod pool_status;
mod pool_vms;
mod pools;
mod preview;
mod progress;
mod propose;
mod read;
mod read_queue;
mod receipts;
mod rotation;
mod router;
mod service;
mod silences;
mod stream;
mod upgrade;
mod webhooks;
mod whatif;
mod write;

use std::pin::Pin;

use asterism_planner::whatif::Delays;
use tokio::sync::watch;
use tokio_stream::Stream;
use tonic::{Response, Status};

use self::{
    backup::Backups, bootstrap::Bootstrap, certificates::Certificates, configure::Configurator,
    events::Events, health::Health, losses::Losses, members::Members, pools::XapiPools,
    progress::ProgressTracker, propose::Proposer, read::Reader, receipts::receipts, rotation::KeyRotation,
    router::Router, silences::Silences, upgrade::Upgrades, webhooks::Webhooks, whatif::Forecaster,
    write::Writer,
};
use crate::{
    base::{consensus::Consensus, peers::PeerClients},
    config::Config,
    controller::traces::Traces,
    keys::credentials::CredentialState,
    leader::LeaderWatch,
    monitoring::{metrics::Metrics, reach::Checker, status::Statuses, webhooks::Courier},
};

pub use alarms::AlarmRecorder;
pub use receipts::ReceiptTimer;

type Answer<T> = Result<Response<T>, Status>;
type Streamed<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// What the service uses of the rest of the controller.
pub struct Handles {
    pub consensus: Consensus,
    pub statuses: Statuses,
    pub peers: PeerClients,
    pub view: LeaderWatch,
    pub credentials: watch::Receiver<CredentialState>,
    pub metrics: Metrics,
    pub traces: Traces,
    pub checker: Checker,
    pub courier: Courier,
    pub stopped: watch::Receiver<bool>,
}

/// Implements the gRPC service by delegating to its parts.
pub struct AdminService {
    router: Router,
    consensus: Consensus,
    metrics: Metrics,
    reader: Reader,
    forecaster: Forecaster,
    events: Events,
    progress: ProgressTracker,
    read_queues: read_queue::ReadQueues,
    writer: Writer,
    pools: XapiPools,
    configurator: Configurator,
    bootstrap: Bootstrap,
    certificates: Certificates,
    health: Health,
    checker: Checker,
    members: Members,
    upgrades: Upgrades,
    key_rotation: KeyRotation,
    backups: Backups,
    silences: Silences,
    webhooks: Webhooks,
    losses: Losses,
}

impl AdminService {
    /// Creates the service, and the tasks that measure how long its changes take and that record alarms.
    pub fn new(config: &Config, handles: Handles) -> (Self, ReceiptTimer, AlarmRecorder) {
        let Handles {
            consensus,
            statuses,
            peers,
            view,
            credentials,
            metrics,
            traces,
            checker,
            courier,
            stopped,
        } = handles;
        let Consensus { node, replica, clock, .. } = consensus.clone();
        let Config { cluster, pools, .. } = config;
        let timeouts = config.settings.timeouts;
        let delays = Delays { timeouts, session: config.sessions.liveness.until_given_up() };

        let reader = Reader::new(node, clock.clone(), timeouts, view.clone());
        let progress = ProgressTracker::new(
            replica.clone(),
            reader.clone(),
            clock,
            timeouts,
            view.clone(),
            stopped.clone(),
        );
        let (receipts, timer) =
            receipts(metrics.counters.clone(), progress.clone(), replica.clone(), view.clone());
        let proposer = Proposer::new(consensus.clone(), statuses.clone());
        let writer = Writer {
            consensus: consensus.clone(),
            proposer: proposer.clone(),
            reader: reader.clone(),
            view: view.clone(),
            credentials: credentials.clone(),
            pools: pools.clone(),
            receipts,
            traces,
            gateway_lock: Default::default(),
        };
        let upgrades = Upgrades::new(consensus.clone(), proposer.clone(), statuses.clone());
        let health = Health::new(consensus.clone(), statuses.clone());
        let alarms = AlarmRecorder {
            consensus: consensus.clone(),
            health: health.clone(),
            reader: reader.clone(),
            view: view.clone(),
        };
        let service = Self {
            router: Router::new(node, replica.clone(), peers.clone()),
            forecaster: Forecaster::new(consensus.clone(), reader.clone(), view.clone(), delays),
            events: Events::new(replica.clone(), stopped),
            pools: XapiPools {
                consensus: consensus.clone(),
                writer: writer.clone(),
                view: view.clone(),
                pools: pools.clone(),
                credentials: credentials.clone(),
            },
            configurator: Configurator {
                consensus: consensus.clone(),
                reader: reader.clone(),
                writer: writer.clone(),
                pools: pools.clone(),
                credentials: credentials.clone(),
            },
            bootstrap: Bootstrap::new(cluster.clone(), replica, peers, proposer.clone(), upgrades.clone()),
            certificates: Certificates {
                consensus: consensus.clone(),
                proposer: proposer.clone(),
                statuses: statuses.clone(),
                files: config.files.clone(),
                credentials: credentials.clone(),
            },
            health,
            silences: Silences { consensus: consensus.clone(), proposer: proposer.clone() },
            webhooks: Webhooks { proposer: proposer.clone(), courier },
            members: Members::new(cluster.clone(), consensus.clone(), proposer.clone(), statuses.clone()),
            key_rotation: KeyRotation::new(consensus.clone(), proposer.clone(), statuses, credentials),
            backups: Backups::new(consensus.clone(), proposer.clone()),
            read_queues: read_queue::ReadQueues::new(view.clone()),
            losses: Losses::new(consensus.clone(), proposer, view),
            consensus,
            metrics,
            reader,
            progress,
            writer,
            upgrades,
            checker,
        };
        (service, timer, alarms)
    }

    /// The task that raises an old cluster to the lowest feature level at which this version works.
    pub fn raise_to_floor(&self) -> impl Future<Output = ()> + use<> {
        self.upgrades.clone().run()
    }
}
