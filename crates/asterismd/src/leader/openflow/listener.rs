//! Takes the calls of bridges, finds out whose they are, and passes them to their sessions.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use asterism_deadline::timeout;
use asterism_model::{CertificateFingerprint, HostId, OvsdbEndpoint, chain, firewall_rows::datapath_owner};
use asterism_ovsdb::{Admission, Callback};
use asterism_pki::tls::fingerprint;
use openssl::{
    ssl::{Ssl, SslContext},
    x509::X509ExtendedKeyUsage,
};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Semaphore, watch},
    task::JoinSet,
    time::sleep,
};
use tokio_openssl::SslStream;
use tracing::{debug, info};

use super::{Bridges, Connection};

/// OpenFlow's registered port.
const DEFAULT_PORT: u16 = 6653;
/// Unauthenticated calls at one time: from the addresses of hosts, and as many from all others. A switch
/// whose call is closed calls again.
const MAX_GREETINGS: usize = 256;
const GREETING_DEADLINE: Duration = Duration::from_secs(5);
/// How long a call waits for the handshakes before it. Later, its switch may have hung up.
const LONGEST_WAIT: Duration = Duration::from_secs(2);
/// After a failed `accept`, for example without file descriptors.
const PAUSE: Duration = Duration::from_millis(100);
/// The first byte of TLS. That of OpenFlow is its version.
const TLS_HANDSHAKE: u8 = 22;

/// Who may call. Its watcher is not woken by `hosts` and `bridges`.
#[derive(Default)]
pub struct Callers {
    pub tls: Option<SslContext>,
    pub hosts: BTreeMap<HostId, (OvsdbEndpoint, Callback)>,
    pub bridges: Bridges,
    /// Why the last call that seemed to be a host's has failed.
    pub failures: BTreeMap<HostId, String>,
}

/// Dropping it closes the port.
pub struct Listener {
    pub port: u16,
    _task: JoinSet<()>,
}

impl Listener {
    /// Without a configured port, any other will do if the default is taken: bridges are told which.
    pub fn open(address: IpAddr, port: Option<u16>, callers: watch::Sender<Callers>) -> Result<Self, String> {
        let listen =
            |port| crate::controller::ports::listen_at("openflow.port", SocketAddr::new(address, port));
        let socket = port
            .map_or_else(|| listen(DEFAULT_PORT).or_else(|_| listen(0)), listen)
            .map_err(|error| format!("the leader can't listen: {}", chain(&error)))?;
        let (address, mut task) = (socket.local_addr().map_err(|error| error.to_string())?, JoinSet::new());
        info!(%address, "listening for bridges");
        task.spawn(accept(socket, callers));
        Ok(Self { port: address.port(), _task: task })
    }
}

impl Callers {
    pub fn is_client_only(&self) -> bool {
        let uses = self.tls.as_ref().and_then(|tls| tls.certificate()?.extended_key_usage());
        uses.is_some_and(|uses| !uses.contains(X509ExtendedKeyUsage::SSL_SERVER))
    }

    fn host_at(&self, source: IpAddr) -> Option<HostId> {
        self.hosts.iter().find(|(_, (endpoint, _))| is_at(endpoint, source)).map(|(host, _)| *host)
    }
}

fn is_at(endpoint: &OvsdbEndpoint, source: IpAddr) -> bool {
    match endpoint {
        OvsdbEndpoint::Unix(_) => source.is_loopback(),
        OvsdbEndpoint::Tcp(address) | OvsdbEndpoint::Ssl(address) => {
            let own = address.ip().to_canonical();
            own == source || own.is_loopback() && source.is_loopback()
        }
    }
}

