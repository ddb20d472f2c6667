//! Stands in for the ovs-vswitchd of all hosts, on one thread. A switch runs while its database does.

mod openflow;
mod reports;
mod underlay;

use std::{net::Ipv4Addr, path::Path, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use asterism_ovsdb::{
    Limits, Liveness,
    connection::Dialer,
    monitor::Monitor,
    rpc::RpcSession,
    schema::{DATABASE, Schema},
};
use asterism_testkit::ovsdb_server::{Server, schema};
use openssl::ssl::{SslContext, SslFiletype, SslMethod};
use serde_json::{Value, json};
use tokio::{
    runtime::{Builder, Runtime},
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};

use self::{openflow::TestBridge, reports::Reporter, underlay::Underlay};

/// All hosts use a spare certificate of the rig. Its elliptic curve costs them little of the shared CPU time.
pub const CERTIFICATE: &str = "node4.pem";
pub const KEY: &str = "node4.key";
/// A switch does not give up on its own database.
const NEVER: Duration = Duration::from_secs(86_400);
/// The default of `stats-update-interval`.
const COUNTED_EACH: Duration = Duration::from_secs(5);
const RECONNECT: Duration = Duration::from_millis(100);

/// The switches stop when this is dropped.
pub struct Switches(Option<Runtime>);

impl Switches {
    pub fn start<'a>(
        certificates: &Path,
        hosts: impl Iterator<Item = (Ipv4Addr, &'a Server)>,
    ) -> Result<Self> {
        let mut tls = SslContext::builder(SslMethod::tls_client())?;
        tls.set_certificate_chain_file(certificates.join(CERTIFICATE))?;
        tls.set_private_key_file(certificates.join(KEY), SslFiletype::PEM)?;
        let schema = Schema::from_json(&serde_json::from_str(&schema())?)?;
        let shared = Arc::new(Shared { schema, tls: tls.build(), underlay: Underlay::default() });
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        for (address, server) in hosts {
            let (shared, database) = (Arc::clone(&shared), Dialer::new(server.unix_endpoint(), None, NEVER)?);
            runtime.spawn(async move {
                while run(&shared, address, &database).await.is_err() {
                    shared.underlay.publish(address, Default::default());
                    sleep(RECONNECT).await;
                }
            });
        }
        Ok(Self(Some(runtime)))
    }
}

impl Drop for Switches {
    fn drop(&mut self) {
        self.0.take().unwrap().shutdown_background();
    }
}

struct Shared {
    schema: Schema,
    tls: SslContext,
    underlay: Underlay,
}

async fn run(shared: &Arc<Shared>, address: Ipv4Addr, database: &Dialer) -> Result<()> {
    let liveness = Liveness { probe_interval: NEVER, probe_deadline: NEVER, follows_distance: false };
    let stream = database.dial().await?;
    let (session, mut updates) =
        RpcSession::start(stream, "OVSDB", liveness, Limits::default(), watch::Sender::new(None));
    let mut monitor = Monitor::start(&session, shared.schema.clone(), NEVER).await?;
    let (peers, mut bridge, mut calls) = (shared.underlay.news(address), None, JoinSet::new());
    let (mut next_count, mut packets) = (Instant::now(), 0);
    loop {
        let rows = monitor.replica();
        let wanted = TestBridge::of(rows);
        if std::mem::replace(&mut bridge, wanted) != wanted {
            calls.shutdown().await;
            calls.extend(wanted.map(|bridge| bridge.keep_calling(Arc::clone(shared))));
        }
        let mut operations = Reporter::operations(rows, address, &shared.underlay);
        if next_count <= Instant::now() {
            (next_count, packets) = (Instant::now() + COUNTED_EACH, packets + 1);
            operations.extend(Reporter::counters(rows, address, packets));
        }
        if operations.is_empty() {
            tokio::select! {
                update = updates.recv() => {
                    monitor.apply(&update.context("the database has ended")?)?;
                }
                () = peers.notified() => {}
                () = sleep_until(next_count) => {}
            }
        } else {
            let params = Value::from_iter([json!(DATABASE)].into_iter().chain(operations));
            let results = session.call("transact", params, NEVER).await?;
            ensure!(results.as_array().into_iter().flatten().all(|it| it.get("error").is_none()));
        }
        // The updates of a transaction come before its answer.
        while let Ok(update) = updates.try_recv() {
            monitor.apply(&update)?;
        }
    }
}
