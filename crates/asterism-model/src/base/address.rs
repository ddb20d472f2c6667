//! Parses addresses of the form `HOST:PORT`.
//!
//! Configurations, arguments, requests and certificates all use this parser, so they accept the same names.
//! OVSDB endpoints have their own form: [`crate::OvsdbEndpoint`].

use std::{
    fmt,
    net::{IpAddr, Ipv6Addr, SocketAddr},
    str::FromStr,
};

/// An IP address or DNS name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Machine {
    Ip(IpAddr),
    /// A DNS name in lower case, without a trailing dot. Underscores are accepted, as by resolvers and TLS.
    Name(String),
}

/// A text that is neither an IP address nor a DNS name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is neither an IP address nor a DNS name; expected for example 10.0.0.1, fd00::1 or node1.example"
)]
pub struct MachineError(String);

/// The address of a controller, displayed as it was written. [`HostPort::is_same`] compares two addresses.
#[derive(Debug, Clone)]
pub struct HostPort {
    text: String,
    host: Machine,
    port: u16,
}

/// An invalid `HOST:PORT` or `IP:PORT`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` {problem}; expected {expected}")]
pub struct AddressError {
    text: String,
    problem: String,
    expected: String,
}

/// The valid form of an address, for error messages.
const EXPECTED_HOST_PORT: &str = "HOST:PORT, for example 10.0.0.1:7400, node1.example:7400 or [fd00::1]:7400";

/// The longest DNS name, in bytes (RFC 1035 §2.3.4).
const MAX_DNS_NAME_BYTES: usize = 253;
/// The longest part of a DNS name between two dots, in bytes (RFC 1035 §2.3.4).
const MAX_DNS_LABEL_BYTES: usize = 63;

impl FromStr for Machine {
    type Err = MachineError;

    /// Ignores surrounding white space, and the brackets of an IPv6 address.
    fn from_str(text: &str) -> Result<Self, MachineError> {
        let text = text.trim();
        if let Some(address) = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            let address = address.parse::<Ipv6Addr>();
            return address
                .map(|address| Self::Ip(address.into()))
                .map_err(|_| MachineError(text.to_owned()));
        }
        if let Ok(address) = text.parse() {
            return Ok(Self::Ip(address));
        }
        let name = text.strip_suffix('.').unwrap_or(text);
        if is_name(name) { Ok(Self::Name(name.to_lowercase())) } else { Err(MachineError(text.to_owned())) }
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ip(address) => write!(f, "{address}"),
            Self::Name(name) => f.write_str(name),
        }
    }
}

fn is_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=MAX_DNS_LABEL_BYTES).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    // A name of only digits and dots is an invalid IPv4 address.
    let is_numeric = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    text.len() <= MAX_DNS_NAME_BYTES && !is_numeric && text.split('.').all(is_label)
}

/// The default port of a controller.
const CONTROLLER_PORT: u16 = 7400;

impl HostPort {
    /// Appends the usual port of controllers to a machine's address. Any other text stays as it is.
    pub fn with_default_port(text: &str) -> String {
        let has_port =
            |(host, port): (&str, &str)| host.parse::<Ipv6Addr>().is_ok() && port_of(port).is_some();
        match text.parse() {
            // `::1:7405` may lack the brackets instead.
            Ok(_) if text.rsplit_once(':').is_some_and(has_port) => text.to_owned(),
            Ok(Machine::Ip(address)) => SocketAddr::new(address, CONTROLLER_PORT).to_string(),
            Ok(Machine::Name(name)) => format!("{name}:{CONTROLLER_PORT}"),
            Err(_) => text.to_owned(),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    pub fn host(&self) -> &Machine {
        &self.host
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Whether both addresses have the same host and port, however they are written.
    pub fn is_same(&self, other: &Self) -> bool {
        (&self.host, self.port) == (&other.host, other.port)
    }

    /// Compares two texts as addresses. Invalid addresses are compared as text.
    pub fn are_same(one: &str, other: &str) -> bool {
        match (one.parse::<Self>(), other.parse::<Self>()) {
            (Ok(one), Ok(other)) => one.is_same(&other),
            (_, _) => one == other,
        }
    }

    /// Reads an address at which a controller is reached from other machines.
    ///
    /// # Errors
    /// The address is malformed, or is a wildcard or multicast address.
    pub fn reachable(text: &str) -> Result<Self, AddressError> {
        let read: Self = text.parse()?;
        match read.host {
            Machine::Ip(address) if address.is_unspecified() || address.is_multicast() => Err(AddressError {
                text: read.text,
                problem: "is a wildcard or multicast address".to_owned(),
                expected: "HOST:PORT at which the other controllers reach this one".to_owned(),
            }),
            Machine::Ip(_) | Machine::Name(_) => Ok(read),
        }
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.text)
    }
}

impl FromStr for HostPort {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let text = text.trim();
        let text = text.strip_suffix('/').unwrap_or(text);
        let refuse = |problem: &str, expected: &str| {
            let (problem, expected) = (problem.to_owned(), expected.to_owned());
            Err(AddressError { text: text.to_owned(), problem, expected })
        };
        if text.contains("://") {
            return refuse("has a scheme", EXPECTED_HOST_PORT);
        }
        let Some((host, port)) = text.rsplit_once(':').filter(|(host, _)| !host.is_empty()) else {
            return refuse("is not HOST:PORT", EXPECTED_HOST_PORT);
        };
        if host.parse::<Ipv6Addr>().is_ok() {
            return refuse("lacks brackets around the IPv6 address", &format!("[{host}]:{port}"));
        }
        // An address in brackets without a port.
        if host.starts_with('[') && !host.ends_with(']') {
            return refuse("is not HOST:PORT", EXPECTED_HOST_PORT);
        }
        let Ok(host) = host.parse::<Machine>() else {
            return refuse(
                &format!("has an invalid host: `{host}` is neither an IP address nor a DNS name"),
                EXPECTED_HOST_PORT,
            );
        };
        match port_of(port) {
            Some(port) => Ok(Self { text: text.to_owned(), host, port }),
            None => refuse(
                &format!("has an invalid port: `{port}` is not in the range 1 to 65535"),
                EXPECTED_HOST_PORT,
            ),
        }
    }
}

/// Parses a listen address: a local or a wildcard address.
///
/// # Errors
/// The text is not `IP:PORT`.
pub fn listen_address(text: &str) -> Result<SocketAddr, AddressError> {
    let text = text.trim();
    text.parse().map_err(|_| {
        let bare = text.rsplit_once(':').filter(|(host, _)| host.parse::<Ipv6Addr>().is_ok());
        let (problem, expected) = match bare {
            Some((host, port)) => ("lacks brackets around the IPv6 address", format!("[{host}]:{port}")),
            None => (
                "is not IP:PORT",
                "IP:PORT, for example 127.0.0.1:7400; 0.0.0.0:7400 or [::]:7400 stand for all addresses"
                    .to_owned(),
            ),
        };
        AddressError { text: text.to_owned(), problem: problem.to_owned(), expected }
    })
}

/// Whether the text is `HOST`, `HOST:PORT` or `[IPv6]` with a port or without (RFC 3986 §3.2, without user
/// information).
pub(crate) fn is_authority(text: &str) -> bool {
    if !text.ends_with(']') && text.contains(':') {
        return text.parse::<HostPort>().is_ok_and(|read| read.as_str() == text);
    }
    text.trim() == text && text.parse::<Machine>().is_ok()
}

fn port_of(text: &str) -> Option<u16> {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|port| is_number && *port > 0)
}
