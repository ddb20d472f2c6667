//! A controller: connects consensus, the planner and the hosts' OVSDBs, and serves operators.
//!
//! [`run`] connects the parts. Each part is a folder, and imports only from the parts above it in this table.
//! `tests/layers.rs` checks that.
//!
//! | module | job |
//! |---|---|
//! | `base` | clocks, tasks, logs; handles for the log and for the other controllers |
//! | `keys` | certificates, cluster keys and secrets |
//! | `pools` | logs in to XCP-ng pools, and examines them |
//! | `config` | the configuration file |
//! | `controller` | what each controller keeps up: ports, membership, time, backups, traces |
//! | `access` | who may connect, and who may call what |
//! | `leader` | the loop that elects centers, and changes hosts, pools and firewalls |
//! | `monitoring` | status, metrics, alarms, webhooks; checks of the controllers' states and of their reach |
//! | `admin` | answers operators |
//! | `server` | the one port with all services |
//! | `commands` | `init`, `join`, `dev`, `recover`, and the checks before a start |

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod access;
pub mod admin;
pub mod base;
pub mod commands;
pub mod config;
pub mod controller;
pub mod keys;
pub mod leader;
pub mod monitoring;
pub mod pools;
mod server;

use std::{sync::Arc, time::Duration};

use anyhow::Context as _;
use asterism_raft::Replica;
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::watch,
    task::JoinError,
};
use tracing::{error, info, warn};

pub use config::Config;

use crate::{
    base::{clock::Clock, counters::Counters, ending::Exit, notify, peers::PeerClients, tasks::Tasks},
    commands::startup::Startup,
    controller::{
        addresses,
        backups::{self, BackupState},
        members, timekeeping,
        traces::Traces,
        vitals::Vitals,
    },
    keys::credentials::{CredentialState, Reloader},
    leader::{LeaderThreads, LeaderView},
    monitoring::{agreement::Compared, reach},
    server::Serving,
};

/// How long a stopping leader tries to transfer leadership. An election would take as long.
const HAND_OVER: Duration = Duration::from_secs(2);

/// How long its parts may take to stop, all at the same time.
const STOP: Duration = Duration::from_secs(3);

/// The same after a failure. Requests that wait for a failed controller would delay the end, and with it the
/// restart.
const STOP_FAILED: Duration = Duration::from_millis(500);

/// Runs a controller until it is told to stop, or fails. The process then has a deadline ([`base::ending`]).
///
/// # Errors
/// It could not start.
pub async fn run(config: Config) -> anyhow::Result<Exit> {
    loop {
        if let End::Exit(exit) = run_once(config.clone()).await? {
            return Ok(exit);
        }
        asterism_raft::set_aside(&config.data_dir).context("data_dir: setting the old data aside")?;
        info!(dir = %config.data_dir.display(), "the old data was set aside: this controller starts with an empty \
            directory");
    }
}

/// How a controller ended.
enum End {
    Exit(Exit),
    /// It restarts with an empty data directory.
    Renew,
}

impl End {
    fn after_panic(what: &str, failed: &JoinError) -> Self {
        error!(what, %failed, "a task has failed; stopping");
        Self::Exit(Exit::Restart)
    }
}

