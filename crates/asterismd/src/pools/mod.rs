//! This controller's access to XCP-ng pools: passwords, certificates and error messages.
//!
//! [`PoolAccess`] builds the XAPI client's configuration from the state and this node's files. [`survey`]
//! examines a pool once, [`preflight`] evaluates the result, and `problem` explains failures to operators.
//! [`crate::leader`] changes the pools.

pub mod hazards;
mod ports;
pub mod preflight;
mod problem;
mod survey;

use std::{
    collections::BTreeSet,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use asterism_api::convert::TrustRequest;
use asterism_model::{
    CertificateFingerprint, Host, NetworkState, NodeId, OvsdbEndpoint, Pool, SecretOwner, Timestamp,
    XapiAddress, XapiPool, XapiTrust, XapiUuid,
};
use asterism_xapi::{Trust, XapiConfig};

use crate::keys::{
    credentials::HostIdentity,
    secrets::{Keyring, Secret, SecretError},
};

pub use ports::{Port, probe};
pub use problem::{api_error, no_cluster_key};
pub use survey::{survey, survey_to_proto};

/// This node's keys and certificate for XCP-ng pools.
#[derive(Debug, Clone)]
pub struct PoolAccess {
    pub node: NodeId,
    /// Shared by all copies, since it can be renewed.
    own: Arc<Mutex<Own>>,
}

#[derive(Debug)]
struct Own {
    /// Open the pools' passwords; the same on all controllers.
    keys: Option<Keyring>,
    /// The client certificate for hosts, which their OVSDBs require.
    identity: Option<HostIdentity>,
}

/// Why a stored pool can't be logged into from here.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    #[error(
        "this controller has no cluster key: set `[secrets] key` in its configuration, the same file on every controller"
    )]
    NoClusterKey,
    #[error("its password can't be decrypted")]
    Password(#[source] SecretError),
}

impl PoolAccess {
    pub fn new(node: NodeId, keys: Option<Keyring>, identity: Option<HostIdentity>) -> Self {
        Self { node, own: Arc::new(Mutex::new(Own { keys, identity })) }
    }

    fn own(&self) -> MutexGuard<'_, Own> {
        self.own.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The cluster keys.
    pub fn keys(&self) -> Option<Keyring> {
        self.own().keys.clone()
    }

    /// This node's client certificate for hosts.
    pub fn identity(&self) -> Option<HostIdentity> {
        self.own().identity.clone()
    }

    /// Replaces the certificate for hosts and the cluster keys.
    pub fn update_credentials(&self, keys: Option<Keyring>, identity: Option<HostIdentity>) {
        *self.own() = Own { keys, identity };
    }

    /// The client configuration for a stored pool. The addresses include all current hosts, since any of them
    /// may become the master.
    ///
    /// # Errors
    /// Its password can't be opened.
    pub fn config(
        &self,
        state: &NetworkState,
        pool: &Pool,
        xapi: &XapiPool,
    ) -> Result<XapiConfig, AccessError> {
        let keys = self.keys().ok_or(AccessError::NoClusterKey)?;
        let owner = SecretOwner::XapiPassword(xapi.uuid);
        let password = keys.open(owner, &xapi.access.password).map_err(AccessError::Password)?;
        let addresses = &xapi.access.addresses;
        let beside_first = |host| beside(addresses.first()?, address_of(host)?);
        let members = state.hosts_of(pool.id).filter_map(beside_first).collect();
        let trust = Trust::from(&xapi.access.trust);
        let config = self.with(addresses.clone(), &xapi.access.user, &password, trust, Some(xapi.uuid));
        let rest = |at| rest_of_refusal(state.clock(), at, config.deadlines.refused_again);
        let refused_for = xapi.refused_at.and_then(rest);
        Ok(XapiConfig { members, refused_for, ..config })
    }

    /// The client configuration from explicit access data.
    pub fn with(
        &self,
        addresses: BTreeSet<XapiAddress>,
        user: &str,
        password: &Secret,
        trust: Trust,
        expected_pool: Option<XapiUuid>,
    ) -> XapiConfig {
        let password = asterism_xapi::Secret::new(password.expose());
        let originator = format!("asterism/c{}", self.node);
        XapiConfig {
            expected_pool,
            authority: self.identity().map(|identity| identity.authority_pem),
            ..XapiConfig::new(addresses, user, password, trust, originator)
        }
    }
}

