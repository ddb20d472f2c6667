//! Clients for the admin services of the other controllers.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use asterism_api::{
    ApiError, Security,
    client::{self, Channel},
    v1,
};
use asterism_raft::Peer;

/// Connections to the admin services of the other controllers, created on demand.
#[derive(Clone)]
pub struct PeerClients {
    connections: Arc<Mutex<Connections>>,
}

struct Connections {
    security: Security,
    /// By address. A channel reconnects by itself.
    channels: BTreeMap<String, Channel>,
}

impl PeerClients {
    pub fn new(security: Security) -> Self {
        Self { connections: Arc::new(Mutex::new(Connections { security, channels: BTreeMap::new() })) }
    }

    /// Uses other certificates for new calls; calls in progress continue.
    pub fn update_credentials(&self, security: Security) {
        let channels = BTreeMap::new();
        *self.lock() = Connections { security, channels };
    }

    fn lock(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// # Errors
    /// The peer's address is malformed.
    pub fn admin(&self, peer: &Peer) -> Result<v1::AdminClient<Channel>, ApiError> {
        let mut connections = self.lock();
        let channel = match connections.channels.get(&peer.address) {
            Some(channel) => channel.clone(),
            None => {
                let endpoint = connections
                    .security
                    .endpoint(&peer.address)
                    .map_err(|failure| ApiError::Internal(format!("address of {peer}: {failure}")))?;
                let channel = client::channel(endpoint.connect_lazy());
                connections.channels.insert(peer.address.clone(), channel.clone());
                channel
            }
        };
        Ok(client::admin(channel))
    }
}
