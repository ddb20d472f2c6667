//! How a channel to a controller is made: mutual TLS, or in clear for tests.

use std::{error::Error, fmt, time::Duration};

use asterism_model::{HostPort, chain};
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity, Uri};

use crate::{Class, Failure, SERVER_NAME};

/// The deadline for the TCP connection, and for the TLS handshake. Without it, a channel would wait for ever
/// for a machine that was reset during a handshake.
const CONNECT: Duration = Duration::from_secs(3);
/// HTTP/2 drops a peer that is silent for twice this time, and TCP does so before HTTP/2 has started. An idle
/// event stream must detect a lost controller, and the next call must not go to a machine that was reset.
const KEEP_ALIVE: Duration = Duration::from_secs(5);
const TCP_PROBES: u32 = 1;

/// A client's certificate and trusted CA.
#[derive(Clone)]
pub enum Security {
    /// The controller must show a certificate of this authority with [`SERVER_NAME`], the client shows its
    /// own.
    MutualTls { ca_pem: Vec<u8>, cert_pem: Vec<u8>, key_pem: Vec<u8> },
    /// For tests of clients; no controller listens in clear.
    Plaintext,
}

impl Security {
    /// The endpoint at `host:port`, to be connected.
    ///
    /// # Errors
    /// The address or the PEM texts are malformed.
    pub fn endpoint(&self, address: &str) -> Result<Endpoint, Failure> {
        let scheme = match self {
            Self::MutualTls { .. } => "https",
            Self::Plaintext => "http",
        };
        let malformed =
            |error: &dyn fmt::Display| Failure::local(Class::Refused, format_args!("endpoint: {error}"));
        let address: HostPort = address.parse().map_err(|error| malformed(&error))?;
        let uri: Uri = format!("{scheme}://{address}").parse().map_err(|error| malformed(&error))?;
        let endpoint = Endpoint::from(uri)
            .connect_timeout(CONNECT)
            .tcp_nodelay(true)
            .tcp_keepalive(Some(KEEP_ALIVE))
            .tcp_keepalive_interval(Some(KEEP_ALIVE))
            .tcp_keepalive_retries(Some(TCP_PROBES))
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE)
            .keep_alive_while_idle(true);
        match self {
            Self::Plaintext => Ok(endpoint),
            Self::MutualTls { ca_pem, cert_pem, key_pem } => endpoint
                .tls_config(
                    ClientTlsConfig::new()
                        .domain_name(SERVER_NAME)
                        .ca_certificate(Certificate::from_pem(ca_pem))
                        .identity(Identity::from_pem(cert_pem, key_pem))
                        .timeout(CONNECT),
                )
                .map_err(|error| {
                    Failure::local(
                        Class::NotPermitted,
                        format_args!(
                            "certificates: {}; expected PEM, and the key that belongs to the certificate",
                            error.source().map_or_else(|| chain(&error), chain)
                        ),
                    )
                }),
        }
    }
}

impl fmt::Debug for Security {
    /// Omits the key.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::MutualTls { .. } => "MutualTls",
            Self::Plaintext => "Plaintext",
        })
    }
}
