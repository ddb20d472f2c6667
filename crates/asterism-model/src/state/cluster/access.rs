//! Known and revoked certificates, and join tokens that have not expired (ADR 43, ADR 55).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    base::{id::NodeId, shared::Shared},
    state::{NetworkState, Timestamp, cluster::caller::AccessRole, networks::network::is_default},
};

/// A certificate that has called a controller, or was sent with a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownCertificate {
    /// The id of the certificate's public key. Revocation goes by this id.
    pub key_id: String,
    pub name: String,
    pub holder: CertificateHolder,
    /// The start of the certificate's validity.
    pub starts: Timestamp,
    /// The end of the certificate's validity.
    pub ends: Timestamp,
}

/// The holder of a certificate: a controller, or a caller with a role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CertificateHolder {
    Node(NodeId),
    Caller(AccessRole),
}

/// What the cluster keeps of a join token. The token itself can't be derived from it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredToken {
    /// The controller that joins; `None` for a person.
    pub node: Option<NodeId>,
    pub expires: Timestamp,
    /// The holder's files, which only the token decrypts.
    pub secret: String,
    /// The random id of the attempt that has used the token. Only that attempt may ask again.
    pub used_by: Option<String>,
    /// The certificate of the person who joins. Older versions have none for the first admin.
    #[serde(default, skip_serializing_if = "is_default")]
    pub person: Option<Box<KnownCertificate>>,
}

impl StoredToken {
    /// The name of the person who joins, if the token has their certificate.
    pub(crate) fn name(&self) -> Option<&String> {
        self.person.as_ref().map(|person| &person.name)
    }
}

impl NetworkState {
    /// The ids of the public keys whose certificates are revoked.
    pub fn revoked_keys(&self) -> &Shared<BTreeSet<String>> {
        &self.revoked
    }

    /// The known certificates, by the ids of their keys. Of several certificates for one key, only the one
    /// that expires last is kept.
    pub fn certificates(&self) -> &BTreeMap<String, KnownCertificate> {
        &self.certificates
    }

    /// Whether the state has this certificate, or one for the same key that lasts at least as long.
    pub fn knows_certificate(&self, certificate: &KnownCertificate) -> bool {
        self.certificates.get(&certificate.key_id).is_some_and(|known| known.ends >= certificate.ends)
    }

    /// A valid join token. `None` if the token is unknown or has expired, its node was removed, or its
    /// certificate is revoked.
    pub fn token(&self, id: &str, now: Timestamp) -> Option<&StoredToken> {
        let token = self.tokens.get(id).filter(|token| now < token.expires)?;
        let is_withdrawn = token.node.is_some_and(|node| self.membership.retired().contains(&node))
            || token.person.as_ref().is_some_and(|person| self.revoked.contains(&person.key_id));
        (!is_withdrawn).then_some(token)
    }
}
