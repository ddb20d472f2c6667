//! Takes the calls of bridges: those with a firewall or a subnet (ADR 56), and those for test packets (ADR
//! 59).

mod connection;
mod listener;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use asterism_model::{HostId, NetworkId, OvsdbEndpoint, chain};
use asterism_ovsdb::Callback;
use asterism_pki::tls::server_context;
use tokio::{
    runtime::Handle,
    sync::{mpsc, watch},
    time::{Instant, sleep_until},
};
use tracing::warn;

pub use self::connection::{Connection, is_about_meter};
use self::listener::{Callers, Listener};
use crate::{config::FirewallConfig, keys::credentials::Credentials};

/// The longest pause between two attempts to open a port.
const RETRY: Duration = Duration::from_secs(1);

/// The bridges that may call, and who gets their connections.
pub type Bridges = BTreeMap<(NetworkId, HostId), mpsc::Sender<Connection>>;

/// Dropping this closes all ports.
pub struct Switchboard {
    config: FirewallConfig,
    thread: Handle,
    callers: watch::Sender<Callers>,
    failed_calls: watch::Receiver<Callers>,
    /// Those of the TLS context in `callers`.
    credentials: Option<Arc<Credentials>>,
    /// One for each local address from which a calling host is managed.
    listeners: BTreeMap<IpAddr, Result<Listener, String>>,
    deaf: BTreeMap<HostId, String>,
    updated: Instant,
}

impl Switchboard {
    pub fn new(config: FirewallConfig, thread: Handle) -> Self {
        let (callers, failed_calls) = watch::channel(Callers::default());
        let (credentials, listeners, deaf) = Default::default();
        Self { config, thread, callers, failed_calls, credentials, listeners, deaf, updated: Instant::now() }
    }

    /// Waits until an update would show something new. Cancel safe.
    pub async fn news(&mut self) {
        tokio::select! {
            _ = self.failed_calls.changed() => {}
            () = sleep_until(self.updated + RETRY), if self.listeners.values().any(Result::is_err) => {}
        }
    }

    /// `session` gives the endpoint and the handle of a host's OVSDB.
    pub fn update(
        &mut self,
        bridges: Bridges,
        credentials: &Arc<Credentials>,
        session: impl Fn(HostId) -> Option<(OvsdbEndpoint, Callback)>,
    ) {
        let thread = self.thread.clone();
        let _for_tasks_and_sockets = thread.enter();
        if self.credentials.replace(Arc::clone(credentials)).is_none_or(|old| !Arc::ptr_eq(&old, credentials))
        {
            let tls = credentials.for_bridges().map(|identity| server_context(&identity)).transpose();
            let tls = tls.inspect_err(|it| warn!(error = chain(it), "no TLS for bridges")).ok().flatten();
            self.callers.send_modify(|callers| callers.tls = tls);
        }
        let hosts = BTreeSet::from_iter(bridges.keys().map(|(_, host)| *host));
        let hosts = hosts.into_iter().filter_map(|host| Some((host, session(host)?))).collect();
        self.deaf = self.listen(bridges, hosts);
        self.updated = Instant::now();
    }

    /// Whether switches refuse our certificate as that of a server.
    pub fn is_client_only(&self) -> bool {
        self.callers.borrow().is_client_only()
    }

    /// Why there is no port that a host could call.
    pub fn why_deaf(&self, host: HostId) -> Option<&String> {
        self.deaf.get(&host)
    }

    /// Why the host's last call has failed.
    pub fn failure(&self, host: HostId) -> Option<String> {
        self.callers.borrow().failures.get(&host).cloned()
    }

    /// Opens and closes ports, and gives each host its target. Returns why hosts have none.
    fn listen(
        &mut self,
        bridges: Bridges,
        hosts: BTreeMap<HostId, (OvsdbEndpoint, Callback)>,
    ) -> BTreeMap<HostId, String> {
        self.callers.send_if_modified(|callers| {
            let gone = callers.hosts.iter().filter(|(host, _)| !hosts.contains_key(host));
            gone.for_each(|(_, (_, callback))| callback.set_target(None));
            callers.failures.retain(|host, _| hosts.contains_key(host));
            callers.bridges = bridges;
            callers.hosts = hosts;
            false
        });
        let (mut listeners, mut deaf) = (take(&mut self.listeners), BTreeMap::new());
        for (host, (endpoint, callback)) in &self.callers.borrow().hosts {
            let Some(ends) = callback.ends() else { continue };
            let local = ends.local.unwrap_or(Ipv4Addr::LOCALHOST.into());
            let listener = self.listeners.entry(local).or_insert_with(|| {
                let open = || Listener::open(local, self.config.port, self.callers.clone());
                listeners.remove(&local).filter(Result::is_ok).unwrap_or_else(open)
            });
            let scheme = if matches!(endpoint, OvsdbEndpoint::Ssl(_)) { "ssl" } else { "tcp" };
            let address = self.config.advertise.filter(|_| !local.is_loopback()).unwrap_or(local);
            callback.set_target(
                listener.as_ref().ok().map(|it| format!("{scheme}:{}", SocketAddr::new(address, it.port))),
            );
            deaf.extend(listener.as_ref().err().map(|why| (*host, why.clone())));
        }
        deaf
    }
}
