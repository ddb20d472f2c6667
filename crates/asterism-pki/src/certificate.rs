//! Reads a certificate's holder, validity and issuer.

use std::net::IpAddr;

use asterism_model::{AccessRole, NodeId, hex};
use openssl::{
    asn1::{Asn1Time, Asn1TimeRef},
    error::ErrorStack,
    hash::MessageDigest,
    nid::Nid,
    sha::sha256,
    x509::X509,
};

use crate::{DAY, IPSEC, NODE, OVSDB, PkiError, PrivateKey, pem, signing::require_may_sign};

/// A long-lived certificate counts as expiring soon this many days before its expiry.
const SOON_DAYS: i64 = 30;

/// A parsed certificate. TLS checks whether it is trusted.
#[derive(Clone)]
pub struct Certificate {
    x509: X509,
    common_name: String,
    names: Vec<String>,
    starts: i64,
    ends: i64,
}

/// The holder of a certificate. A certificate that names two kinds of holder counts as neither.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Holder {
    Node(NodeId),
    Caller { name: String, role: AccessRole },
    Ovsdb,
    Host { name: String },
    Authority,
    Other,
}

impl Certificate {
    /// The first of a file's content; `what` names the file in an error.
    ///
    /// # Errors
    /// There is none.
    pub fn from_pem(what: &str, pem: &[u8]) -> Result<Self, PkiError> {
        let first = Self::all_from_pem(what, pem)?.into_iter().next();
        first.ok_or_else(|| PkiError::NoCertificate { what: what.to_owned() })
    }

    /// All of a file's content, one at least, in its order.
    ///
    /// # Errors
    /// There is none, or one can't be read.
    pub fn all_from_pem(what: &str, pem: &[u8]) -> Result<Vec<Self>, PkiError> {
        let found = pem::certificates(what, pem)?.into_iter().map(Self::read);
        let found: Result<Vec<Self>, ErrorStack> = found.collect();
        found.map_err(|source| PkiError::OpenSsl { doing: "reading a certificate", source })
    }

    /// Parses a certificate from a TLS handshake.
    ///
    /// # Errors
    /// It can't be read.
    pub fn from_der(der: &[u8]) -> Result<Self, PkiError> {
        let read = X509::from_der(der).and_then(Self::read);
        read.map_err(|source| PkiError::OpenSsl { doing: "reading a certificate", source })
    }

    fn read(x509: X509) -> Result<Self, ErrorStack> {
        let common_name = x509.subject_name().entries_by_nid(Nid::COMMONNAME).next();
        let common_name = common_name.and_then(|entry| entry.data().to_string().ok());
        let names = x509.subject_alt_names().into_iter().flatten().filter_map(|name| {
            let address = name.ipaddress().and_then(address_of).map(|address| address.to_string());
            name.dnsname().map(str::to_owned).or(address)
        });
        Ok(Self {
            common_name: common_name.unwrap_or_default(),
            names: names.collect(),
            starts: seconds(x509.not_before())?,
            ends: seconds(x509.not_after())?,
            x509,
        })
    }

    pub(crate) fn inner(&self) -> &X509 {
        &self.x509
    }

    pub fn common_name(&self) -> &str {
        &self.common_name
    }

    /// Alternative names: DNS names and IP addresses, in their order.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// The start of its validity, as Unix time in seconds.
    pub fn starts(&self) -> i64 {
        self.starts
    }

    /// The end of its validity, as Unix time in seconds.
    pub fn ends(&self) -> i64 {
        self.ends
    }

