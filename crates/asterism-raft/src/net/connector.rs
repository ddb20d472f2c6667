//! How a connection to a peer is made, and how a peer proves who it is.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError, RwLock, RwLockReadGuard},
    time::Duration,
};

use asterism_model::NodeId;
use openssl::x509::X509;
use tonic::transport::{Certificate, CertificateDer, Channel, ClientTlsConfig, Endpoint, Identity};

use crate::ConnectError;

/// For TCP and for the TLS handshake, each. Short enough that a peer that returns is reached within seconds,
/// since each attempt resends its first packet. The handshake needs a deadline of its own: a machine that was
/// reset after its kernel had accepted the connection never reports that it is gone, and the channel would
/// wait for it for ever.
const CONNECT: Duration = Duration::from_secs(2);

/// An idle connection is probed, and closed if there is no answer: by HTTP/2, or by TCP before HTTP/2 has
/// started. The timeout covers two retransmissions around the earth.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_millis(2500);
const TCP_PROBES: u32 = 3;

/// How replicas reach one another, and how a peer proves who it is.
pub trait PeerConnector: Send + Sync + 'static {
    /// A channel that connects when it is used first, and again whenever it was lost.
    ///
    /// # Errors
    /// The address can't be used; what happens on the network shows in the calls.
    fn channel(&self, to: NodeId, address: &str) -> Result<Channel, ConnectError>;

    /// Increases when certificates were replaced, so that existing channels must be re-created.
    fn generation(&self) -> u64 {
        0
    }

    /// Checks that the peer that presented `certificates` is node `from`.
    ///
    /// # Errors
    /// A sentence for both sides' logs.
    fn verify(&self, from: NodeId, certificates: Option<&[CertificateDer<'static>]>) -> Result<(), String>;

    /// Checks, at the start, that this node can prove that it is `node`.
    ///
    /// # Errors
    /// A sentence that says what is presented instead.
    fn verify_own(&self, node: NodeId) -> Result<(), String>;
}

/// TLS between replicas: each presents its node certificate and verifies the other's against the cluster's
/// CA. A node's certificate carries the DNS name `node-<id>.asterism`, on both sides of a connection.
pub struct TlsPeers {
    shown: RwLock<Shown>,
    /// Caches each node's last verified certificate. It comes with every message, and parsing it takes longer
    /// than the rest of a heartbeat.
    proved: Mutex<BTreeMap<NodeId, CertificateDer<'static>>>,
}

/// What this node shows and trusts.
struct Shown {
    config: ClientTlsConfig,
    own: Vec<String>,
    generation: u64,
}

impl TlsPeers {
    /// From PEM texts: the CA's certificates, this node's certificate chain, and its key.
    ///
    /// # Errors
    /// A text lacks the expected certificate or key.
    pub fn new(ca: &[u8], certificate: &[u8], key: &[u8]) -> Result<Self, ConnectError> {
        Ok(Self { shown: RwLock::new(Shown::new(ca, certificate, key)?), proved: Mutex::default() })
    }

    /// Uses new credentials for new connections. Running calls finish on their old connections.
    ///
    /// # Errors
    /// As [`Self::new`]; what was there before stays.
    pub fn update_credentials(&self, ca: &[u8], certificate: &[u8], key: &[u8]) -> Result<(), ConnectError> {
        let shown = Shown::new(ca, certificate, key)?;
        let mut current = self.shown.write().unwrap_or_else(PoisonError::into_inner);
        let generation = current.generation + 1;
        *current = Shown { generation, ..shown };
        Ok(())
    }

    fn shown(&self) -> RwLockReadGuard<'_, Shown> {
        self.shown.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Shown {
    fn new(ca: &[u8], certificate: &[u8], key: &[u8]) -> Result<Self, ConnectError> {
        certificates("tls.ca", ca)?;
        let chain = certificates("tls.cert", certificate)?;
        let leaf = chain.first().ok_or_else(|| unusable("tls.cert", "it contains no certificate"))?;
        let key_pair =
            openssl::pkey::PKey::private_key_from_pem(key).map_err(|error| unusable("tls.key", error))?;
        if !leaf.public_key().is_ok_and(|public| public.public_eq(&key_pair)) {
            return Err(unusable("tls.key", "it is not the key of the certificate in tls.cert"));
        }
        let config = ClientTlsConfig::new()
            .ca_certificate(Certificate::from_pem(ca))
            .identity(Identity::from_pem(certificate, key))
            .timeout(CONNECT);
        Ok(Self { config, own: dns_names(leaf), generation: 0 })
    }
}

impl PeerConnector for TlsPeers {
    fn channel(&self, to: NodeId, address: &str) -> Result<Channel, ConnectError> {
        let tls = self.shown().config.clone().domain_name(node_name(to));
        let endpoint = endpoint("https", to, address)?;
        let endpoint = endpoint.tls_config(tls).map_err(|error| unusable("the TLS configuration", error))?;
        Ok(endpoint.connect_lazy())
    }

    fn generation(&self) -> u64 {
        self.shown().generation
    }

    fn verify(&self, from: NodeId, certificates: Option<&[CertificateDer<'static>]>) -> Result<(), String> {
        let leaf = certificates.and_then(<[_]>::first).ok_or("no certificate was sent")?;
        let mut proved = self.proved.lock().unwrap_or_else(PoisonError::into_inner);
        if proved.get(&from) == Some(leaf) {
            return Ok(());
        }
        let read = X509::from_der(leaf).map_err(|error| format!("the certificate can't be read: {error}"))?;
        require_name(&dns_names(&read), from)?;
        proved.insert(from, leaf.clone());
        Ok(())
    }

    fn verify_own(&self, node: NodeId) -> Result<(), String> {
        require_name(&self.shown().own, node)
    }
}

/// No encryption and no authentication: for local tests only.
pub struct PlainPeers;

impl PeerConnector for PlainPeers {
    fn channel(&self, to: NodeId, address: &str) -> Result<Channel, ConnectError> {
        Ok(endpoint("http", to, address)?.connect_lazy())
    }

    fn verify(&self, _: NodeId, _: Option<&[CertificateDer<'static>]>) -> Result<(), String> {
        Ok(())
    }

    fn verify_own(&self, _: NodeId) -> Result<(), String> {
        Ok(())
    }
}

fn endpoint(scheme: &str, node: NodeId, address: &str) -> Result<Endpoint, ConnectError> {
    let endpoint = Endpoint::from_shared(format!("{scheme}://{address}"))
        .map_err(|error| ConnectError::Address { node, address: address.to_owned(), source: error.into() })?;
    Ok(endpoint
        .connect_timeout(CONNECT)
        .tcp_nodelay(true)
        .tcp_keepalive(Some(KEEPALIVE_INTERVAL))
        .tcp_keepalive_interval(Some(KEEPALIVE_INTERVAL))
        .tcp_keepalive_retries(Some(TCP_PROBES))
        .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .keep_alive_while_idle(true))
}

/// The name by which a replica's certificate is known.
fn node_name(node: NodeId) -> String {
    format!("node-{}.asterism", node.0)
}

fn require_name(names: &[String], node: NodeId) -> Result<(), String> {
    let wanted = node_name(node);
    if names.contains(&wanted) {
        return Ok(());
    }
    Err(format!("the certificate is for {}; expected `{wanted}` among its DNS names", quoted(names)))
}

fn quoted(names: &[String]) -> String {
    match names {
        [] => "no DNS name".to_owned(),
        names => names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", "),
    }
}

fn dns_names(certificate: &X509) -> Vec<String> {
    let names = certificate.subject_alt_names();
    names.iter().flatten().filter_map(|name| name.dnsname().map(str::to_owned)).collect()
}

fn certificates(what: &'static str, pem: &[u8]) -> Result<Vec<X509>, ConnectError> {
    let certificates = X509::stack_from_pem(pem).map_err(|error| unusable(what, error))?;
    if certificates.is_empty() {
        return Err(unusable(what, "it contains no certificate"));
    }
    Ok(certificates)
}

fn unusable(what: &'static str, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> ConnectError {
    ConnectError::Tls { what, source: source.into() }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use asterism_pki::{Authority, Issued, Keys, Subject};
    use tokio::{
        net::TcpListener,
        time::{Instant, sleep},
    };
    use tonic::{
        Code,
        service::Routes,
        transport::{Server, ServerTlsConfig, server::TcpIncoming},
    };

    use super::*;
    use crate::proto::{Envelope, raft_client::RaftClient};

    fn issue(authority: &Authority, node: u64) -> Issued {
        authority.issue_timeless(&Subject::Node { node: NodeId(node), addresses: Vec::new() }).unwrap()
    }

    /// Serves TLS as node 2, and knows no service.
    async fn serve(authority: &Authority, address: SocketAddr) {
        let Issued { certificate_pem, key_pem } = issue(authority, 2);
        let tls = ServerTlsConfig::new().identity(Identity::from_pem(certificate_pem, key_pem));
        let mut server = Server::builder().tls_config(tls).unwrap();
        let server = server.add_routes(Routes::default());
        let listener = TcpListener::bind(address).await.unwrap();
        tokio::spawn(server.serve_with_incoming(TcpIncoming::from(listener)));
    }

    /// Models a machine that hangs with a live kernel and is then reset: the connection is never closed.
    #[tokio::test]
    async fn a_peer_that_never_answered_a_handshake_is_reached_when_it_is_back() {
        let authority = Authority::create_timeless("a test's authority", Keys::Ecdsa).unwrap();
        let own = issue(&authority, 1);
        let ca = authority.certificate_pem().as_bytes();
        let peers = TlsPeers::new(ca, own.certificate_pem.as_bytes(), own.key_pem.as_bytes()).unwrap();
        let hung = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = hung.local_addr().unwrap();
        let mut client = RaftClient::new(peers.channel(NodeId(2), &address.to_string()).unwrap());
        let mut waiting = client.clone();
        let first = tokio::spawn(async move { waiting.describe(Envelope::default()).await });
        let (_never_closed, _) = hung.accept().await.unwrap();
        drop(hung);
        serve(&authority, address).await;

        let start = Instant::now();
        while client.describe(Envelope::default()).await.unwrap_err().code() != Code::Unimplemented {
            assert!(start.elapsed() < CONNECT * 5, "it is not reached");
            sleep(Duration::from_millis(20)).await;
        }
        let given_up = first.await.unwrap().unwrap_err();
        assert_eq!(given_up.code(), Code::Unavailable, "{given_up}");
    }
}
