//! The caller of a request: the holder of a certificate, with a role.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The permissions of a certificate's holder. Each role includes the earlier roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[derive(strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case", const_into_str)]
pub enum AccessRole {
    /// May read, but not change.
    Viewer,
    /// Changes pools, hosts, networks and settings.
    Operator,
    /// Changes the cluster itself: its controllers, or its state as a whole.
    Admin,
}

impl AccessRole {
    /// All roles, ordered from the fewest permissions to the most.
    pub const ALL: [Self; 3] = [Self::Viewer, Self::Operator, Self::Admin];

    /// The DNS name of the role in a certificate.
    pub fn dns_name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer.asterism",
            Self::Operator => "operator.asterism",
            Self::Admin => "admin.asterism",
        }
    }
}

impl std::str::FromStr for AccessRole {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|role| role.into_str() == text);
        found.ok_or_else(|| format!("`{text}` is not a role: expected viewer, operator or admin"))
    }
}

/// The sender of a request, as identified by the first controller that received it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    /// The common name in the certificate.
    pub name: String,
    pub role: AccessRole,
    /// The address that the call came from, without its port.
    pub from: String,
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}) from {}", self.name, self.role, self.from)
    }
}
