//! Revoked certificates, and join tokens that have not expired (ADR 43).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{NetworkState, NodeId, Shared, Timestamp};

/// What the cluster keeps of a join token. The token itself can't be derived from it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredToken {
    /// The node that joins; `None` for the first admin.
    pub node: Option<NodeId>,
    pub expires: Timestamp,
    /// The holder's files, which only the token decrypts.
    pub secret: String,
    /// The random id of the attempt that has used the token. Only that attempt may ask again.
    pub used_by: Option<String>,
}

impl NetworkState {
    /// The ids of the public keys whose certificates are revoked.
    pub fn revoked_keys(&self) -> &Shared<BTreeSet<String>> {
        &self.revoked
    }

    /// `None` if the token is unknown or has expired, or its node was removed.
    pub fn token(&self, id: &str, now: Timestamp) -> Option<&StoredToken> {
        let token = self.tokens.get(id).filter(|token| now < token.expires)?;
        token.node.is_none_or(|node| !self.membership.retired().contains(&node)).then_some(token)
    }
}
