//! One connection to a host's XAPI: TCP, TLS for `https` addresses, then one HTTP/1.1 request at a time.
//!
//! [`crate::http`] pools these connections. Every wait has a deadline. Closing discards unsent data, so that
//! an abandoned request does not arrive minutes later.

use std::{io, net::SocketAddr, pin::Pin, sync::Arc, time::Duration};

use asterism_deadline::timeout;
use asterism_model::{CertificateFingerprint, XapiAddress};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::{
    Request, StatusCode,
    client::conn::http1::{self, SendRequest},
};
use hyper_util::rt::TokioIo;
use socket2::{SockRef, TcpKeepalive};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpStream, lookup_host},
    task::{AbortHandle, JoinSet},
    time::sleep,
};
use tokio_openssl::SslStream;

use crate::tls::{TlsConnector, TlsError, Trust, TrustError};

/// The silence before TCP keep-alives start. A connection is closed when all of them stay unanswered, so that
/// no call waits on a machine that was reset. TCP does not repeat a lost one, so there are several.
const KEEP_ALIVE: Duration = Duration::from_secs(5);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(1);
const KEEP_ALIVES: u32 = 5;

/// The time between the attempts at the addresses of one name (RFC 8305 §5).
const NEXT_ADDRESS: Duration = Duration::from_millis(250);

const HTTPS_PORT: u16 = 443;
const HTTP_PORT: u16 = 80;

/// How to reach one host.
#[derive(Clone)]
pub(crate) struct Dialer {
    address: XapiAddress,
    /// `None` for an `http://` address.
    tls: Option<TlsConnector>,
    /// For the TCP connection, and again for the TLS handshake.
    deadline: Duration,
}

/// Why connecting failed. Cheap to clone, since it is published in the session state.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ConnectError {
    #[error("connecting to {address} timed out after {after:?}")]
    DialTimedOut { address: XapiAddress, after: Duration },
    #[error("connecting to {address} failed")]
    Dial {
        address: XapiAddress,
        #[source]
        source: Arc<io::Error>,
    },
    #[error("the TLS handshake with {address} timed out after {after:?}")]
    HandshakeTimedOut { address: XapiAddress, after: Duration },
    #[error("the TLS connection to {address} failed")]
    Tls {
        address: XapiAddress,
        #[source]
        source: Arc<TlsError>,
    },
    #[error("the HTTP connection to {address} failed")]
    Http {
        address: XapiAddress,
        #[source]
        source: Arc<hyper::Error>,
    },
}

/// Why a request failed.
#[derive(Debug)]
pub(crate) enum RequestError {
    /// No byte of the request was sent.
    NotSent(hyper::Error),
    /// The request may have been received and executed.
    Broken(hyper::Error),
    /// The response exceeded the size limit.
    TooLong,
    Status(StatusCode),
}

/// An open connection. Dropping it closes it at once.
pub(crate) struct Connection {
    requests: SendRequest<Full<Bytes>>,
    driver: AbortHandle,
    certificate: Option<CertificateFingerprint>,
}

trait Stream: AsyncRead + AsyncWrite + Send {}

impl<S: AsyncRead + AsyncWrite + Send> Stream for S {}

impl Dialer {
    pub(crate) fn new(address: XapiAddress, trust: &Trust, deadline: Duration) -> Result<Self, TrustError> {
        let tls = if address.is_https() { Some(trust.connector()?) } else { None };
        Ok(Self { address, tls, deadline })
    }

    pub(crate) fn address(&self) -> &XapiAddress {
        &self.address
    }

    /// Connects, without retrying.
    pub(crate) async fn dial(&self) -> Result<Connection, ConnectError> {
        let default_port = if self.address.is_https() { HTTPS_PORT } else { HTTP_PORT };
        let (host, port) = split_authority(self.address.authority(), default_port);
        let stream = timeout(self.deadline, async { connect_any(lookup_host((host, port)).await?).await })
            .await
            .map_err(|_| ConnectError::DialTimedOut { address: self.address.clone(), after: self.deadline })?
            .and_then(prepare)
            .map_err(|error| ConnectError::Dial { address: self.address.clone(), source: Arc::new(error) })?;
        match &self.tls {
            Some(tls) => {
                let (stream, certificate) = self.handshake(tls, stream).await?;
                self.start_http(Box::pin(stream), Some(certificate)).await
            }
            None => self.start_http(Box::pin(stream), None).await,
        }
    }

    async fn handshake(
        &self,
        tls: &TlsConnector,
        stream: TcpStream,
    ) -> Result<(SslStream<TcpStream>, CertificateFingerprint), ConnectError> {
        let tls_error =
            |source| ConnectError::Tls { address: self.address.clone(), source: Arc::new(source) };
        let ssl = tls.session().map_err(|error| tls_error(TlsError::Library(error)))?;
        let mut stream = SslStream::new(ssl, stream).map_err(|error| tls_error(TlsError::Library(error)))?;
        match timeout(self.deadline, Pin::new(&mut stream).connect()).await {
            Ok(Ok(())) => {
                let certificate = tls.verify(stream.ssl()).map_err(tls_error)?;
                Ok((stream, certificate))
            }
            Ok(Err(error)) => Err(tls_error(tls.explain(stream.ssl(), error))),
            Err(_) => {
                Err(ConnectError::HandshakeTimedOut { address: self.address.clone(), after: self.deadline })
            }
        }
    }

