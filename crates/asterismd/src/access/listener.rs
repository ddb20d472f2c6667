//! Accepts TCP connections within limits, and runs TLS handshakes with the current certificates.
//!
//! Each handshake has its own task and a deadline, so a silent client delays no other. A connection over a
//! limit is closed before its handshake. The log reports this once per overload.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
    time::Duration,
};

use asterism_model::chain;
use asterism_pki::{Certificate, token};
use futures::future::{BoxFuture, MaybeDone, maybe_done};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::{TcpListener, TcpStream},
    sync::{mpsc, watch},
    time::{Instant, sleep, timeout},
};
use tokio_rustls::{
    LazyConfigAcceptor,
    rustls::{self, CertificateError},
    server::TlsStream,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::server::Connected;
use tracing::{debug, warn};

use crate::{
    access::{Revoked, join},
    base::consensus::Consensus,
    config::ConnectionLimits,
    keys::credentials::CredentialState,
};

/// How long a client may take for its handshake.
const HANDSHAKE: Duration = Duration::from_secs(10);
/// Connections that are through their handshake and wait to be served.
const QUEUE: usize = 64;
/// The interval between log messages about expired certificates.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The pause after a failed accept. Usually file descriptors have run out, and one must be closed first.
const PAUSE: Duration = Duration::from_millis(50);

/// What a handshake needs.
#[derive(Clone)]
pub struct Admission {
    pub credentials: watch::Receiver<CredentialState>,
    pub revoked: Revoked,
    /// Gets the certificate of each new connection.
    pub seen: mpsc::Sender<Certificate>,
    pub consensus: Consensus,
}

impl Admission {
    /// `None` for the holder of a join token, who is answered here and reaches no service.
    async fn admit(&self, stream: TcpStream) -> io::Result<Option<TlsStream<TcpStream>>> {
        let credentials = self.credentials.borrow().credentials.clone();
        let start = LazyConfigAcceptor::new(Default::default(), stream).await?;
        if start.client_hello().alpn().is_some_and(|offered| offered.eq([token::PROTOCOL])) {
            join::serve(&self.consensus, start.into_stream(credentials.join_server.clone()).await?).await?;
            return Ok(None);
        }
        start.into_stream(credentials.server.clone()).await.map(Some)
    }
}

/// Serves connections of a listener, until the receiver of the stream is dropped.
pub fn accept(
    listener: TcpListener,
    limits: ConnectionLimits,
    admission: Admission,
) -> ReceiverStream<io::Result<Connection>> {
    let (ready, connections) = mpsc::channel(QUEUE);
    let ledger = Ledger { limits, open: Arc::default(), last_logged: Arc::default() };
    tokio::spawn(async move {
        let mut is_full = false;
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = ready.closed() => return,
            };
            match accepted {
                Ok((stream, from)) => match ledger.enter(from.ip()) {
                    Ok(permit) => {
                        is_full = false;
                        tokio::spawn(shake(stream, from, admission.clone(), permit, ready.clone()));
                    }
                    Err(why) => {
                        if !std::mem::replace(&mut is_full, true) {
                            warn!(%from, why, "connection limit reached");
                        }
                    }
                },
                Err(error) => {
                    warn!(error = chain(&error), "accepting a connection failed");
                    sleep(PAUSE).await;
                }
            }
        }
    });
    ReceiverStream::new(connections)
}

async fn shake(
    stream: TcpStream,
    from: SocketAddr,
    admission: Admission,
    permit: Permit,
    ready: mpsc::Sender<io::Result<Connection>>,
) {
    // Without it each small answer waits some 40 ms for an acknowledgement.
    if let Err(error) = stream.set_nodelay(true) {
        debug!(%from, %error, "connection closed");
        return;
    }
    match timeout(HANDSHAKE, admission.admit(stream)).await {
        // A server that has stopped takes none any more.
        Ok(Ok(Some(stream))) => drop(ready.send(Ok(Connection::new(stream, admission, permit))).await),
        Ok(Ok(None)) => debug!(%from, "join request answered"),
        Ok(Err(error)) if is_out_of_date(&error) && permit.ledger.should_log() => {
            warn!(%from, error = chain(&error), "a client's certificate is not valid at this machine's time: check \
                the certificate and the clock");
        }
        Ok(Err(error)) => debug!(%from, error = chain(&error), "TLS handshake failed"),
        Err(_) => debug!(%from, after = ?HANDSHAKE, "TLS handshake timed out"),
    }
}

