//! How a lane reaches its host.

use asterism_model::{CertificateFingerprint, Host, NetworkState, OvsdbEndpoint, Pool, XapiTrust};

use super::Lane;
use crate::{base::tick::Tick, evidence::SessionEvidence};

/// The endpoint of a host's OVSDB, and what identifies the host. A change of these needs a new session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostAccess {
    pub endpoint: OvsdbEndpoint,
    pub certificate: Option<CertificateFingerprint>,
    /// The CA that identifies the host, if its pool does not list the host's certificate.
    pub authority: Option<String>,
}

impl HostAccess {
    pub fn of(host: &Host, state: &NetworkState) -> Self {
        let certificate = host.xapi.as_ref().and_then(|xapi| xapi.fingerprint);
        let pool = state.pools().get(&host.pool).filter(|_| certificate.is_none());
        let authority = match pool.and_then(Pool::xapi).map(|xapi| &xapi.access.trust) {
            Some(XapiTrust::Authority(pem)) => Some(pem.clone()),
            Some(XapiTrust::Fingerprints(_)) | None => None,
        };
        Self { endpoint: host.ovsdb.clone(), certificate, authority }
    }
}

impl Lane {
    /// Follows the host's record in the state. Returns whether the lane needs a new session.
    pub fn follow_record(&mut self, host: &Host, access: HostAccess, now: Tick) -> bool {
        self.pool_service.follow(host, now);
        self.evidence.is_down_in_pool =
            host.xapi.as_ref().is_some_and(|xapi| xapi.is_listed && !xapi.is_live);
        std::mem::replace(&mut self.access, access) != self.access
    }

    /// Restarts the wait for a host that this leader has not reached yet.
    pub fn await_from(&mut self, now: Tick) {
        if let SessionEvidence::Awaited { since, .. } = &mut self.evidence.session {
            *since = now;
        }
    }

    /// Prepares a new session, and returns the endpoint for it.
    pub fn reconnect(&mut self) -> OvsdbEndpoint {
        // No attempt has failed yet, so `--wait` must not skip the host as unreachable.
        self.last_error = None;
        self.access.endpoint.clone()
    }

    pub fn report_overdue(&mut self, what: &str) {
        self.last_error = Some(format!("{what} is overdue"));
    }
}
