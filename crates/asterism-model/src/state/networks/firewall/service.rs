//! The protocols and ports of a rule.

use std::{fmt, str::FromStr};

use super::text_form;
use crate::state::requests::scalars::Scalar as _;

/// A range of ports on the side that accepts a connection. `first` and `last` are included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PortRange {
    pub first: u16,
    pub last: u16,
}

impl PortRange {
    pub const ALL: Self = Self { first: 0, last: u16::MAX };

    pub fn contains(self, port: u16) -> bool {
        (self.first..=self.last).contains(&port)
    }

    /// The fewest pairs of value and mask that match exactly these ports.
    pub fn blocks(self) -> impl Iterator<Item = (u16, u16)> {
        let mut next = Some(self.first);
        std::iter::from_fn(move || {
            let first = next?;
            let mut masks = (0..=16).rev().map(|bits| u16::MAX.unbounded_shl(bits));
            let mask = masks.find(|mask| first & mask == first && (first | !mask) <= self.last)?;
            next = (first | !mask).checked_add(1);
            Some((first, mask))
        })
    }

    fn read(text: &str) -> Option<Self> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Some(Self { first: u16::read(first)?, last: u16::read(last)? }).filter(|it| it.first <= it.last)
    }
}

/// The protocol and ports that a rule matches, in IPv4 and IPv6 alike.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Service {
    Any,
    Tcp(PortRange),
    Udp(PortRange),
    Icmp,
    /// The number of any other IP protocol.
    Protocol(u8),
}

/// The IP protocols that a rule can give by name instead of `proto/NUMBER`.
const PROTOCOLS: [(&str, u8); 5] = [("gre", 47), ("esp", 50), ("ospf", 89), ("vrrp", 112), ("sctp", 132)];
/// The numbers that `proto/NUMBER` refuses. ICMP, TCP and UDP have their own words, IGMP needs no rule, and
/// switches skip IPv6's extension headers.
const RESERVED_PROTOCOLS: [u8; 9] = [0, 1, 2, 6, 17, 43, 44, 58, 60];

impl Service {
    /// IPsec's authentication header, which a switch matches only in IPv4.
    pub const AUTHENTICATION_HEADER: Self = Self::Protocol(51);
    /// What messages say about that.
    pub const HEADER_IS_SKIPPED: &str = "over IPv6, the rules for the protocol behind that header decide";

    /// Whether this service matches all traffic that `other` matches.
    pub fn contains(self, other: Self) -> bool {
        match (self, other) {
            (Self::Tcp(outer), Self::Tcp(inner)) | (Self::Udp(outer), Self::Udp(inner)) => {
                outer.contains(inner.first) && outer.contains(inner.last)
            }
            _ => self == Self::Any || self == other,
        }
    }

    fn numbered(number: &str) -> Result<Self, String> {
        let protocol = u16::read(number).and_then(|number| u8::try_from(number).ok());
        protocol.filter(|number| !RESERVED_PROTOCOLS.contains(number)).map(Self::Protocol).ok_or_else(|| {
            format!(
                "`proto/{number}` is not valid: expected a number up to 255 other than {RESERVED_PROTOCOLS:?}; \
                 write icmp, tcp and udp by name"
            )
        })
    }
}

impl FromStr for Service {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let lower = text.to_ascii_lowercase();
        let service = match (lower.as_str(), lower.split_once('/')) {
            ("any", _) => Some(Self::Any),
            ("icmp", _) => Some(Self::Icmp),
            ("tcp", _) => Some(Self::Tcp(PortRange::ALL)),
            ("udp", _) => Some(Self::Udp(PortRange::ALL)),
            (_, Some(("tcp", ports))) => PortRange::read(ports).map(Self::Tcp),
            (_, Some(("udp", ports))) => PortRange::read(ports).map(Self::Udp),
            (_, Some(("proto", number))) => return Self::numbered(number),
            _ => PROTOCOLS.iter().find(|(name, _)| *name == lower).map(|(_, number)| Self::Protocol(*number)),
        };
        service.ok_or_else(|| {
            format!(
                "`{text}` is not a protocol or port: expected any, icmp, tcp, udp, or ports up to 65535 as in \
                 tcp/22 and udp/8000-8099; or gre, esp, ospf, vrrp, sctp, or an IP protocol as in proto/115"
            )
        })
    }
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (protocol, ports) = match *self {
            Self::Any => ("any", PortRange::ALL),
            Self::Icmp => ("icmp", PortRange::ALL),
            Self::Tcp(ports) => ("tcp", ports),
            Self::Udp(ports) => ("udp", ports),
            Self::Protocol(number) => match PROTOCOLS.iter().find(|(_, known)| *known == number) {
                Some((name, _)) => (*name, PortRange::ALL),
                None => return write!(f, "proto/{number}"),
            },
        };
        match ports {
            PortRange::ALL => f.write_str(protocol),
            PortRange { first, last } if first == last => write!(f, "{protocol}/{first}"),
            PortRange { first, last } => write!(f, "{protocol}/{first}-{last}"),
        }
    }
}

text_form!(
    "Firewall",
    Service,
    "any, icmp, tcp, udp, ports as in tcp/22 and udp/8000-8099, or a protocol as in vrrp and proto/115."
);
