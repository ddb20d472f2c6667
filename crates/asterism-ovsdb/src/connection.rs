//! Reaches a host's ovsdb-server: dial, and TLS where the endpoint asks for it, within one deadline.
//!
//! Gives a byte stream and nothing more; [`crate::rpc`] speaks on it.

use std::{
    future::poll_fn,
    io,
    net::IpAddr,
    pin::{Pin, pin},
    sync::Arc,
    task::Poll,
    time::Duration,
};

use asterism_deadline::timeout;
use asterism_model::{CertificateFingerprint, OvsdbEndpoint, host_access::HostKey};
use asterism_pki::tls::{TlsConnector, host_key};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpStream, UnixStream},
    sync::Notify,
    time,
};
use tokio_openssl::SslStream;

use crate::{
    admission::{Admission, Reading},
    tls::{TlsConfig, TlsConfigError, TlsError},
};

/// How long a connection waits for these two before it is closed. After 10 s with an unfinished handshake,
/// ovsdb-server 3.1 takes more and more CPU time.
const ADMISSION: Duration = Duration::from_millis(500);
const SIGNATURE: Duration = Duration::from_secs(3);

type Connected = (Pin<Box<dyn Stream>>, Ends);

/// A connected stream of either kind.
pub trait Stream: AsyncRead + AsyncWrite + Send {}

impl<S: AsyncRead + AsyncWrite + Send> Stream for S {}

/// What a connection has shown about its two ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Ends {
    /// This machine's address; `None` on a Unix socket.
    pub local: Option<IpAddr>,
    /// The host's verified certificate; `None` without TLS.
    pub certificate: Option<CertificateFingerprint>,
    /// The key in that certificate, if a CA vouches for it.
    pub key: Option<HostKey>,
}

/// How to reach one host, checked.
#[derive(Clone)]
pub struct Dialer {
    endpoint: OvsdbEndpoint,
    tls: Option<TlsConnector>,
    /// For dialling and for the handshake, each.
    deadline: Duration,
}

impl std::fmt::Debug for Dialer {
    /// Shows the destination, but no certificates.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Dialer({})", self.endpoint)
    }
}

/// The endpoint and the TLS configuration don't go together, or the latter is unusable.
#[derive(Debug, thiserror::Error)]
pub enum DialerError {
    #[error("endpoint {endpoint} needs TLS, and none is configured: expected a CA or a pinned certificate")]
    TlsMissing { endpoint: OvsdbEndpoint },
    #[error("TLS for endpoint {endpoint} is misconfigured")]
    Tls {
        endpoint: OvsdbEndpoint,
        #[source]
        source: TlsConfigError,
    },
}

/// Why a host was not reached. Cheap to clone, because it is part of a watched state.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ConnectError {
    #[error("connecting to {endpoint} timed out after {after:?}")]
    DialTimedOut { endpoint: OvsdbEndpoint, after: Duration },
    #[error("connecting to {endpoint} failed")]
    Dial {
        endpoint: OvsdbEndpoint,
        #[source]
        source: Arc<io::Error>,
    },
    #[error("the TLS handshake with {endpoint} timed out after {after:?}")]
    HandshakeTimedOut { endpoint: OvsdbEndpoint, after: Duration },
    #[error("the TLS connection to {endpoint} failed")]
    Tls {
        endpoint: OvsdbEndpoint,
        #[source]
        source: Arc<TlsError>,
    },
}

impl Dialer {
    /// Checks that `endpoint` can be dialled with `tls`. An endpoint without TLS leaves `tls` unused.
    pub fn new(
        endpoint: OvsdbEndpoint,
        tls: Option<&TlsConfig>,
        deadline: Duration,
    ) -> Result<Self, DialerError> {
        let tls = match (&endpoint, tls) {
            (OvsdbEndpoint::Ssl(_), Some(config)) => Some(
                config
                    .connector()
                    .map_err(|source| DialerError::Tls { endpoint: endpoint.clone(), source })?,
            ),
            (OvsdbEndpoint::Ssl(_), None) => return Err(DialerError::TlsMissing { endpoint }),
            (OvsdbEndpoint::Tcp(_) | OvsdbEndpoint::Unix(_), _) => None,
        };
        Ok(Self { endpoint, tls, deadline })
    }

    /// A dialer for the same endpoint with other certificates.
    pub fn with_tls(&self, tls: Option<&TlsConfig>) -> Result<Self, DialerError> {
        Self::new(self.endpoint.clone(), tls, self.deadline)
    }

    /// Connects, once.
    pub async fn dial(&self) -> Result<Pin<Box<dyn Stream>>, ConnectError> {
        Ok(self.dial_with_ends().await?.0)
    }

    pub(crate) async fn dial_with_ends(&self) -> Result<Connected, ConnectError> {
        match &self.endpoint {
            OvsdbEndpoint::Unix(path) => {
                Ok((Box::pin(self.within(UnixStream::connect(path)).await?), Ends::default()))
            }
            OvsdbEndpoint::Tcp(address) | OvsdbEndpoint::Ssl(address) => {
                self.secure(self.within(TcpStream::connect(address)).await?).await
            }
        }
    }

