//! Versions of Open vSwitch, and the features that old ones lack.

use std::{fmt, str::FromStr};

/// The major and minor number of `Open_vSwitch.ovs_version`: `2.17.7` and `3.1.0-1` are 2.17 and 3.1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct OvsVersion(pub u32, pub u32);

/// The limitations of old versions of Open vSwitch, each with the first version that does not have it.
const LIMITATIONS: [(OvsVersion, &str); 4] = [
    // `Port.protected`. A change of this column also makes a switch forget the addresses learned on the port.
    (
        OvsVersion(2, 7),
        "no meshes; after a failure, frames to a VM that sends nothing may be lost for up to 5 minutes",
    ),
    // `options:egress_pkt_mark`.
    (OvsVersion(2, 8), "no encrypted networks"),
    // Interfaces of type `ip6gre`.
    (OvsVersion(2, 10), "no GRE over IPv6"),
    // No further feature is known to be missing, but no older version is tested.
    (OvsVersion::OLDEST, "not tested"),
];

impl OvsVersion {
    /// The oldest supported version. Older hosts work within their limits.
    pub const OLDEST: Self = Self(2, 13);

    /// Whether a bond can be told which member to use (`other_config:bond-primary`).
    pub fn has_bond_primary(self) -> bool {
        self >= Self(2, 14)
    }

    /// The limitations of this version, as text for operators; `None` if it is supported.
    pub fn shortcomings(self) -> Option<String> {
        let missing: Vec<&str> =
            LIMITATIONS.into_iter().filter(|(since, _)| self < *since).map(|(_, what)| what).collect();
        (!missing.is_empty()).then(|| format!("older than {}: {}", Self::OLDEST, missing.join("; ")))
    }
}

/// Fails for a text that does not begin with a number.
impl FromStr for OvsVersion {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut numbers = text.split(['.', '-', '+']).map_while(|number| number.parse().ok());
        let major = numbers.next().ok_or(())?;
        Ok(Self(major, numbers.next().unwrap_or_default()))
    }
}

impl fmt::Display for OvsVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}
