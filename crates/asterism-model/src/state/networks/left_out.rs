//! Hosts of a network's pools that are not in the network, and why.

use crate::{
    base::name::TransportName,
    state::{
        networks::{encryption::EncryptionObstacle, network::PrivateNetwork},
        pools::pool::Host,
    },
};

/// Why a host in one of a network's pools does not get the network's bridge.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LeftOut {
    /// The pool's XAPI lists the host without an address on this transport. Static hosts without one are
    /// refused.
    #[error("it has no address on {0}")]
    NoAddress(TransportName),
    /// The network is encrypted, and the host can't encrypt it.
    #[error(transparent)]
    NotEncrypting(EncryptionObstacle),
}

impl PrivateNetwork {
    /// Why the host is excluded from the network. `None` if it takes part, is leaving, or is in another pool.
    pub fn left_out(&self, host: &Host) -> Option<LeftOut> {
        let attachment = self.pools.get(&host.pool).filter(|_| host.is_participant())?;
        if !host.transports.contains_key(&attachment.transport) {
            return Some(LeftOut::NoAddress(attachment.transport.clone()));
        }
        self.obstacle_on(host).map(LeftOut::NotEncrypting)
    }
}