    /// Waits for admission once the host has accepted the connection, so dead hosts stand in no queue. If
    /// that takes long, it calls `on_queued`, and later dials again.
    pub(crate) async fn dial_in_turn(
        &self,
        admission: &Admission,
        urgency: &Notify,
        on_queued: impl Fn(),
    ) -> Result<(Connected, Option<Reading>), ConnectError> {
        let (OvsdbEndpoint::Tcp(address) | OvsdbEndpoint::Ssl(address)) = &self.endpoint else {
            return Ok((self.dial_with_ends().await?, None));
        };
        loop {
            let connect = || self.within(TcpStream::connect(address));
            let (stream, mut admitted) = (connect().await?, pin!(admission.read(urgency)));
            let (reading, stream) = match time::timeout(ADMISSION, &mut admitted).await {
                Ok(reading) => (reading, stream),
                Err(_) => {
                    drop(stream);
                    on_queued();
                    (admitted.await, connect().await?)
                }
            };
            let Some(tls) = &self.tls else { return Ok((self.secure(stream).await?, Some(reading))) };
            // Hosts that hung may all answer at once, and each then needs our signature.
            let handshake = self.begin_handshake(tls, stream).await?;
            if time::timeout(SIGNATURE, admission.turn()).await.is_ok() {
                return Ok((self.end_handshake(tls, handshake).await?, Some(reading)));
            }
            on_queued();
        }
    }

    /// Connects without keeping a dialer. Reading certificates takes milliseconds, so it waits for the host.
    pub(crate) async fn dial_once<E: From<DialerError> + From<ConnectError>>(
        endpoint: OvsdbEndpoint,
        tls: Option<&TlsConfig>,
        deadline: Duration,
    ) -> Result<Pin<Box<dyn Stream>>, E> {
        let (&OvsdbEndpoint::Ssl(address), Some(_)) = (&endpoint, tls) else {
            return Ok(Self::new(endpoint, tls, deadline)?.dial().await?);
        };
        let plain = Self { endpoint, tls: None, deadline };
        let stream = plain.within(TcpStream::connect(address)).await?;
        let dialer = plain.with_tls(tls)?;
        Ok(dialer.secure(stream).await?.0)
    }

    async fn secure(&self, stream: TcpStream) -> Result<Connected, ConnectError> {
        if let Some(tls) = &self.tls {
            return self.end_handshake(tls, self.begin_handshake(tls, stream).await?).await;
        }
        self.prepare(&stream)?;
        let ends = self.ends(&stream, None)?;
        Ok((Box::pin(stream), ends))
    }

    fn ends(
        &self,
        stream: &TcpStream,
        certificate: Option<CertificateFingerprint>,
    ) -> Result<Ends, ConnectError> {
        let local = stream.local_addr().map_err(|error| self.dial_error(error))?;
        Ok(Ends { local: Some(local.ip().to_canonical()), certificate, key: None })
    }

    async fn within<T>(&self, dialling: impl Future<Output = io::Result<T>>) -> Result<T, ConnectError> {
        match timeout(self.deadline, dialling).await {
            Ok(result) => result.map_err(|error| self.dial_error(error)),
            Err(_) => {
                Err(ConnectError::DialTimedOut { endpoint: self.endpoint.clone(), after: self.deadline })
            }
        }
    }

    fn dial_error(&self, error: io::Error) -> ConnectError {
        ConnectError::Dial { endpoint: self.endpoint.clone(), source: Arc::new(error) }
    }

    /// Sets the linger time to zero, so that closing resets the connection instead of flushing it. Otherwise
    /// the kernel might deliver a transaction of an abandoned session minutes later, and it would look like
    /// another writer's.
    fn prepare(&self, stream: &TcpStream) -> Result<(), ConnectError> {
        stream
            .set_nodelay(true)
            .and_then(|()| stream.set_zero_linger())
            .map_err(|error| self.dial_error(error))
    }

    /// Sends our hello, and waits until the host's answer can be read.
    async fn begin_handshake(
        &self,
        tls: &TlsConnector,
        stream: TcpStream,
    ) -> Result<SslStream<TcpStream>, ConnectError> {
        self.prepare(&stream)?;
        let stream = tls.session().and_then(|ssl| SslStream::new(ssl, stream));
        let mut stream = stream.map_err(|error| self.tls_error(TlsError::Library(error)))?;
        match poll_fn(|context| Poll::Ready(Pin::new(&mut stream).poll_connect(context))).await {
            Poll::Ready(ended) => ended.map_err(|error| self.tls_error(tls.explain(stream.ssl(), error)))?,
            // The rest of the handshake reports a broken socket.
            Poll::Pending => drop(self.handshake_step(stream.get_ref().readable()).await?),
        }
        Ok(stream)
    }

    async fn end_handshake(
        &self,
        tls: &TlsConnector,
        mut stream: SslStream<TcpStream>,
    ) -> Result<Connected, ConnectError> {
        let ended = self.handshake_step(Pin::new(&mut stream).connect()).await?;
        let verified =
            ended.map_err(|error| tls.explain(stream.ssl(), error)).and_then(|()| tls.verify(stream.ssl()));
        let ends = self.ends(stream.get_ref(), Some(verified.map_err(|error| self.tls_error(error))?))?;
        let key = host_key(stream.ssl());
        Ok((Box::pin(stream), Ends { key, ..ends }))
    }

    async fn handshake_step<T>(&self, step: impl Future<Output = T>) -> Result<T, ConnectError> {
        let timed_out =
            |_| ConnectError::HandshakeTimedOut { endpoint: self.endpoint.clone(), after: self.deadline };
        timeout(self.deadline, step).await.map_err(timed_out)
    }

    fn tls_error(&self, error: TlsError) -> ConnectError {
        ConnectError::Tls { endpoint: self.endpoint.clone(), source: Arc::new(error) }
    }
}
