//! What can be tuned about the session with a host.

use std::{fmt::Debug, sync::Arc, time::Duration};

use asterism_model::{
    HostId,
    host_access::{HostKey, OtherKey},
};

use crate::{Admission, Backoff, codec::Limits, rpc::Liveness, tls::TlsConfig};

/// Decides whether the machine that answers is the host, before a session reads or writes anything.
pub trait KeyCheck: Debug + Send + Sync {
    /// # Errors
    /// The machine is another one.
    fn admit(&self, host: HostId, key: HostKey) -> Result<(), OtherKey>;
}

/// Settings of one host's session.
#[derive(Debug, Clone)]
pub struct SessionConfig {
    /// Needed for `ssl:` endpoints, unused for others.
    pub tls: Option<TlsConfig>,
    /// Without it, each certificate of the trusted CA counts as the host's.
    pub key_check: Option<Arc<dyn KeyCheck>>,
    /// For dialling and for the TLS handshake, each.
    pub connect_deadline: Duration,
    /// For the schema and for the first picture, each. Longer than a call: a big host has megabytes to send.
    pub picture_deadline: Duration,
    /// For a claim or a transaction, until it is sent and until its answer, each.
    pub call_deadline: Duration,
    pub liveness: Liveness,
    pub backoff: Backoff,
    /// The minimum interval between unrequested pictures, which limits the CPU time for a host whose BFD
    /// flaps. The effects of our own transactions are shown at once.
    pub picture_interval: Duration,
    pub limits: Limits,
    pub admission: Admission,
}

impl Default for SessionConfig {
    fn default() -> Self {
        Self {
            tls: None,
            key_check: None,
            connect_deadline: Duration::from_secs(5),
            picture_deadline: Duration::from_secs(30),
            call_deadline: Duration::from_secs(5),
            // A host that hangs is known within 10 s; an idle one costs one echo in 5 s, as with
            // ovsdb-server's own.
            liveness: Liveness {
                probe_interval: Duration::from_secs(5),
                probe_deadline: Duration::from_secs(5),
                follows_distance: true,
            },
            backoff: Backoff { first: Duration::from_millis(200), longest: Duration::from_secs(10) },
            picture_interval: Duration::from_millis(20),
            limits: Limits::default(),
            admission: Admission::for_threads(1),
        }
    }
}