/// The time until a refused account may be tried again; `None` if it may be tried now.
fn rest_of_refusal(now: Timestamp, refused_at: Timestamp, pause: Duration) -> Option<Duration> {
    let since = Duration::from_millis(now.0.saturating_sub(refused_at.0));
    pause.checked_sub(since).filter(|rest| !rest.is_zero())
}

/// The trust for the first contact.
pub fn trust_at_first(trust: &TrustRequest) -> Trust {
    match trust {
        TrustRequest::Given(trust) => Trust::from(trust),
        TrustRequest::FirstUse => Trust::Observe,
    }
}

/// The trust to store after the first contact.
pub fn trust_to_keep(
    trust: TrustRequest,
    seen: impl IntoIterator<Item = CertificateFingerprint>,
) -> XapiTrust {
    match trust {
        TrustRequest::Given(trust) => trust,
        TrustRequest::FirstUse => XapiTrust::Fingerprints(seen.into_iter().collect()),
    }
}

/// How a host of an XCP-ng pool is verified: by its own certificate, or else by its pool's trust.
pub fn trust_of_host<'a>(state: &'a NetworkState, host: &'a Host) -> Option<HostTrust<'a>> {
    let xapi = host.xapi.as_ref()?;
    if let Some(fingerprint) = xapi.fingerprint {
        return Some(HostTrust::Certificate(fingerprint));
    }
    match &state.pools().get(&host.pool)?.xapi()?.access.trust {
        XapiTrust::Authority(pem) => Some(HostTrust::Authority(pem)),
        XapiTrust::Fingerprints(_) => Some(HostTrust::Unreported),
    }
}

/// See [`trust_of_host`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostTrust<'a> {
    Certificate(CertificateFingerprint),
    Authority(&'a str),
    /// The pool does not report the host's certificate.
    Unreported,
}

/// A host of a XAPI pool has its database at its management address.
fn address_of(host: &Host) -> Option<IpAddr> {
    match &host.ovsdb {
        OvsdbEndpoint::Ssl(address) | OvsdbEndpoint::Tcp(address) => Some(address.ip()),
        OvsdbEndpoint::Unix(_) => None,
    }
}

/// The XAPI of a host, reached as that of another host of its pool is.
fn beside(known: &XapiAddress, host: IpAddr) -> Option<XapiAddress> {
    let scheme = if known.is_https() { "https" } else { "http" };
    let authority = known.authority();
    let after_host = authority.rsplit_once(']').map_or(authority, |(_, rest)| rest);
    let port = after_host.rsplit_once(':').map(|(_, port)| format!(":{port}")).unwrap_or_default();
    let host = match host {
        IpAddr::V4(host) => host.to_string(),
        IpAddr::V6(host) => format!("[{host}]"),
    };
    format!("{scheme}://{host}{port}").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_account_is_left_alone_for_the_rest_of_the_pause() {
        let pause = Duration::from_secs(60);
        let rest = |now| rest_of_refusal(Timestamp(now), Timestamp(10_000), pause);
        assert_eq!(rest(25_000), Some(Duration::from_secs(45)));
        // Another leader's clock may be behind.
        assert_eq!(rest(9_000), Some(pause));
        assert_eq!((rest(70_000), rest(99_000)), (None, None));
    }

    #[test]
    fn hosts_are_reached_as_the_address_that_is_known() {
        for (known, host, expected) in [
            ("https://10.0.0.1", "10.0.0.2", "https://10.0.0.2"),
            ("http://10.0.0.1:8080", "fd00::2", "http://[fd00::2]:8080"),
            ("https://[fd00::1]", "10.0.0.2", "https://10.0.0.2"),
            ("https://[fd00::1]:444", "10.0.0.2", "https://10.0.0.2:444"),
            ("https://xcp.example", "10.0.0.2", "https://10.0.0.2"),
        ] {
            let address = beside(&known.parse().unwrap(), host.parse().unwrap()).unwrap();
            assert_eq!(address.as_str(), expected);
        }
    }
}
