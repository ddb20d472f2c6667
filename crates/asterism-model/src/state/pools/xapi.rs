//! The addresses of a pool's XAPI, and how it is authenticated.

use std::{collections::BTreeSet, fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{
    base::{address::is_authority, hex, id::XapiUuid},
    state::{
        Timestamp,
        cluster::secret::SealedSecret,
        networks::network::is_default,
        pools::{inventory::PoolInventory, pool_report::PoolAuthority},
    },
};

/// The source of a pool's list of hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Management {
    /// The operator adds and removes the hosts.
    #[default]
    Static,
    /// The pool's XAPI lists the hosts.
    Xapi(Box<XapiPool>),
}

/// A pool of XCP-ng or XenServer hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct XapiPool {
    /// `pool.uuid`. Another pool that answers at the same addresses is refused.
    pub uuid: XapiUuid,
    pub access: XapiAccess,
    /// The last inventory; absent until the pool was first read.
    #[serde(default, skip_serializing_if = "is_default")]
    pub inventory: Option<PoolInventory>,
    /// Whether the operator has removed the pool. Its hosts are then leaving, and the pool is deleted with
    /// the last of them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_leaving: bool,
    /// Whether the pool has ever carried a network. Since then its hosts may have rows of ours, and must
    /// accept our connections until the pool is removed. Recorded from feature level 2 on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_carried: bool,
    /// Which CA the pool's hosts trust. Absent until they were seen to trust the cluster's CA. Recorded from
    /// feature level 3 on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub authority: Option<PoolAuthority>,
    /// When the pool last refused the stored account; absent if it accepts the account. Recorded from feature
    /// level 3 on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub refused_at: Option<Timestamp>,
}

/// How to access a pool's XAPI: addresses, account, and how to verify it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct XapiAccess {
    /// The addresses for the first contact; never empty. The current addresses are stored with the hosts.
    pub addresses: BTreeSet<XapiAddress>,
    pub user: String,
    pub password: SealedSecret,
    pub trust: XapiTrust,
}

impl XapiAccess {
    /// Whether both have the same addresses, user and password. The trusted certificates may differ.
    pub fn is_same_way(&self, other: &Self) -> bool {
        self.addresses == other.addresses && self.user == other.user && self.password == other.password
    }
}

/// The URL of a host's XAPI: `https://HOST[:PORT]`, or `http://` if the operator allows it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct XapiAddress(String);

/// An invalid XAPI address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a XAPI address: expected https://HOST[:PORT] without a path, IPv6 in brackets")]
pub struct XapiAddressError(String);

impl XapiAddress {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the connection uses TLS.
    pub fn is_https(&self) -> bool {
        self.0.starts_with("https://")
    }

    /// `HOST`, `HOST:PORT` or `[IPv6]:PORT`.
    pub fn authority(&self) -> &str {
        self.0.split_once("://").map_or(self.0.as_str(), |(_, authority)| authority)
    }
}

impl FromStr for XapiAddress {
    type Err = XapiAddressError;

    /// An address without a scheme gets `https`.
    fn from_str(text: &str) -> Result<Self, XapiAddressError> {
        let error = || XapiAddressError(text.to_owned());
        let text = text.trim();
        let (scheme, authority) = text.split_once("://").unwrap_or(("https", text));
        let scheme = scheme.to_lowercase();
        let authority = authority.strip_suffix('/').unwrap_or(authority);
        if !matches!(scheme.as_str(), "https" | "http") || !is_authority(authority) {
            return Err(error());
        }
        Ok(Self(format!("{scheme}://{authority}")))
    }
}

impl fmt::Display for XapiAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for XapiAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// How the certificates of a pool's hosts are verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum XapiTrust {
    /// The hosts' certificates chain to one of these CAs (PEM).
    Authority(String),
    /// Only these certificates are trusted. Over a trusted session, the pool reports those of its other
    /// hosts.
    Fingerprints(BTreeSet<CertificateFingerprint>),
}

/// SHA-256 over a certificate's DER.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct CertificateFingerprint(pub [u8; 32]);

/// An invalid fingerprint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a fingerprint: expected the 32 bytes of a SHA-256 in hexadecimal, with or without colons"
)]
pub struct FingerprintError(String);

impl FromStr for CertificateFingerprint {
    type Err = FingerprintError;

    fn from_str(text: &str) -> Result<Self, FingerprintError> {
        let bytes = hex::decode(&text.replace(':', "")).and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or_else(|| FingerprintError(text.to_owned()))
    }
}

impl TryFrom<String> for CertificateFingerprint {
    type Error = FingerprintError;

    fn try_from(text: String) -> Result<Self, FingerprintError> {
        text.parse()
    }
}

impl From<CertificateFingerprint> for String {
    fn from(fingerprint: CertificateFingerprint) -> Self {
        fingerprint.to_string()
    }
}

impl fmt::Display for CertificateFingerprint {
    /// As `openssl x509 -fingerprint -sha256` prints it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, byte) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ":" };
            write!(f, "{separator}{byte:02X}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for CertificateFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
