//! The secret numbers from which the keys of new tunnels are made.
//!
//! A host accepts a tunnel's packet from anybody who has its peer's address and its key. A secret key makes a
//! blind sender try millions. It is no authentication: whoever sees one packet knows the key.

use sha2::{Digest as _, Sha256};

use crate::{
    base::id::NetworkId,
    state::{NetworkState, cluster::level::FeatureLevel, networks::bfd_address::BfdSecret},
};

/// The bits in each half of a [`SecretKey::number`].
const HALF: u32 = 10;
/// Four rounds make a Feistel network a strong pseudorandom permutation (Luby and Rackoff).
const ROUNDS: u8 = 4;

/// The secret parts of a network's keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SecretKey {
    /// The low 20 bits of each key. Ids that differ only in their low 20 bits never share it.
    pub number: u32,
    /// Chooses the range of the network's own key.
    pub choice: u32,
}

impl NetworkState {
    /// `None` while the cluster has no secret, or the upgrade is not finalized.
    pub fn secret_key(&self, network: NetworkId) -> Option<SecretKey> {
        let secret = self.bfd_secret.filter(|_| self.level >= FeatureLevel::SECRET_KEYS)?;
        Some(SecretKey::derive(secret, network))
    }
}

impl SecretKey {
    fn derive(secret: BfdSecret, NetworkId(id): NetworkId) -> Self {
        let hash = |round: u8, input: u32| {
            let hash = Sha256::new().chain_update(b"tunnel key").chain_update(secret.0).chain_update([round]);
            let [a, b, c, d, ..] = <[u8; 32]>::from(hash.chain_update(input.to_be_bytes()).finalize());
            u32::from_be_bytes([a, b, c, d])
        };
        let (mask, high) = ((1 << HALF) - 1, id >> (2 * HALF) << HALF);
        let (left, right) = (0..ROUNDS).fold((id >> HALF & mask, id & mask), |(left, right), round| {
            (right, left ^ (hash(round, high | right) & mask))
        });
        Self { number: left << HALF | right, choice: hash(ROUNDS, id) }
    }
}
