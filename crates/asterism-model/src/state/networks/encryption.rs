//! Encrypted networks: what a host needs for them, how tunnels are protected, and where the keys come from.
//!
//! IPsec encrypts everything that two hosts exchange with one tunnel type. It does not distinguish networks,
//! so a network has no key of its own. For each pair of hosts and tunnel type, a *carrier* tunnel holds the
//! key and transports no frames. The tunnels of encrypted networks are marked instead, and each host's guard
//! lets marked packets out only through IPsec.

use std::{fmt, str::FromStr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    base::{name::Name, text_map::ColumnValue},
    state::{
        cluster::secret::SealedSecret,
        networks::network::PrivateNetwork,
        pools::pool::{Datapath, Host},
    },
};

/// The key in `external_ids` of the root row by which a host reports an active guard.
pub const GUARD_KEY: &str = "asterism-guard";

/// The key in `external_ids` of the root row that contains the host's IPsec daemon and its version, with
/// underscores for spaces.
pub const DAEMON_KEY: &str = "asterism-ipsec";

/// The value of `options:egress_pkt_mark` of protected tunnels, which guards check. Hosts have it in their
/// installed firewall rules, so it must never change.
pub const GUARD_MARK: u32 = 0xa57e;

/// The most bytes that ESP adds to a packet (RFC 4303 §2, RFC 4106 §4): 8 of header, 8 of nonce, up to 3 of
/// padding, 2 of trailer, and the 16 of AES-GCM's tag.
pub(crate) const ESP_OVERHEAD: u16 = 8 + 8 + 3 + 2 + 16;

/// The state of a host's IPsec guard, as its database last showed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Guard {
    #[default]
    Absent,
    Present,
    /// The guard is active, but the host has an incomplete certificate. Its IPsec monitor then accepts
    /// neither keys nor names.
    #[strum(to_string = "present, with an incomplete certificate")]
    PartialCertificate,
}

/// A host's IPsec daemon with its version, as the daemon reports it. The daemons differ in how they accept
/// new keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct IpsecDaemon(String);

impl IpsecDaemon {
    /// Parses the value of a host's [`DAEMON_KEY`].
    pub fn reported(text: &str) -> Self {
        Self(text.replace('_', " "))
    }

    pub fn is_strongswan(&self) -> bool {
        self.0.to_lowercase().contains("strongswan")
    }

    pub fn is_libreswan(&self) -> bool {
        self.0.to_lowercase().contains("libreswan")
    }
}

impl fmt::Display for IpsecDaemon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// How the hosts of an encrypted network authenticate each other (RFC 7296 §2.15).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Authentication {
    /// Pre-shared keys, one for each pair of hosts, managed by the controllers.
    #[default]
    Keys,
    /// Certificates that you have installed on the hosts (cluster-config/host).
    Certificates,
}

/// Why a host can't be in an encrypted network, and the fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum EncryptionObstacle {
    /// The host's tunnels leave the switch without passing the kernel.
    #[error("its bridges run in userspace, which bypasses IPsec; it needs the datapath `system`")]
    Datapath,
    #[error(
        "it reports no active IPsec guard; install IPsec and the guard (`cluster-config/host/README.md`)"
    )]
    Guard,
    #[error(
        "its IPsec certificate settings are incomplete, which also disables keys; in table Open_vSwitch, set \
         `other_config:certificate`, `private_key`, `ca_cert` and `external_ids:system-id`, or remove the first \
         three"
    )]
    PartialCertificate,
    /// The network authenticates with certificates, and the host has none.
    #[error("it has no certificate for IPsec; install one (`cluster-config/host/README.md`)")]
    NoCertificate,
    /// The network authenticates with keys, and the host has a certificate.
    #[error(
        "it has a certificate for IPsec, so it accepts no keys; when all hosts of the network have one, run \
         `asterctl network update NETWORK --authentication certificates`"
    )]
    Certificate,
}

impl Host {
    /// How the host authenticates; `None` if it can't join encrypted networks. Open vSwitch's IPsec monitor
    /// refuses keys as soon as a host has a certificate (ovs-monitor-ipsec).
    pub fn authentication(&self) -> Option<Authentication> {
        let by = if self.certificate.is_some() { Authentication::Certificates } else { Authentication::Keys };
        self.encryption_obstacle().is_none().then_some(by)
    }

    /// The reason why the host can't join any encrypted network, if there is one.
    pub fn encryption_obstacle(&self) -> Option<EncryptionObstacle> {
        match (self.datapath, self.guard) {
            (Datapath::Netdev, _) => Some(EncryptionObstacle::Datapath),
            (Datapath::System, Guard::Absent) => Some(EncryptionObstacle::Guard),
            (Datapath::System, Guard::PartialCertificate) => Some(EncryptionObstacle::PartialCertificate),
            (Datapath::System, Guard::Present) => None,
        }
    }
}

impl PrivateNetwork {
    /// How the network's hosts authenticate; `None` if it is not encrypted.
    pub fn ipsec(&self) -> Option<Authentication> {
        self.is_encrypted.then_some(self.authentication)
    }

    /// Why encryption keeps a host out of the network.
    pub fn obstacle_on(&self, host: &Host) -> Option<EncryptionObstacle> {
        let wanted = self.ipsec()?;
        host.encryption_obstacle().or(match (wanted, &host.certificate) {
            (Authentication::Keys, None) | (Authentication::Certificates, Some(_)) => None,
            (Authentication::Keys, Some(_)) => Some(EncryptionObstacle::Certificate),
            (Authentication::Certificates, None) => Some(EncryptionObstacle::NoCertificate),
        })
    }
}

/// How a tunnel's packets are encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Protection {
    /// Packets are not encrypted.
    #[default]
    None,
    /// Packets are marked, and leave the host only through IPsec.
    Marked,
    /// A carrier, which transports no frames. It makes the host's IPsec daemon encrypt all tunnels of its
    /// type to that peer, with a key derived from this secret.
    Carrier(SecretId),
    /// A carrier that authenticates with certificates; the peer's certificate has this name.
    Certified(Name),
}

/// Identifies one of the secrets that a cluster has had, without revealing it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SecretId(pub u64);

impl fmt::Display for SecretId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for SecretId {
    type Err = String;

    /// Accepts only the form that `Display` writes.
    fn from_str(text: &str) -> Result<Self, String> {
        let id = u64::from_str_radix(text, 16).map(Self).ok().filter(|id| id.to_string() == text);
        id.ok_or_else(|| format!("`{text}` is not a secret id: expected 16 hexadecimal digits"))
    }
}

impl fmt::Debug for SecretId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "secret {self}")
    }
}

impl SealedSecret {
    /// Derived from the random nonce of its encryption, which differs for each new secret.
    pub fn id(&self) -> SecretId {
        self.sealed.get(..16).and_then(|digits| digits.parse().ok()).unwrap_or(SecretId(0))
    }
}

impl ColumnValue for SecretId {}