/// Whether a certificate is outside its validity period. The certificate or the clock may be wrong.
fn is_out_of_date(error: &io::Error) -> bool {
    use CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
    let refused = error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>());
    matches!(
        refused,
        Some(rustls::Error::InvalidCertificate(
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }
        ))
    )
}

/// Counts the open connections.
#[derive(Clone)]
struct Ledger {
    limits: ConnectionLimits,
    open: Arc<Mutex<BTreeMap<IpAddr, usize>>>,
    /// When an expired certificate was last logged.
    last_logged: Arc<Mutex<Option<Instant>>>,
}

/// One connection's place; given back when it is dropped.
struct Permit {
    ledger: Ledger,
    from: IpAddr,
}

impl Ledger {
    /// Limits the log rate, since clients retry constantly.
    fn should_log(&self) -> bool {
        let mut last_logged = self.last_logged.lock().unwrap_or_else(PoisonError::into_inner);
        let should_log = last_logged.is_none_or(|last_logged| last_logged.elapsed() >= LOG_INTERVAL);
        if should_log {
            *last_logged = Some(Instant::now());
        }
        should_log
    }

    fn enter(&self, from: IpAddr) -> Result<Permit, &'static str> {
        let from = from.to_canonical();
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if open.values().sum::<usize>() >= self.limits.total {
            return Err("`limits.connections` is reached");
        }
        let own = open.entry(from).or_insert(0);
        if *own >= self.limits.per_address {
            return Err("`limits.connections_per_address` is reached for this address");
        }
        *own += 1;
        Ok(Permit { ledger: self.clone(), from })
    }

    fn leave(&self, from: IpAddr) {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        match open.get_mut(&from) {
            Some(own) if *own > 1 => *own -= 1,
            Some(_) | None => drop(open.remove(&from)),
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.ledger.leave(self.from);
    }
}

/// A client's connection, through its handshake.
pub struct Connection {
    stream: TlsStream<TcpStream>,
    revoked: MaybeDone<BoxFuture<'static, ()>>,
    _permit: Permit,
}

impl Connection {
    fn new(stream: TlsStream<TcpStream>, admission: Admission, permit: Permit) -> Self {
        // The gate refuses a certificate that can't be read.
        let own =
            stream.get_ref().1.peer_certificates().and_then(|it| Certificate::from_der(it.first()?).ok());
        let closing = admission.revoked.closing(own.as_ref().map(Certificate::key_id).unwrap_or_default());
        if let Some(own) = own {
            // If the queue is full, a later connection reports it.
            let _ = admission.seen.try_send(own);
        }
        Self { stream, revoked: maybe_done(Box::pin(closing) as _), _permit: permit }
    }

    /// Fails after a revocation, which ends the calls that have passed the gate too.
    fn stream(&mut self, context: &mut Context<'_>) -> io::Result<Pin<&mut TlsStream<TcpStream>>> {
        match Pin::new(&mut self.revoked).poll(context) {
            Poll::Ready(()) => Err(io::Error::other("the client certificate is revoked")),
            Poll::Pending => Ok(Pin::new(&mut self.stream)),
        }
    }
}

impl Connected for Connection {
    type ConnectInfo = <TlsStream<TcpStream> as Connected>::ConnectInfo;

    fn connect_info(&self) -> Self::ConnectInfo {
        self.stream.connect_info()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.stream(context)?.poll_read(context, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream(context)?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.stream(context)?.poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_counted_by_address_and_given_back() {
        let limits = ConnectionLimits { total: 3, per_address: 2 };
        let ledger = Ledger { limits, open: Arc::default(), last_logged: Arc::default() };
        let (a, b) = ([10, 0, 0, 1].into(), [10, 0, 0, 2].into());
        let first = ledger.enter(a).ok();
        let second = ledger.enter("::ffff:10.0.0.1".parse().unwrap()).ok();
        assert!(first.is_some() && second.is_some());
        assert!(ledger.enter(a).is_err_and(|why| why.contains("connections_per_address")));
        let third = ledger.enter(b).ok();
        assert!(ledger.enter(b).is_err_and(|why| why.contains("limits.connections`")));
        drop((first, third));
        assert!(ledger.enter(b).is_ok() && ledger.enter(a).is_ok());
        drop(second);
        assert_eq!(*ledger.open.lock().unwrap(), BTreeMap::new());
    }
}
