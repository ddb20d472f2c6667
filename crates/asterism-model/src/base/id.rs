//! Typed ids.
//!
//! `apply` allocates these integers and never reuses them. A row on a host, a log line or an event with an id
//! therefore can't refer to a later object with the same name.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// Declares an integer id. `Debug` and `Display` write a letter before the number, as in `h3`; `shown with`
/// gives `Display` another prefix.
macro_rules! id {
    ($(#[$doc:meta])* $name:ident($inner:ty), $letter:literal) => {
        id!($(#[$doc])* $name($inner), $letter, shown with $letter);
    };
    ($(#[$doc:meta])* $name:ident($inner:ty), $letter:literal, shown with $prefix:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($prefix, "{}"), self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($letter, "{}"), self.0)
            }
        }
    };
}

id!(
    /// A pool of hosts.
    PoolId(u32), "p"
);
id!(
    /// A hypervisor host, unique over all pools.
    HostId(u32), "h"
);
id!(
    /// A private network.
    NetworkId(u32), "n"
);
id!(
    /// A controller. The operator chooses the id in the controller's configuration, and the id of a removed
    /// controller is never used again. Messages show the bare number, which is what commands take.
    NodeId(u64), "c", shown with ""
);
id!(
    /// A client's session, within which a request is applied once.
    SessionId(u64), "s"
);

/// The id of a cluster, random, created by `cluster init`. It is part of each host's fence, so that two
/// clusters with the same name can't overwrite each other's hosts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub u128);

/// The random id of one controller's data directory, created at the controller's first start. A directory
/// that was lost and created again has another id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirectoryId(pub u128);

/// The `_uuid` of an OVSDB row (RFC 7047 §3.1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RowUuid(pub u128);

/// The `uuid` of an object in a pool's XAPI. Unlike XAPI's references, it stays the same after a restore or a
/// host's move.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct XapiUuid(pub u128);

/// An invalid id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not a {kind}: expected {expected}")]
pub struct IdError {
    text: String,
    kind: &'static str,
    expected: &'static str,
}

/// Implements `Display` and `FromStr` for an id that is written as 32 hexadecimal digits.
macro_rules! hex {
    ($name:ident, $kind:literal) => {
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:032x}", self.0)
            }
        }

        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, IdError> {
                parse_hex(text).map(Self).ok_or_else(|| IdError {
                    text: text.to_owned(),
                    kind: $kind,
                    expected: "32 hexadecimal digits",
                })
            }
        }
    };
}

hex!(ClusterId, "cluster id");
hex!(DirectoryId, "directory id");

/// Implements `Display` and `FromStr` for an id that is written as a UUID (RFC 9562 §4).
macro_rules! uuid {
    ($name:ident, $kind:literal) => {
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let hex = format!("{:032x}", self.0);
                write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
            }
        }

        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, IdError> {
                parse_uuid(text).map(Self).ok_or_else(|| IdError {
                    text: text.to_owned(),
                    kind: $kind,
                    expected: "8-4-4-4-12 hexadecimal digits",
                })
            }
        }
    };
}

uuid!(RowUuid, "row uuid");
uuid!(XapiUuid, "XAPI uuid");

fn parse_uuid(text: &str) -> Option<u128> {
    let bytes: &[u8; 36] = text.as_bytes().try_into().ok()?;
    bytes.iter().enumerate().try_fold(0, |value, (place, byte)| match place {
        8 | 13 | 18 | 23 => (*byte == b'-').then_some(value),
        _ => Some(value << 4 | u128::from(char::from(*byte).to_digit(16)?)),
    })
}

/// `None` unless the text is exactly 32 hexadecimal digits.
fn parse_hex(text: &str) -> Option<u128> {
    if text.len() != 32 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    u128::from_str_radix(text, 16).ok()
}

/// Implements `Debug` and serialization through an id's text form.
macro_rules! as_text {
    ($name:ident) => {
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{self}")
            }
        }

        impl Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
            }
        }
    };
}

as_text!(ClusterId);
as_text!(DirectoryId);
as_text!(RowUuid);
as_text!(XapiUuid);
