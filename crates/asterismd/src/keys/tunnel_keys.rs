//! The pre-shared keys of encrypted networks. They are derived from one secret of the cluster, and stored
//! only in the hosts' databases.
//!
//! The derivation is HKDF-Expand (RFC 5869 §2.3) with HMAC-SHA-256 and the ids of the two hosts. HKDF-Extract
//! is not needed, because the secret is random and as long as the hash. A pair has one key for all tunnel
//! types, because an IPsec daemon selects the key by the peer's address.

use asterism_model::{HostDiff, HostId, NetworkState, Protection, SealedSecret, SecretOwner, hex};
use asterism_ovsdb::{TunnelSecret, TunnelSecrets};
use openssl::{error::ErrorStack, hash::MessageDigest, pkey::PKey, rand::rand_bytes, sign::Signer};

use crate::keys::secrets::{ClusterKey, Keyring, Secret, SecretError};

/// A new secret, sealed for the log.
///
/// # Errors
/// OpenSSL has no randomness.
pub fn new_secret(key: &ClusterKey) -> Result<SealedSecret, SecretError> {
    let mut bytes = [0; 32];
    rand_bytes(&mut bytes)?;
    let text = hex::encode(&bytes);
    key.seal(SecretOwner::Tunnels, &Secret::new(text))
}

/// The cluster's secret, sealed and open.
///
/// # Errors
/// This controller can't open it.
pub fn open_secret<'a>(
    state: &'a NetworkState,
    keys: Option<&Keyring>,
) -> Result<(&'a SealedSecret, Secret), String> {
    let sealed = state.tunnel_secret().ok_or("the state has no secret for encrypted networks")?;
    let keys =
        keys.ok_or("this controller has no cluster key, which encrypted networks need: set `[secrets] key`")?;
    let secret = keys.open(SecretOwner::Tunnels, sealed).map_err(|error| {
        format!("the secret of encrypted networks can't be decrypted; `asterctl network rotate-keys` creates another: \
            {error}")
    })?;
    Ok((sealed, secret))
}

/// The keys of the carriers that a diff writes.
///
/// # Errors
/// This controller can't derive the keys; the text appears in the host's status.
pub fn secrets_for(
    diff: &HostDiff,
    state: &NetworkState,
    keys: Option<&Keyring>,
) -> Result<TunnelSecrets, String> {
    let carriers = diff.tunnels().filter(|tunnel| matches!(tunnel.protection, Protection::Carrier(_)));
    let mut peers = carriers.map(|tunnel| tunnel.peer).peekable();
    if peers.peek().is_none() {
        return Ok(TunnelSecrets::new());
    }
    let (sealed, secret) = open_secret(state, keys)?;
    peers
        .map(|peer| {
            let key = key_of(&secret, diff.host, peer).map_err(|error| error.to_string())?;
            Ok((peer, TunnelSecret::new(sealed.id(), &key)))
        })
        .collect()
}

/// Both hosts of a pair get the same key.
fn key_of(secret: &Secret, one: HostId, other: HostId) -> Result<[u8; 32], ErrorStack> {
    let (low, high) = (one.min(other), one.max(other));
    let secret = PKey::hmac(secret.expose().as_bytes())?;
    let mut signer = Signer::new(MessageDigest::sha256(), &secret)?;
    signer.update(b"asterism tunnel")?;
    signer.update(&low.0.to_be_bytes())?;
    signer.update(&high.0.to_be_bytes())?;
    // The number of the block.
    signer.update(&[1])?;
    let mut key = [0; 32];
    signer.sign(&mut key)?;
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ends_make_the_same_key_and_no_other_pair_does() {
        let secret = Secret::new("ab".repeat(32));
        let key = |one, other| key_of(&secret, HostId(one), HostId(other)).unwrap();
        assert_eq!(key(1, 2), key(2, 1));
        assert_ne!(key(1, 2), key(1, 3));
        assert_ne!(key(1, 2), key_of(&Secret::new("cd".repeat(32)), HostId(1), HostId(2)).unwrap());
    }
}
