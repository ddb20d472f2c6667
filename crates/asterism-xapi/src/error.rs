//! Errors of sessions and calls, with messages for operators.

use std::{collections::BTreeSet, sync::Arc};

use asterism_model::{CertificateFingerprint, XapiAddress, XapiUuid, chain};

use crate::{
    connection::ConnectError,
    failure::{FailureKind, XapiFailure},
    http::HttpError,
    inventory::Incomplete,
    jsonrpc::Malformed,
    tls::{TlsError, TrustError},
};

/// How many attempts of a failed search are shown. In a large pool most hosts give the same error.
const SHOWN_ATTEMPTS: usize = 5;

/// Why there is no session with a pool. Cheap to clone, since it is published in the session state.
#[derive(Debug, Clone, thiserror::Error)]
pub enum XapiError {
    /// The trust settings are invalid; no connection was attempted.
    #[error("the pool's trust settings are invalid")]
    Trust(#[source] Arc<TrustError>),
    #[error("no address is given: expected that of the pool's master")]
    NoAddress,
    #[error("{address} cannot be reached")]
    Unreachable {
        address: XapiAddress,
        #[source]
        source: HttpError,
    },
    /// The certificate is not the expected one: it was replaced, or the connection is intercepted.
    #[error(
        "{address} is not trusted: its certificate has fingerprint {found}, expected {}",
        alternatives(expected)
    )]
    Fingerprint {
        address: XapiAddress,
        found: CertificateFingerprint,
        expected: BTreeSet<CertificateFingerprint>,
    },
    #[error("{address} is not trusted")]
    Untrusted {
        address: XapiAddress,
        #[source]
        source: Arc<TlsError>,
    },
    /// The server responds, but not like XAPI.
    #[error("{address} is not a XAPI server: expected the address of an XCP-ng or XenServer host")]
    NotXapi {
        address: XapiAddress,
        #[source]
        source: NotXapi,
    },
    #[error("{address} is not the pool's master: expected the master, which is {master}")]
    Slave { address: XapiAddress, master: XapiAddress },
    #[error(
        "{address} is not the pool's master, and names `{named}` as master, which is not a valid address"
    )]
    MasterUnknown { address: XapiAddress, named: String },
    #[error("{address} refuses user `{user}`: wrong name or password")]
    Authentication { address: XapiAddress, user: String },
    /// For example an Active Directory user who is in no group that the pool knows.
    #[error(
        "{address} denies access to user `{user}`: the pool has no role for the account, it is suspended, or its directory does not answer"
    )]
    Authorization { address: XapiAddress, user: String },
    /// The account was refused before, and is not tried again yet.
    #[error("{address} refused user `{user}`; the next login is delayed")]
    LoginDelayed { address: XapiAddress, user: String },
    /// Logins are suspended, since more refusals could lock the account.
    #[error(
        "the pool refuses user `{user}`{}: to avoid locking the account, it is tried again only after a \
         day, a pool check or a change of credentials",
        because(refusal.as_deref())
    )]
    GivenUp {
        user: String,
        /// The number of refusals in this session.
        refusals: u32,
        /// The last refusal; `None` if it happened before this session.
        refusal: Option<Arc<XapiError>>,
    },
    /// The host was ejected, or another pool's host has taken over the address.
    #[error("{address} is the master of pool {found}, expected {expected}")]
    WrongPool { address: XapiAddress, found: XapiUuid, expected: XapiUuid },
    #[error("{address} is up, but not in service")]
    Emergency {
        address: XapiAddress,
        #[source]
        failure: XapiFailure,
    },
    #[error("user `{user}` lacks rights: expected those of a pool operator; missing are {}", missing.join(", "))]
    Rights { user: String, missing: Vec<String> },
    /// XAPI refused a call unexpectedly.
    #[error("{address} refused {method}")]
    Refused {
        address: XapiAddress,
        method: &'static str,
        #[source]
        failure: XapiFailure,
    },
    #[error("the session with {address} ended: it expired, was logged out, or XAPI restarted")]
    Expired { address: XapiAddress },
    #[error("{address} returned incomplete records of its pool")]
    Incomplete {
        address: XapiAddress,
        #[source]
        source: Incomplete,
    },
    #[error("none of the pool's addresses led to its master: {}", listed(attempts))]
    NoMaster { attempts: Vec<XapiError> },
}

impl XapiError {
    /// Whether the account was refused, and no other address could accept it.
    pub fn is_refusal(&self) -> bool {
        match self {
            Self::Authentication { .. }
            | Self::Authorization { .. }
            | Self::LoginDelayed { .. }
            | Self::GivenUp { .. } => true,
            // A slave only redirects to the master, which refused the account.
            Self::NoMaster { attempts } => {
                let is_redirect = |it: &Self| matches!(it, Self::Slave { .. });
                attempts.iter().any(Self::is_refusal)
                    && attempts.iter().all(|it| it.is_refusal() || is_redirect(it))
            }
            Self::Trust(_)
            | Self::NoAddress
            | Self::Unreachable { .. }
            | Self::Fingerprint { .. }
            | Self::Untrusted { .. }
            | Self::NotXapi { .. }
            | Self::Slave { .. }
            | Self::MasterUnknown { .. }
            | Self::WrongPool { .. }
            | Self::Emergency { .. }
            | Self::Rights { .. }
            | Self::Refused { .. }
            | Self::Expired { .. }
            | Self::Incomplete { .. } => false,
        }
    }
}