    async fn start_http(
        &self,
        stream: Pin<Box<dyn Stream>>,
        certificate: Option<CertificateFingerprint>,
    ) -> Result<Connection, ConnectError> {
        // Sets up state and sends nothing, so it needs no deadline.
        let (requests, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|error| ConnectError::Http { address: self.address.clone(), source: Arc::new(error) })?;
        // A connection error also reaches the pending request, so it can be dropped here.
        let driver = tokio::spawn(async move { drop(connection.await) }).abort_handle();
        Ok(Connection { requests, driver, certificate })
    }
}

impl Connection {
    /// The fingerprint of the host's certificate; `None` over plain HTTP.
    pub(crate) fn certificate(&self) -> Option<CertificateFingerprint> {
        self.certificate
    }

    /// Whether the connection appears ready for a request.
    pub(crate) fn is_open(&self) -> bool {
        self.requests.is_ready()
    }

    /// Sends a request and reads a response of at most `limit` bytes. The caller sets the deadline.
    pub(crate) async fn request(
        &mut self,
        request: Request<Full<Bytes>>,
        limit: usize,
    ) -> Result<Bytes, RequestError> {
        self.requests.ready().await.map_err(RequestError::NotSent)?;
        let response = self.requests.try_send_request(request).await.map_err(|mut error| {
            match error.take_message() {
                Some(_) => RequestError::NotSent(error.into_error()),
                None => RequestError::Broken(error.into_error()),
            }
        })?;
        if response.status() != StatusCode::OK {
            return Err(RequestError::Status(response.status()));
        }
        match Limited::new(response.into_body(), limit).collect().await {
            Ok(body) => Ok(body.to_bytes()),
            Err(error) if error.is::<LengthLimitError>() => Err(RequestError::TooLong),
            Err(error) => match error.downcast::<hyper::Error>() {
                Ok(error) => Err(RequestError::Broken(*error)),
                // `Limited` has no other errors. Treat an unknown one as an unusable response.
                Err(_) => Err(RequestError::TooLong),
            },
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

/// Connects to the first address that answers. A silent address does not use up the time of the others.
async fn connect_any(addresses: impl Iterator<Item = SocketAddr>) -> io::Result<TcpStream> {
    let mut attempts = JoinSet::new();
    for (address, place) in addresses.zip(0..) {
        attempts.spawn(async move {
            if place > 0 {
                sleep(NEXT_ADDRESS * place).await;
            }
            TcpStream::connect(address).await
        });
    }
    let mut failure = io::Error::other("the name has no address");
    while let Some(attempt) = attempts.join_next().await {
        match attempt? {
            Ok(stream) => return Ok(stream),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn prepare(stream: TcpStream) -> io::Result<TcpStream> {
    stream.set_nodelay(true)?;
    stream.set_zero_linger()?;
    let keep_alive = TcpKeepalive::new()
        .with_time(KEEP_ALIVE)
        .with_interval(KEEP_ALIVE_INTERVAL)
        .with_retries(KEEP_ALIVES);
    SockRef::from(&stream).set_tcp_keepalive(&keep_alive)?;
    Ok(stream)
}

/// `host`, `host:port`, `[v6]` or `[v6]:port`, as [`XapiAddress`] allows them.
pub(crate) fn split_authority(authority: &str, default_port: u16) -> (&str, u16) {
    let (host, rest) = match authority.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((host, rest)) => (host, rest.strip_prefix(':')),
        None => match authority.split_once(':') {
            Some((host, port)) => (host, Some(port)),
            None => (authority, None),
        },
    };
    (host, rest.and_then(|port| port.parse().ok()).unwrap_or(default_port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_second_address_is_tried_while_the_first_is_silent() {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        // A listener with a full queue drops further attempts.
        let silent = socket.listen(0).unwrap();
        let _queued = TcpStream::connect(silent.local_addr().unwrap()).await.unwrap();
        let second = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = [&silent, &second].map(|listener| listener.local_addr().unwrap());
        assert_eq!(connect_any(addresses.into_iter()).await.unwrap().peer_addr().unwrap(), addresses[1]);
    }

    #[test]
    fn an_authority_is_split_into_what_is_dialled() {
        assert_eq!(split_authority("10.0.0.1", 443), ("10.0.0.1", 443));
        assert_eq!(split_authority("xcp1.lan:8443", 443), ("xcp1.lan", 8443));
        assert_eq!(split_authority("[fd00::1]", 443), ("fd00::1", 443));
        assert_eq!(split_authority("[fd00::1]:8443", 443), ("fd00::1", 8443));
    }
}