    pub fn holder(&self) -> Holder {
        // Version 3 has basic constraints; `pathlen` is set by OpenSSL only where there are any, and CA is
        // true.
        if self.x509.pathlen().is_some() || self.is_self_issued() {
            return Holder::Authority;
        }
        let nodes = self.names.iter().filter_map(|name| {
            name.strip_prefix("node-")?.strip_suffix(".asterism")?.parse().ok().map(NodeId)
        });
        let nodes: Vec<NodeId> = nodes.collect();
        let roles = AccessRole::ALL.into_iter().filter(|role| self.has(role.dns_name()));
        let roles: Vec<AccessRole> = roles.collect();
        match (nodes.as_slice(), self.has(NODE), roles.as_slice(), self.has(OVSDB), self.has(IPSEC)) {
            ([node], true, [], false, false) => Holder::Node(*node),
            ([], false, [role], false, false) => {
                Holder::Caller { name: self.common_name.clone(), role: *role }
            }
            ([], false, [], true, false) => Holder::Ovsdb,
            ([], false, [], false, true) => Holder::Host { name: self.common_name.clone() },
            _ => Holder::Other,
        }
    }

    fn has(&self, wanted: &str) -> bool {
        self.names.iter().any(|name| name == wanted)
    }

    fn is_self_issued(&self) -> bool {
        let (issuer, subject) = (self.x509.issuer_name().to_der(), self.x509.subject_name().to_der());
        issuer.is_ok_and(|issuer| subject.is_ok_and(|subject| issuer == subject))
    }

    /// Whether this is the certificate of a private key.
    pub fn is_of_key(&self, key: &PrivateKey) -> bool {
        self.x509.public_key().is_ok_and(|public| public.public_eq(key.inner()))
    }

    /// In PEM.
    pub fn to_pem(&self) -> String {
        let pem = self.x509.to_pem().expect("a certificate that was read can be written");
        String::from_utf8(pem).expect("PEM is ASCII")
    }

    /// Whether `authority` signed it.
    pub fn is_signed_by(&self, authority: &Self) -> bool {
        let key = authority.x509.public_key();
        key.and_then(|key| self.x509.verify(&key)).is_ok_and(|is_signed| is_signed)
    }

    /// Whether this authority may sign others; it signed `signed`.
    ///
    /// # Errors
    /// What it lacks.
    pub fn require_may_sign(&self, signed: &Self) -> Result<(), PkiError> {
        require_may_sign(&self.x509, &signed.x509)
    }

    /// The serial number in hexadecimal.
    pub fn serial(&self) -> String {
        let serial = self.x509.serial_number().to_bn().and_then(|serial| serial.to_hex_str());
        serial.map(|text| text.to_lowercase()).unwrap_or_default()
    }

    /// SHA-256 of the certificate, in hexadecimal.
    pub fn fingerprint(&self) -> String {
        let digest = self.x509.digest(MessageDigest::sha256());
        digest.map(|digest| hex::encode(&digest)).unwrap_or_default()
    }

    /// SHA-256 of the public key, in hexadecimal.
    pub fn key_id(&self) -> String {
        let key = self.x509.public_key().and_then(|key| key.public_key_to_der());
        key.map(|key| hex::encode(&sha256(&key))).unwrap_or_default()
    }

    pub fn is_valid_at(&self, now: i64) -> bool {
        (self.starts..=self.ends).contains(&now)
    }

    /// Whole days until the expiry; negative afterwards.
    pub fn days_left(&self, now: i64) -> i64 {
        (self.ends - now).div_euclid(DAY)
    }

    /// Whether it is due for renewal: a third of its life is left, or thirty days of a long one.
    pub fn ends_soon(&self, now: i64) -> bool {
        let third = (self.ends - self.starts) / 3;
        self.ends - now < third.min(SOON_DAYS * DAY)
    }
}

impl std::fmt::Debug for Certificate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Certificate({}, {:?})", self.common_name, self.names)
    }
}

fn seconds(moment: &Asn1TimeRef) -> Result<i64, ErrorStack> {
    let passed = Asn1Time::from_unix(0)?.diff(moment)?;
    Ok(i64::from(passed.days) * DAY + i64::from(passed.secs))
}

fn address_of(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}
