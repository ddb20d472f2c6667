//! The certificate that this node shows to hosts, and its CA.

use asterism_model::CertificateFingerprint;
use asterism_ovsdb::Identity;
use asterism_xapi::fingerprint_of_pem;
use openssl::{error::ErrorStack, x509::X509};

/// This node's client certificate for hosts.
#[derive(Clone)]
pub struct HostIdentity {
    pub identity: Identity,
    /// The PEM of only the CA that signed the certificate. It is installed in pools, so that their hosts
    /// trust us.
    pub authority_pem: String,
    pub authority: CertificateFingerprint,
}

/// Certificates that don't belong together.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("a certificate can't be read")]
    Malformed(#[source] ErrorStack),
    #[error("it is not a text file")]
    NoText,
    #[error("it did not sign the certificate")]
    OtherAuthority,
}

impl HostIdentity {
    /// # Errors
    /// The CA did not sign the certificate, so hosts that trust the CA would refuse it.
    pub fn new(identity: Identity, authorities_pem: &[u8]) -> Result<Self, IdentityError> {
        let malformed = IdentityError::Malformed;
        let certificate = X509::from_pem(&identity.certificate_pem).map_err(malformed)?;
        let authorities = X509::stack_from_pem(authorities_pem).map_err(malformed)?;
        let signed = |authority: &X509| {
            authority.public_key().and_then(|key| certificate.verify(&key)).is_ok_and(|signed| signed)
        };
        // A renewed CA is in the file together with its predecessor, and both have the same key.
        let newest = |one: &&X509, other: &&X509| {
            one.not_after().compare(other.not_after()).unwrap_or(std::cmp::Ordering::Equal)
        };
        let signer = authorities.iter().filter(|authority| signed(authority)).max_by(newest);
        let signer = signer.ok_or(IdentityError::OtherAuthority)?.to_pem().map_err(malformed)?;
        let authority_pem = String::from_utf8(signer).map_err(|_| IdentityError::NoText)?;
        let authority = fingerprint_of_pem(&authority_pem).map_err(malformed)?;
        Ok(Self { identity, authority_pem, authority })
    }
}

impl std::fmt::Debug for HostIdentity {
    /// Never the key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "HostIdentity({})", self.authority)
    }
}

#[cfg(test)]
mod tests {
    use asterism_pki::{Authority, Keys, Subject};

    use super::*;

    /// While the cluster's CA is changed the file has both.
    #[test]
    fn pools_are_given_the_ca_that_signed_what_hosts_are_shown_and_no_other() {
        let [old, new] = ["old", "new"].map(|name| Authority::create_timeless(name, Keys::Ecdsa).unwrap());
        let both = format!("{}{}", old.certificate_pem(), new.certificate_pem());
        let print = |authority: &Authority| fingerprint_of_pem(authority.certificate_pem()).unwrap();
        for signer in [&old, &new] {
            let issued = signer.issue_timeless(&Subject::Ovsdb).unwrap();
            let identity =
                Identity { certificate_pem: issued.certificate_pem.into(), key_pem: issued.key_pem.into() };
            let shown = HostIdentity::new(identity, both.as_bytes()).unwrap();
            assert_eq!(shown.authority, print(signer));
            assert_eq!(shown.authority_pem.matches("BEGIN CERTIFICATE").count(), 1, "XAPI takes no more");
        }
    }
}
