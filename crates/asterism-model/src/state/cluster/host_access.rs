//! Who may control the hosts, and which machine counts as each host (ADR 65).
//!
//! Open vSwitch obeys every certificate of the CA that it trusts, and knows no revocations. Only a new CA
//! therefore locks out a former controller. In the other direction, a CA vouches for all hosts alike, so the
//! cluster tells them apart by their keys.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    base::endpoint::OvsdbEndpoint,
    base::id::{HostId, NodeId},
    state::{
        NetworkState,
        cluster::secret::SealedSecret,
        networks::network::is_default,
        pools::{pool::Host, xapi::CertificateFingerprint},
    },
};

/// What the cluster stores about TLS between controllers and hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostAccess {
    /// The key that each host of a static pool showed at its first contact.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keys: BTreeMap<HostId, HostKey>,
    /// The latest replacement of the CA that hosts trust.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replacement: Option<HostCaReplacement>,
    /// The controllers that were removed before that replacement.
    #[serde(default, skip_serializing_if = "is_default")]
    pub locked_out: BTreeSet<NodeId>,
    /// The hosts that were seen to refuse the former CAs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub refusing: BTreeSet<HostId>,
}

/// The SHA-256 of a host's public key, and that of its issuer's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostKey {
    pub own: CertificateFingerprint,
    pub issuer: CertificateFingerprint,
}

/// The controllers' identity toward hosts under a new CA. It replaces the files of `[ovsdb.tls]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostCaReplacement {
    /// The fingerprint of the new CA.
    pub authority: CertificateFingerprint,
    /// The private key and the certificates, as one PEM text.
    pub secret: SealedSecret,
}

/// A leader's report about TLS with hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostAccessReport {
    /// The epoch of the leader that reports.
    pub epoch: u64,
    /// The keys that hosts have shown.
    pub keys: BTreeMap<HostId, HostKey>,
    /// The hosts that refuse the CAs before this one.
    pub refusing: Option<(CertificateFingerprint, BTreeSet<HostId>)>,
    /// The hosts that accept a former CA again, as after a restore of their disks.
    #[serde(default, skip_serializing_if = "is_default")]
    pub relapsed: BTreeSet<HostId>,
}

/// A machine at a host's address that has another key than that host.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OtherKey {
    #[error("the machine at this address has the key of {0}")]
    OfHost(String),
    #[error("the machine at this address has another key than at its first contact")]
    Unknown,
}

impl NetworkState {
    pub fn host_access(&self) -> &HostAccess {
        &self.host_access
    }

    /// Checks that a machine with this key is the host. A new key counts only if its CA is new too, since an
    /// operator has then changed that.
    ///
    /// # Errors
    /// The machine is another one.
    pub fn require_key_of(&self, host: HostId, shown: HostKey) -> Result<(), OtherKey> {
        let keys = &self.host_access.keys;
        let Some(known) = keys.get(&host).filter(|known| known.own != shown.own) else { return Ok(()) };
        match keys.iter().find(|(_, key)| key.own == shown.own) {
            Some((owner, _)) => Err(OtherKey::OfHost(self.host_label(*owner))),
            None if known.issuer == shown.issuer => Err(OtherKey::Unknown),
            None => Ok(()),
        }
    }

    /// The hosts that accept controllers by their certificate. Those of an XCP-ng pool listen only once it
    /// has a network.
    pub fn hosts_with_tls(&self) -> impl Iterator<Item = &Host> {
        self.hosts.values().filter(|host| {
            matches!(host.ovsdb, OvsdbEndpoint::Ssl(_))
                && (host.xapi.is_none() || self.networks_in(host.pool).next().is_some())
        })
    }

    /// The hosts that may still obey a certificate of a replaced CA.
    pub fn hosts_trusting_former_ca(&self) -> impl Iterator<Item = &Host> {
        let HostAccess { replacement, refusing, .. } = self.host_access();
        self.hosts_with_tls().filter(|host| replacement.is_some() && !refusing.contains(&host.id))
    }

    /// The removed controllers that had the key which hosts obey now.
    pub fn removed_with_host_key(&self) -> impl Iterator<Item = NodeId> {
        self.membership.retired().difference(&self.host_access.locked_out).copied()
    }
}
