//! Class `Certificate`: the hosts' certificates, and the CAs that the pool trusts.

use asterism_model::{CertificateFingerprint, ObjectRef};

use super::{Fields, Record};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateRecord {
    /// The file name, for a CA.
    pub name: String,
    pub kind: CertificateKind,
    pub host: Option<ObjectRef>,
    /// The SHA-256 fingerprint, if this version reports it.
    pub fingerprint: Option<CertificateFingerprint>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateKind {
    /// A host's certificate on ports 443 and 6640. Versions before 1.294 have only this kind, and no `type`
    /// field.
    Host,
    Authority,
    /// A certificate for connections within the pool, or an unknown kind.
    Other,
}

impl Record for CertificateRecord {
    fn read(fields: &Fields<'_>) -> Self {
        // Newer versions have separate SHA-1 and SHA-256 fields. In older ones, `fingerprint` is SHA-256.
        let named = Some(fields.text("fingerprint_sha256")).filter(|text| !text.is_empty());
        Self {
            name: fields.text("name").to_owned(),
            kind: match fields.text("type") {
                "" | "host" => CertificateKind::Host,
                "ca" => CertificateKind::Authority,
                _ => CertificateKind::Other,
            },
            host: fields.reference("host"),
            fingerprint: named.unwrap_or(fields.text("fingerprint")).parse().ok(),
        }
    }
}
