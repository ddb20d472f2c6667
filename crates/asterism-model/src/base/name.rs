//! The names that operators give to pools, hosts, networks and transports.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::base::id::{HostId, PoolId, XapiUuid};

/// The longest name, in bytes. A DNS label has the same limit, so a host's name fits anywhere.
const MAX_NAME_BYTES: usize = 63;

/// A text that cannot be a name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a name: expected 1 to 63 of the letters a to z and A to Z, digits, `.`, `_` and `-`, beginning with a letter or digit"
)]
pub struct NameError(String);

macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(String);

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = NameError;

            fn from_str(text: &str) -> Result<Self, NameError> {
                Self::try_from(text.to_owned())
            }
        }

        impl TryFrom<String> for $name {
            type Error = NameError;

            fn try_from(text: String) -> Result<Self, NameError> {
                if is_valid(&text) { Ok(Self(text)) } else { Err(NameError(text)) }
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", self.0)
            }
        }
    };
}

name!(
    /// The name of a pool, a host or a network: 1 to 63 bytes of `[A-Za-z0-9._-]`, beginning with a letter or
    /// digit.
    Name
);
name!(
    /// The name of a transport: the same on every host whose NIC, bond or VLAN reaches the same underlay
    /// network, whatever the device is called there. Spelt like a [`Name`].
    TransportName
);

impl Name {
    /// Appends a number, as in `host-2`. The name is cut first if the result would be too long.
    #[must_use]
    pub fn numbered(&self, number: u32) -> Self {
        self.ending_in(&format!("-{number}"))
    }

    /// Appends the start of a uuid in the same way, to tell apart hosts of one label.
    #[must_use]
    pub fn with_uuid(&self, uuid: XapiUuid) -> Self {
        self.ending_in(&format!("-{:.8}", uuid.to_string()))
    }

    fn ending_in(&self, end: &str) -> Self {
        // Names are ASCII, and can be cut anywhere.
        let kept = self.0.len().min(MAX_NAME_BYTES - end.len());
        Self(format!("{}{end}", &self.0[..kept]))
    }
}

impl From<HostId> for Name {
    /// The placeholder name of a forgotten host.
    fn from(id: HostId) -> Self {
        // An id is written as a letter and digits, which is a valid name.
        Self(id.to_string())
    }
}

impl From<PoolId> for Name {
    /// The placeholder name of a removed pool.
    fn from(id: PoolId) -> Self {
        Self(id.to_string())
    }
}

fn is_valid(text: &str) -> bool {
    text.len() <= MAX_NAME_BYTES
        && text.bytes().next().is_some_and(|first| first.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}
