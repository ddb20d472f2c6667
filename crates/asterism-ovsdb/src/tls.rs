//! The TLS settings for a host's OVSDB. The client uses OpenSSL, because rustls lacks the hosts' cipher
//! suites.
//!
//! XCP-ng 8.3 starts ovsdb-server with only TLS 1.2 and five suites with RSA key exchange (see `CIPHERS`).
//! The host is always verified, by a CA or by the fingerprint of its certificate.

use asterism_model::CertificateFingerprint;
use asterism_pki::tls::{Accept, TlsConnector, TlsOptions};
pub use asterism_pki::tls::{Identity, TlsConfigError, TlsError};

/// Suites for TLS 1.2, best first: forward secrecy where the host has it, then XCP-ng 8.3's own list. TLS 1.3
/// has its own suites, which are left at OpenSSL's default.
///
/// The security level stays at 2, OpenSSL 3's default and the least weakening that works: RSA key exchange is
/// only shut out from level 3 on (no forward secrecy), SHA-1 as a MAC from level 4 on. Level 2 refuses host
/// keys below 2,048 bits and certificates signed with SHA-1, which XCP-ng does not make. It is spelt out, so
/// that a distribution's `openssl.cnf` with a stricter default does not lock all hosts out.
const CIPHERS: &str = "ECDHE+AESGCM:ECDHE+CHACHA20:AES256-GCM-SHA384:AES128-GCM-SHA256:\
                       AES256-SHA256:AES128-SHA256:AES256-SHA:AES128-SHA:@SECLEVEL=2";

/// How TLS sessions with hosts are made.
#[derive(Debug, Clone)]
pub struct TlsConfig {
    pub trust: Trust,
    /// What the host asks for: it trusts the CA that its pool was given as `sdn-controller-ca.pem`.
    pub identity: Option<Identity>,
    /// A DNS name or IP address that the host's certificate must also contain. Usually `None`, since hosts'
    /// certificates have no useful names.
    pub required_name: Option<String>,
}

/// How a host's certificate is verified.
#[derive(Debug, Clone)]
pub enum Trust {
    /// A chain up to one of these certificates (PEM, one or more).
    Authority { pem: Vec<u8> },
    /// Exactly this certificate, regardless of issuer and expiry.
    Pinned(CertificateFingerprint),
}

impl TlsConfig {
    pub(crate) fn connector(&self) -> Result<TlsConnector, TlsConfigError> {
        let accept = match &self.trust {
            Trust::Authority { pem } => Accept::SignedBy(pem.clone()),
            Trust::Pinned(fingerprint) => Accept::Pinned([*fingerprint].into()),
        };
        TlsConnector::new(TlsOptions {
            ciphers: CIPHERS,
            accept,
            identity: self.identity.as_ref(),
            required_name: self.required_name.as_deref(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unusable_file_is_named() {
        let config = |trust, identity| TlsConfig { trust, identity, required_name: None };
        let authority = |pem: &[u8]| Trust::Authority { pem: pem.to_vec() };
        let error = |config: TlsConfig| config.connector().err().unwrap().to_string();
        assert!(error(config(authority(b""), None)).contains("CA file"));
        assert!(error(config(authority(b"-----BEGIN CERTIFICATE-----\n!\n"), None)).contains("CA file"));
        let pin = Trust::Pinned(CertificateFingerprint([0; 32]));
        let identity = Identity { certificate_pem: Vec::new(), key_pem: Vec::new() };
        assert!(error(config(pin, Some(identity))).contains("client certificate"));
    }
}
