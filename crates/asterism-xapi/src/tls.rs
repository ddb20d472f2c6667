//! The TLS settings for a pool's XAPI.
//!
//! OpenSSL, as on the OVSDB leg (ADR 2): one stack for one host. XAPI's front (stunnel on 443) offers TLS 1.2
//! with ECDHE and, by default, a certificate that it signed itself.

use std::collections::BTreeSet;

use asterism_model::{CertificateFingerprint, XapiTrust};
use asterism_pki::tls::{Accept, TlsConfigError, TlsOptions};
pub use asterism_pki::tls::{TlsConnector, TlsError, fingerprint_of_pem};

/// OpenSSL's own choice of suites, at its default security level: hosts' keys have 2,048 bits. It is spelt
/// out, so that a distribution's `openssl.cnf` with a stricter default does not lock all hosts out.
const CIPHERS: &str = "DEFAULT:@SECLEVEL=2";

/// How a host's certificate is verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// A chain to one of these CAs (PEM). Names are not checked, because we connect to addresses, and hosts'
    /// certificates have at most DNS names. The CA must therefore sign only for the pool's hosts.
    Authority(String),
    /// Exactly these certificates, regardless of issuer and expiry.
    Fingerprints(BTreeSet<CertificateFingerprint>),
    /// Any certificate, so that an operator can see it. Only for a survey's first contact.
    Observe,
}

impl From<&XapiTrust> for Trust {
    fn from(trust: &XapiTrust) -> Self {
        match trust {
            XapiTrust::Authority(pem) => Self::Authority(pem.clone()),
            XapiTrust::Fingerprints(fingerprints) => Self::Fingerprints(fingerprints.clone()),
        }
    }
}

/// The trust cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    #[error("no fingerprint is given: expected at least one")]
    NoFingerprint,
    #[error("any certificate would be trusted: expected a CA or a fingerprint")]
    AnyCertificate,
    #[error("any pool would be trusted: expected the uuid of the confirmed pool")]
    AnyPool,
    #[error(transparent)]
    Config(#[from] TlsConfigError),
}

impl Trust {
    pub(crate) fn connector(&self) -> Result<TlsConnector, TrustError> {
        let accept = match self {
            Self::Authority(pem) => Accept::SignedBy(pem.clone().into_bytes()),
            Self::Fingerprints(pinned) if pinned.is_empty() => return Err(TrustError::NoFingerprint),
            Self::Fingerprints(pinned) => Accept::Pinned(pinned.clone()),
            Self::Observe => Accept::Any,
        };
        Ok(TlsConnector::new(TlsOptions { ciphers: CIPHERS, accept, identity: None, required_name: None })?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unusable_trust_is_named() {
        let error = |trust: Trust| trust.connector().err().unwrap().to_string();
        assert!(error(Trust::Authority(String::new())).contains("CA file is empty"));
        let garbage = "-----BEGIN CERTIFICATE-----\n!\n".to_owned();
        assert!(error(Trust::Authority(garbage)).contains("CA file holds no usable"));
        assert!(error(Trust::Fingerprints(BTreeSet::new())).contains("no fingerprint"));
    }
}