/// Why a server was not recognised as XAPI.
#[derive(Debug, Clone, thiserror::Error)]
pub enum NotXapi {
    #[error("the HTTP request failed")]
    Http(#[source] HttpError),
    #[error("the answer is invalid")]
    Answer(#[source] Malformed),
}

/// Why a call failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CallError {
    /// XAPI returned an error.
    #[error("XAPI refused it")]
    Failed(#[source] XapiFailure),
    #[error("there is no answer")]
    Http(#[source] HttpError),
    #[error("the answer cannot be understood")]
    Malformed(#[source] Malformed),
}

impl CallError {
    /// Whether this error makes the session unusable.
    pub(crate) fn ends_session(&self) -> bool {
        match self {
            Self::Failed(failure) => matches!(
                failure.kind(),
                FailureKind::SessionInvalid | FailureKind::Slave { .. } | FailureKind::Emergency
            ),
            Self::Http(_) | Self::Malformed(_) => false,
        }
    }

    /// Converts this error to an error of the session with `address`.
    pub(crate) fn at(self, address: &XapiAddress, method: &'static str, user: &str) -> XapiError {
        let address = address.clone();
        match self {
            Self::Http(error) => from_http(address, error),
            Self::Malformed(error) => XapiError::NotXapi { address, source: NotXapi::Answer(error) },
            Self::Failed(failure) => match failure.kind() {
                FailureKind::SessionInvalid => XapiError::Expired { address },
                FailureKind::Slave { master } => match host_address(&address, &master) {
                    Some(master) => XapiError::Slave { address, master },
                    None => XapiError::MasterUnknown { address, named: crate::failure::sanitized(&master) },
                },
                FailureKind::Authentication => XapiError::Authentication { address, user: user.to_owned() },
                FailureKind::Authorization => XapiError::Authorization { address, user: user.to_owned() },
                FailureKind::Emergency => XapiError::Emergency { address, failure },
                FailureKind::Denied { permission } => XapiError::Rights {
                    user: user.to_owned(),
                    missing: vec![crate::failure::sanitized(&permission)],
                },
                FailureKind::Gone
                | FailureKind::Unknown
                | FailureKind::ParameterCount
                | FailureKind::Other => XapiError::Refused { address, method, failure },
            },
        }
    }
}

fn from_http(address: XapiAddress, error: HttpError) -> XapiError {
    let is_other_protocol = match &error {
        HttpError::NotConnected(ConnectError::Tls { source, .. }) => match &**source {
            TlsError::Fingerprint { found, expected } => {
                return XapiError::Fingerprint { address, found: *found, expected: expected.clone() };
            }
            TlsError::Untrusted(_) | TlsError::NoCertificate => {
                return XapiError::Untrusted { address, source: Arc::clone(source) };
            }
            TlsError::Handshake(error) => !is_lost(error),
            TlsError::Library(_) => true,
        },
        HttpError::Status { .. } | HttpError::TooLong { .. } => true,
        HttpError::Broken { source, .. } => source.is_parse(),
        HttpError::NotConnected(_) | HttpError::NotSent { .. } | HttpError::TimedOut { .. } => false,
    };
    if is_other_protocol {
        XapiError::NotXapi { address, source: NotXapi::Http(error) }
    } else {
        XapiError::Unreachable { address, source: error }
    }
}

/// Whether the connection was lost during the handshake, as when the host restarts.
fn is_lost(error: &openssl::ssl::Error) -> bool {
    let is_end = |reason: Option<&str>| reason == Some("unexpected eof while reading");
    match error.ssl_error() {
        Some(stack) => stack.errors().iter().any(|error| is_end(error.reason())),
        None => true,
    }
}

/// Builds the XAPI address of `host`, a bare IP address, with the scheme and port of `address`.
pub(crate) fn host_address(address: &XapiAddress, host: &str) -> Option<XapiAddress> {
    let scheme = if address.is_https() { "https" } else { "http" };
    let default_port = if address.is_https() { 443 } else { 80 };
    let (_, port) = crate::connection::split_authority(address.authority(), default_port);
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    let port = if port == default_port { String::new() } else { format!(":{port}") };
    format!("{scheme}://{host}{port}").parse().ok()
}

fn because(refusal: Option<&XapiError>) -> String {
    refusal.map(|error| format!(" ({})", chain(error))).unwrap_or_default()
}

fn alternatives(fingerprints: &BTreeSet<CertificateFingerprint>) -> String {
    fingerprints.iter().map(ToString::to_string).collect::<Vec<_>>().join(" or ")
}

fn listed(attempts: &[XapiError]) -> String {
    let mut texts: Vec<String> = attempts.iter().take(SHOWN_ATTEMPTS).map(|attempt| chain(attempt)).collect();
    if attempts.len() > SHOWN_ATTEMPTS {
        texts.push(format!("and {} more", attempts.len() - SHOWN_ATTEMPTS));
    }
    texts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_address_keeps_scheme_and_port() {
        let follow = |address: &str, host: &str| {
            host_address(&address.parse().unwrap(), host).map(|address| address.to_string())
        };
        assert_eq!(follow("https://10.0.0.2", "10.0.0.1").as_deref(), Some("https://10.0.0.1"));
        assert_eq!(follow("http://10.0.0.2:8080", "10.0.0.1").as_deref(), Some("http://10.0.0.1:8080"));
        assert_eq!(follow("https://a.example", "fd00::1").as_deref(), Some("https://[fd00::1]"));
        assert_eq!(follow("https://10.0.0.2", ""), None);
        assert_eq!(follow("https://10.0.0.2", "a/../b"), None);
    }
}