async fn run_once(config: Config) -> anyhow::Result<End> {
    let mut terminate = signal(SignalKind::terminate()).context("listening for SIGTERM")?;
    let mut interrupt = signal(SignalKind::interrupt()).context("listening for SIGINT")?;

    let Startup { credentials, ports } = Startup::prepare(&config)?;
    let peers = Arc::new(credentials.peers().context("tls: setting up the connections between controllers")?);
    let replica = Replica::start(config.replica(), peers.clone()).await?;
    let clock = Clock::start();
    let now = clock.seconds();
    // Certificates that expire soon are reported by the task that watches the files.
    let refused = credentials.require_accepted(now).err();
    for problem in refused.iter().chain(credentials.exposed()) {
        warn!(problem, "problem with certificates or keys");
    }
    let clients = PeerClients::new(credentials.security());
    let (loaded, watch_credentials) = watch::channel(CredentialState { credentials, problem: None });
    info!(node = %config.node, cluster = %config.cluster, version = asterism_client::version::long(), listen = %config.listen,
        "controller started");

    let (view, watch_view) = watch::channel(Arc::new(LeaderView::none()));
    let (stop, stopped) = watch::channel(false);
    let counters = Counters::default();
    let traces = Traces::start(config.traces.as_ref(), config.node, &config.cluster)?;
    let flows = LeaderThreads::single("firewall").context("starting the thread for firewalls")?;
    let sessions = LeaderThreads::for_sessions().context("starting the threads for sessions")?;
    let reports = LeaderThreads::single("reports").context("starting the thread for reports")?;
    let thread = LeaderThreads::single("leader").context("starting the leader's thread")?;
    let leading = thread.spawn(leader::run(leader::Context {
        node: config.node,
        replica: replica.clone(),
        sessions: config.sessions.clone(),
        pools: config.pools.clone(),
        settings: config.settings.clone(),
        clock: clock.clone(),
        counters: counters.clone(),
        traces: traces.clone(),
        view,
        stopped: stopped.clone(),
        credentials: watch_credentials.clone(),
        firewall: config.firewall,
        session_threads: sessions.handle(),
        report_thread: reports.handle(),
        openflow_thread: flows.handle(),
        record_dir: config.record_dir.clone(),
    }));
    let mut tasks = Tasks::default();
    tasks.add("leader", leading);
    tasks.spawn("members", members::run(replica.clone(), clock.clone(), stopped.clone()));
    let (kept, watch_kept) = watch::channel(BackupState::found(&config.backups));
    tasks.spawn("addresses", addresses::run(replica.clone(), config.advertise.clone(), stopped.clone()));
    tasks.spawn("time", timekeeping::run(replica.clone(), clock.clone(), stopped.clone()));
    let source = backups::Source { node: config.node, replica: replica.clone(), clock: clock.clone() };
    tasks.spawn("backups", backups::run(config.backups.clone(), source, kept, stopped.clone()));
    let reloader = Reloader {
        node: config.node,
        files: config.files.clone(),
        replica: replica.clone(),
        every: config.reload_every,
        peers,
        clients: clients.clone(),
        clock: clock.clone(),
        state: loaded,
    };
    tasks.spawn("certificates", reloader.run(stopped.clone()));
    let (compared, _) = watch::channel(Compared::default());
    let vitals = Vitals::new(&config, watch_credentials.clone(), watch_kept)
        .context("starting the thread for the disk space")?;
    let checks = LeaderThreads::single("reach").context("starting the thread for checks of hosts")?;
    let checker = reach::Checker {
        node: config.node,
        replica: replica.clone(),
        clock: clock.clone(),
        sessions: config.sessions.clone(),
        credentials: watch_credentials.clone(),
        thread: checks.handle(),
    };
    let parts = server::Parts {
        replica: replica.clone(),
        clock,
        view: watch_view,
        clients,
        credentials: watch_credentials,
        counters,
        traces: traces.clone(),
        vitals,
        checker,
        compared,
    };
    let Serving { server, agreement, scout } =
        server::serve(&config, ports.listen().context("listening")?, parts, stopped.clone()).await?;
    tasks.spawn("server", server);
    tasks.add("reach", checks.spawn(scout.run(stopped)));
    let mut agreement = tokio::spawn(agreement);
    notify::ready(&format!("controller {} of {} serves {}", config.node.0, config.cluster, config.listen));
    let feeding = tokio::spawn(notify::feed_watchdog(replica.clone()));

    let end = tokio::select! {
        _ = terminate.recv() => End::Exit(Exit::Stopped),
        _ = interrupt.recv() => End::Exit(Exit::Stopped),
        () = replica.renewal() => End::Renew,
        failure = replica.failed() => {
            error!(error = %failure, "this controller has failed and stops");
            End::Exit(failure.remedy.into())
        }
        (what, failed) = tasks.failed() => End::after_panic(what, &failed),
        diverged = &mut agreement => match diverged {
            Ok(error) => {
                error!(error, "this controller's state is invalid; stopping");
                End::Exit(Exit::Failed)
            }
            Err(failed) => End::after_panic("agreement", &failed),
        },
    };
    if let End::Exit(exit) = &end {
        exit.leave_in_time();
        if *exit == Exit::Stopped {
            hand_over(&replica).await;
        }
        notify::stopping();
    }
    agreement.abort();
    feeding.abort();
    // The receivers may have ended already.
    let _ = stop.send(true);
    let stop_timeout = match end {
        End::Exit(Exit::Stopped) | End::Renew => STOP,
        End::Exit(Exit::Failed | Exit::Restart) => STOP_FAILED,
    };
    tasks.join(stop_timeout).await;
    let traces = tokio::task::spawn_blocking(move || traces.stop());
    if let ((), Err(failed)) = tokio::join!(replica.shutdown(), traces) {
        error!(%failed, "sending the last traces failed");
    }
    info!("controller stopped");
    Ok(end)
}

async fn hand_over(replica: &Replica) {
    let has_other_voters = replica.status().members.iter().filter(|member| member.voter).count() > 1;
    if has_other_voters && replica.watch_leadership().borrow().is_leader {
        match replica.transfer_leadership(None, HAND_OVER).await {
            Ok(peer) => info!(to = %peer, "leadership transferred"),
            Err(error) => warn!(%error, "leadership not transferred: the other controllers elect a leader"),
        }
    }
}
