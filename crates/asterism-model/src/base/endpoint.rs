//! The endpoint of a host's OVSDB.

use std::{
    fmt,
    net::{IpAddr, SocketAddr, SocketAddrV6},
    str::FromStr,
};

use serde::{Deserialize, Serialize};

/// IANA's port of OVSDB (RFC 7047 §6).
pub const OVSDB_PORT: u16 = 6640;

/// The address of a host's `ovsdb-server`, written as Open vSwitch's own tools write it.
///
/// Operators' input is checked when it is parsed, and again by `apply`. The stored form is not checked: an
/// unreadable log entry would stop all controllers.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum OvsdbEndpoint {
    /// `tcp:IP[:PORT]`: in clear, for management networks that are trusted.
    Tcp(SocketAddr),
    /// `ssl:IP[:PORT]`: TLS with certificates at both ends.
    Ssl(SocketAddr),
    /// `unix:PATH`: a controller on the host itself.
    Unix(String),
}

/// An invalid endpoint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not an OVSDB endpoint: expected tcp:IP[:PORT], ssl:IP[:PORT] (IPv6 in brackets) or unix:/PATH of \
     at most 107 bytes"
)]
pub struct EndpointError(String);

/// The longest path of a Unix socket on Linux, in bytes and without the final NUL (unix(7)).
const MAX_SOCKET_PATH_BYTES: usize = 107;

impl OvsdbEndpoint {
    /// A key that identifies the server, as its socket address or its path. The key is equal for plain TCP,
    /// for TLS, and for the IPv4-mapped form of an address.
    pub fn server(&self) -> (Option<SocketAddr>, &str) {
        match self {
            Self::Tcp(address) | Self::Ssl(address) => {
                let canonical = match (address.ip().to_canonical(), address) {
                    // The text form has no flow label, so the label must not distinguish endpoints.
                    (IpAddr::V6(ip), SocketAddr::V6(v6)) => {
                        SocketAddrV6::new(ip, v6.port(), 0, v6.scope_id()).into()
                    }
                    (ip, _) => SocketAddr::new(ip, address.port()),
                };
                (Some(canonical), "")
            }
            Self::Unix(path) => (None, path),
        }
    }

    /// Whether a server could listen at this endpoint. Only the form is checked; no connection is made.
    pub fn is_reachable(&self) -> bool {
        match self {
            Self::Tcp(address) | Self::Ssl(address) => {
                address.port() != 0 && !address.ip().is_unspecified() && !address.ip().is_multicast()
            }
            Self::Unix(path) => {
                path.starts_with('/') && path.len() <= MAX_SOCKET_PATH_BYTES && !path.contains('\0')
            }
        }
    }

    /// Reads whatever [`fmt::Display`] writes, and addresses without a port.
    fn read(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once(':')?;
        match scheme {
            "tcp" => read_address(rest).map(Self::Tcp),
            "ssl" => read_address(rest).map(Self::Ssl),
            "unix" => Some(Self::Unix(rest.to_owned())),
            _ => None,
        }
    }
}

impl FromStr for OvsdbEndpoint {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, EndpointError> {
        Self::read(text.trim()).filter(Self::is_reachable).ok_or_else(|| EndpointError(text.to_owned()))
    }
}

/// Parses `IP:PORT`, or `IP` with the default port of OVSDB.
fn read_address(text: &str) -> Option<SocketAddr> {
    text.parse::<SocketAddr>().ok().or_else(|| {
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        bare.parse::<IpAddr>().ok().map(|ip| SocketAddr::new(ip, OVSDB_PORT))
    })
}

impl TryFrom<String> for OvsdbEndpoint {
    type Error = EndpointError;

    fn try_from(text: String) -> Result<Self, EndpointError> {
        Self::read(&text).ok_or(EndpointError(text))
    }
}

impl From<OvsdbEndpoint> for String {
    fn from(endpoint: OvsdbEndpoint) -> Self {
        endpoint.to_string()
    }
}

impl fmt::Display for OvsdbEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) => write!(f, "tcp:{address}"),
            Self::Ssl(address) => write!(f, "ssl:{address}"),
            Self::Unix(path) => write!(f, "unix:{path}"),
        }
    }
}

impl fmt::Debug for OvsdbEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
