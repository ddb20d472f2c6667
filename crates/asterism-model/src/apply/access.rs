//! Revokes certificates, and issues and uses join tokens.

use super::Applied;
use crate::{Effect, EventKind, NetworkState, Refusal, StoredToken, Timestamp, membership::MAX_INVITED};

/// Revocations are kept for ever, since a key can have several certificates.
const MAX_REVOKED: usize = 10_000;
/// How long the user of a token may ask again, after a lost answer.
const RETRY_MS: u64 = 120_000;

impl NetworkState {
    pub(super) fn revoke_certificate(&mut self, name: &str, key_id: &str) -> Applied {
        if !self.revoked.contains(key_id) {
            if self.revoked.len() >= MAX_REVOKED {
                return Err(Refusal::TooMany { what: "revoked certificates".into(), limit: MAX_REVOKED });
            }
            self.revoked.insert(key_id.into());
            self.record(EventKind::CertificateRevoked { name: name.into(), key_id: key_id.into() });
        }
        Ok(Effect::Done)
    }

    /// It replaces an earlier token for the same holder. A repeated command leaves a used token used.
    pub(super) fn issue_token(&mut self, id: &str, token: &StoredToken) -> Applied {
        if !self.tokens.contains_key(id) {
            if self.tokens.values().filter(|other| other.node != token.node).count() >= MAX_INVITED {
                return Err(Refusal::TooMany { what: "join tokens".into(), limit: MAX_INVITED });
            }
            self.tokens.retain(|_, other| other.node != token.node);
            self.tokens.insert(id.into(), token.clone());
        }
        Ok(Effect::Done)
    }

    /// The first attempt wins. The proposer reads from the state which one that was.
    pub(super) fn use_token(&mut self, id: &str, attempt: &str, now: Timestamp) -> Effect {
        if let Some(token) = self.tokens.get_mut(id).filter(|token| token.used_by.is_none()) {
            token.used_by = Some(attempt.into());
            token.expires = Timestamp(now.0.saturating_add(RETRY_MS));
            let node = token.node;
            self.record(EventKind::TokenUsed { node });
        }
        Effect::Done
    }

    /// `now` is the leader's time. The state's own clock may have run ahead.
    pub(super) fn expire_tokens(&mut self, now: Timestamp) {
        if self.tokens.values().any(|token| token.expires <= now) {
            self.tokens.retain(|_, token| now < token.expires);
        }
    }
}
