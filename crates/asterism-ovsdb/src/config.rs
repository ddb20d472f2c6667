//! What can be tuned about the session with a host.

use std::time::Duration;

use crate::{Admission, Backoff, codec::Limits, rpc::Liveness, tls::TlsConfig};

/// Settings of one host's session.
#[derive(Debug, Clone)]
pub struct SessionConfig {
    /// Needed for `ssl:` endpoints, unused for others.
    pub tls: Option<TlsConfig>,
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
