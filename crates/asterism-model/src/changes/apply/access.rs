//! Records and revokes certificates, and issues and uses join tokens.

use super::ApplyResult;
use crate::state::{
    NetworkState, Timestamp,
    cluster::{
        access::{KnownCertificate, StoredToken},
        membership::MAX_INVITED,
    },
    records::event::EventKind,
    requests::{command::Effect, refusal::Refusal},
};

/// The most revoked keys; further revocations are refused. Revocations are kept for ever, since a key can
/// have several certificates, so only this limit bounds their share of the state.
const MAX_REVOKED_KEYS: usize = 10_000;
/// The most certificates that the state lists. Beyond this, the certificate that expires first is forgotten.
/// A higher limit would allow larger snapshots.
const MAX_KNOWN_CERTIFICATES: usize = 2000;
/// How long the user of a token may ask again after a lost answer, in milliseconds. After a shorter time, a
/// slow retry would need a new token. A longer time would keep the holder's encrypted files in the state for
/// longer.
const TOKEN_RETRY_MS: u64 = 120_000;

impl NetworkState {
    pub(super) fn record_certificate(&mut self, certificate: &KnownCertificate) -> Effect {
        if !self.knows_certificate(certificate) {
            self.certificates.insert(certificate.key_id.clone(), certificate.clone());
        }
        if self.certificates.len() > MAX_KNOWN_CERTIFICATES
            && let Some(first) = self.certificates.values().min_by_key(|it| it.ends).cloned()
        {
            self.certificates.remove(&first.key_id);
        }
        Effect::Done
    }

    pub(super) fn revoke_certificate(&mut self, name: &str, key_id: &str) -> ApplyResult {
        if !self.revoked.contains(key_id) {
            if self.revoked.len() >= MAX_REVOKED_KEYS {
                return Err(Refusal::TooMany {
                    what: "revoked certificates".into(),
                    limit: MAX_REVOKED_KEYS,
                });
            }
            self.revoked.insert(key_id.into());
            self.record_event(EventKind::CertificateRevoked { name: name.into(), key_id: key_id.into() });
        }
        Ok(Effect::Done)
    }

    /// Stores a token, which replaces an earlier token for the same holder. A repeated command leaves a used
    /// token used.
    pub(super) fn issue_token(&mut self, id: &str, token: &StoredToken) -> ApplyResult {
        if !self.tokens.contains_key(id) {
            let stays = |other: &StoredToken| (other.node, other.name()) != (token.node, token.name());
            // People and controllers are counted apart, so that a controller can always be replaced.
            let of_kind =
                self.tokens.values().filter(|other| other.name().is_some() == token.name().is_some());
            if of_kind.filter(|other| stays(other)).count() >= MAX_INVITED {
                return Err(Refusal::TooMany { what: "join tokens".into(), limit: MAX_INVITED });
            }
            self.tokens.retain(|_, other| stays(other));
            self.tokens.insert(id.into(), token.clone());
            if let Some(person) = &token.person {
                self.record_certificate(person);
            }
        }
        Ok(Effect::Done)
    }

    /// Marks a token as used. The first attempt wins, and the proposer reads from the state which one that
    /// was.
    pub(super) fn use_token(&mut self, id: &str, attempt: &str, now: Timestamp) -> Effect {
        if let Some(token) = self.tokens.get_mut(id).filter(|token| token.used_by.is_none()) {
            token.used_by = Some(attempt.into());
            token.expires = Timestamp(now.0.saturating_add(TOKEN_RETRY_MS));
            let (node, name) = (token.node, token.name().cloned());
            self.record_event(EventKind::TokenUsed { node, name });
        }
        Effect::Done
    }

    /// Removes the tokens that have expired at `now`, the leader's time. The state's own clock may have run
    /// ahead.
    pub(super) fn expire_tokens(&mut self, now: Timestamp) {
        if self.tokens.values().any(|token| token.expires <= now) {
            self.tokens.retain(|_, token| now < token.expires);
        }
    }
}