async fn accept(socket: TcpListener, callers: watch::Sender<Callers>) {
    let [for_hosts, for_others] = [(); 2].map(|()| Arc::new(Semaphore::new(MAX_GREETINGS)));
    let (mut calls, admission) = (JoinSet::new(), Admission::for_threads(1));
    loop {
        while calls.try_join_next().is_some() {}
        let Ok((stream, source)) = socket.accept().await else {
            sleep(PAUSE).await;
            continue;
        };
        let (source, callers, admission) = (source.ip().to_canonical(), callers.clone(), admission.clone());
        let mut host = callers.borrow().host_at(source);
        let places = Arc::clone(if host.is_some() { &for_hosts } else { &for_others });
        let Ok(place) = places.try_acquire_owned() else { continue };
        calls.spawn(async move {
            let admitted =
                timeout(GREETING_DEADLINE, admit(stream, source, &callers, &admission, &mut host)).await;
            drop(place);
            let failure = admitted.ok().context("the greeting took too long").and_then(|it| it).err();
            let failure = failure.map(|error| format!("a call from {source} failed: {error}"));
            debug!(%source, ?host, failure, "call of a bridge");
            let Some(host) = host else { return };
            callers.send_if_modified(|callers| match failure {
                Some(why) => callers.failures.insert(host, why.clone()) != Some(why),
                None => callers.failures.remove(&host).is_some(),
            });
        });
    }
}

/// A caller must prove what the host's OVSDB has proven: its certificate, or without TLS its address.
async fn admit(
    stream: TcpStream,
    source: IpAddr,
    callers: &watch::Sender<Callers>,
    admission: &Admission,
    suspect: &mut Option<HostId>,
) -> Result<()> {
    let tls = callers.borrow().tls.clone();
    let ((connection, datapath_id), certificate) = greet(stream, tls, admission).await?;
    let (host, network) = datapath_owner(datapath_id);
    let bridge = callers.borrow().bridges.get(&(network, host)).cloned();
    let known = callers.borrow().hosts.get(&host).cloned();
    let (bridge, (endpoint, callback)) = bridge.zip(known).context("its bridge has no firewall")?;
    let is_from_a_host = suspect.replace(host).is_some();
    match (&endpoint, certificate) {
        (OvsdbEndpoint::Ssl(_), None) => bail!("it did not use TLS"),
        (OvsdbEndpoint::Ssl(_), Some(certificate)) => {
            // Hosts may share a certificate.
            ensure!(is_at(&endpoint, source) || !is_from_a_host, "that is the address of another host");
            ensure!(
                callback.has_certificate(certificate).await,
                "its certificate is not that of the host's OVSDB"
            );
        }
        (OvsdbEndpoint::Tcp(_) | OvsdbEndpoint::Unix(_), _) => {
            ensure!(is_at(&endpoint, source), "without TLS, it must come from the address of {endpoint}");
        }
    }
    bridge.try_send(connection).ok().context("the bridge has called twice")
}

async fn greet(
    stream: TcpStream,
    tls: Option<SslContext>,
    admission: &Admission,
) -> Result<((Connection, u64), Option<CertificateFingerprint>)> {
    stream.set_nodelay(true)?;
    // Otherwise the kernel might deliver the commit of an abandoned connection much later.
    stream.set_zero_linger()?;
    let mut first = [0];
    stream.peek(&mut first).await?;
    if first != [TLS_HANDSHAKE] {
        return Ok((Connection::greet(Box::pin(stream)).await?, None));
    }
    let tls = tls.context("this controller has no usable certificate in `[ovsdb.tls]`")?;
    // Signatures take turns, so that those who have theirs can finish in time.
    ensure!(tokio::time::timeout(LONGEST_WAIT, admission.turn()).await.is_ok(), "the leader is busy");
    let mut stream = SslStream::new(Ssl::new(&tls)?, stream)?;
    if let Err(error) = Pin::new(&mut stream).accept().await {
        let reason = error.ssl_error().and_then(|stack| stack.errors().first()?.reason());
        bail!("TLS: {}", reason.unwrap_or("the connection ended"));
    }
    let certificate = fingerprint(&*stream.ssl().peer_certificate().context("it has no certificate")?)?;
    Ok((Connection::greet(Box::pin(stream)).await?, Some(certificate)))
}
