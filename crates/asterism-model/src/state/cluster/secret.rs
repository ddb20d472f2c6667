//! Secrets in the replicated state. They are encrypted with the cluster key, which is never in the log.
//!
//! The daemon encrypts and decrypts them (`asterismd/src/keys/secrets.rs`). The state knows the owner and the
//! key of each. **A new kind of secret** needs a variant of [`SecretOwner`] and a line in
//! [`NetworkState::secrets`] and in `secrets_mut`; key rotation then covers it.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    base::id::XapiUuid,
    state::{NetworkState, pools::xapi::Management},
};

/// An encrypted secret, as stored in the log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSecret {
    /// The id of the cluster key that decrypts the secret.
    pub key: String,
    /// Nonce, ciphertext and tag, in hexadecimal.
    pub sealed: String,
}

impl fmt::Debug for SealedSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sealed with {}", self.key)
    }
}

/// The owner and purpose of a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SecretOwner {
    /// The password for the XAPI of the pool with this uuid.
    XapiPassword(XapiUuid),
    /// The secret from which the keys of encrypted networks are derived.
    Tunnels,
    /// The URL of a webhook.
    Webhook,
    /// The key that controllers show to hosts.
    Hosts,
}

impl SecretOwner {
    /// The associated data of the encryption. A secret that is copied to another owner can't be decrypted.
    ///
    /// The data is unique for each owner. A pool's password has only the 16 bytes of the uuid, as in the
    /// first version. Every other kind is longer, and begins with its name and a zero.
    pub fn authenticated(self) -> Vec<u8> {
        match self {
            Self::XapiPassword(pool) => pool.0.to_be_bytes().to_vec(),
            Self::Tunnels => b"tunnels of encrypted networks\0".to_vec(),
            Self::Webhook => b"the URL of a webhook\0".to_vec(),
            Self::Hosts => b"the key toward hosts\0".to_vec(),
        }
    }
}

/// A secret before and after a rotation of the cluster key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReencryptedSecret {
    pub before: SealedSecret,
    pub after: SealedSecret,
}

impl NetworkState {
    /// The id of the cluster key that encrypts the secrets. `None` until a key is chosen.
    pub fn secrets_key(&self) -> Option<&str> {
        self.secrets_key.as_deref()
    }

    /// All secrets in the state, each with its owner.
    pub fn secrets(&self) -> impl Iterator<Item = (SecretOwner, &SealedSecret)> {
        let pools = self.pools.values().filter_map(|pool| pool.xapi());
        let passwords = pools.map(|xapi| (SecretOwner::XapiPassword(xapi.uuid), &xapi.access.password));
        let urls = self.webhooks.values().map(|it| (SecretOwner::Webhook, &it.receiver.secret));
        let tunnels = self.tunnel_secret.as_ref().map(|secret| (SecretOwner::Tunnels, secret));
        let hosts = self.host_access.replacement.as_ref().map(|it| (SecretOwner::Hosts, &it.secret));
        passwords.chain(urls).chain(tunnels).chain(hosts)
    }

    pub(crate) fn secrets_mut(&mut self) -> impl Iterator<Item = &mut SealedSecret> {
        let pools = self.pools.values_mut().filter_map(|pool| match &mut pool.management {
            Management::Xapi(xapi) => Some(xapi),
            Management::Static => None,
        });
        let urls = self.webhooks.values_mut().map(|it| &mut it.receiver.secret);
        let hosts = self.host_access.replacement.as_mut().map(|it| &mut it.secret);
        pools
            .map(|xapi| &mut xapi.access.password)
            .chain(urls)
            .chain(self.tunnel_secret.as_mut())
            .chain(hosts)
    }
}
