//! The cluster's own CA.

use std::net::IpAddr;

use openssl::{
    asn1::{Asn1Time, Asn1Type},
    bn::{BigNum, MsbOption},
    ec::{EcGroup, EcKey},
    error::ErrorStack,
    hash::MessageDigest,
    nid::Nid,
    pkey::{HasPublic, Id, PKey, Private},
    rsa::Rsa,
    x509::{
        X509, X509Builder, X509Name, X509NameRef,
        extension::{
            AuthorityKeyIdentifier, BasicConstraints, ExtendedKeyUsage, KeyUsage, SubjectAlternativeName,
            SubjectKeyIdentifier,
        },
    },
};

use crate::{Certificate, DAY, Holder, PkiError, PrivateKey, Subject};

/// A certificate is valid from an hour before it is made: clocks of machines differ.
const BEFORE: i64 = 3600;
/// A serial number is random, and positive as RFC 5280 §4.1.2.2 has it.
const SERIAL_BITS: i32 = 127;
/// The end of the year 9999, the latest time in a certificate.
const LATEST: i64 = 253_402_300_799;

const CALLER_DAYS: i64 = 30;

/// Certificates for tests and the laboratory are valid from 2000 to 2099, so they do not depend on the clock.
const TIMELESS: (i64, i64) = (946_684_800, 4_070_908_800);

/// Which kind of key a certificate has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keys {
    /// P-256.
    Ecdsa,
    Rsa {
        bits: u32,
        exponent: u32,
    },
}

impl Keys {
    /// The size of XCP-ng's keys. With an exponent below 65537, OpenSSL 3 searches its primes four times as
    /// fast.
    pub const RSA_FOR_TESTS: Self = Self::Rsa { bits: 2048, exponent: 257 };
}

/// An authority's certificate and key.
pub struct Authority {
    certificate: X509,
    key: PKey<Private>,
    certificate_pem: String,
    key_pem: String,
    /// Seconds since the Unix epoch.
    ends: i64,
}

/// A certificate and its key, as PEM.
#[derive(Clone)]
pub struct Issued {
    pub certificate_pem: String,
    pub key_pem: String,
}

impl Authority {
    /// Creates a CA that lasts `days` from `now` (seconds since the Unix epoch).
    ///
    /// # Errors
    /// The key can't be made.
    pub fn create(name: &str, keys: Keys, now: i64, days: i64) -> Result<Self, PkiError> {
        let ends = now.saturating_add(days.saturating_mul(DAY));
        if ends > LATEST {
            return Err(PkiError::Days { days, most: (LATEST - now) / DAY });
        }
        let create = || Self::named(&*distinguished_name(&[(Nid::COMMONNAME, name)])?, keys, now, ends);
        create().map_err(|source| PkiError::OpenSsl { doing: "creating the CA", source })
    }

    fn named(name: &X509NameRef, keys: Keys, starts: i64, ends: i64) -> Result<Self, ErrorStack> {
        let key = make_key(keys)?;
        let certificate = sign(begin_authority(name, &key, starts, ends)?, &key)?;
        let Issued { certificate_pem, key_pem } = to_pem(&certificate, &key)?;
        Ok(Self { certificate, key, certificate_pem, key_pem, ends })
    }

    /// A new CA, and its key as certified by this one. Both have one name: a path length of zero admits no
    /// other CA in a chain (RFC 5280 §4.2.1.9).
    pub(crate) fn successor(&self, now: i64, days: i64) -> Result<(Self, Certificate), PkiError> {
        let create = || {
            let name = self.certificate.subject_name();
            let new = Self::named(name, Keys::Ecdsa, now, now + days * DAY)?;
            let link = begin_authority(name, &new.key, now, self.ends)?;
            Ok((new, self.sign_with_key_id(link)?.to_der()?))
        };
        let (new, link) =
            create().map_err(|source| PkiError::OpenSsl { doing: "creating the CA", source })?;
        Ok((new, Certificate::from_der(&link)?))
    }

    /// Creates a CA for tests and laboratories that is valid at any time.
    ///
    /// # Errors
    /// The key can't be made.
    pub fn create_timeless(name: &str, keys: Keys) -> Result<Self, PkiError> {
        let (starts, ends) = TIMELESS;
        Self::create(name, keys, starts, (ends - starts) / DAY)
    }

    /// Opens an existing CA, created by Asterism or with OpenSSL.
    ///
    /// # Errors
    /// The input is not a CA certificate with its key.
    pub fn open(certificate: &Certificate, key: &PrivateKey) -> Result<Self, PkiError> {
        if certificate.holder() != Holder::Authority {
            return Err(PkiError::NoAuthority);
        }
        if !certificate.is_of_key(key) {
            return Err(PkiError::OtherKey);
        }
        Ok(Self {
            certificate: certificate.inner().clone(),
            key: key.inner().clone(),
            certificate_pem: certificate.to_pem(),
            key_pem: key.to_pem(),
            ends: certificate.ends(),
        })
    }

    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    pub fn key_pem(&self) -> &str {
        &self.key_pem
    }

    /// The content of the CA's two files.
    pub fn pair(&self) -> Issued {
        Issued { certificate_pem: self.certificate_pem.clone(), key_pem: self.key_pem.clone() }
    }

    /// Whole days until the CA expires.
    pub fn days_left(&self, now: i64) -> i64 {
        (self.ends - now) / DAY
    }

    /// A person's certificate is short-lived, because it is carried around. Machines must work unattended, so
    /// theirs last as long as the CA.
    pub fn default_days(&self, subject: &Subject, now: i64) -> i64 {
        let most = self.days_left(now);
        if matches!(subject, Subject::Caller { .. }) { most.min(CALLER_DAYS) } else { most }
    }

    /// Signs the key of one of its certificates again, until the CA expires. `None` for a foreign one.
    ///
    /// # Errors
    /// OpenSSL fails.
    pub fn extend(&self, old: &Certificate) -> Result<Option<Certificate>, PkiError> {
        let is_ours = old.inner().verify(&self.key).is_ok_and(|is_signed| is_signed);
        let Some(subject) = Subject::of(old).filter(|_| is_ours) else { return Ok(None) };
        self.certify_again(old, &subject).map(Some)
    }

    /// Signs the key and the names of any certificate, until the CA expires.
    pub(crate) fn certify_again(
        &self,
        old: &Certificate,
        subject: &Subject,
    ) -> Result<Certificate, PkiError> {
        let sign = || {
            let key = old.inner().public_key()?;
            self.certify(subject, old.names(), &key, old.starts() + BEFORE, self.ends)?.to_der()
        };
        let der = sign().map_err(|source| PkiError::OpenSsl { doing: "signing the certificate", source })?;
        Certificate::from_der(&der)
    }

    /// Signs a new certificate, which lasts `days` from `now`.
    ///
    /// # Errors
    /// It would outlive the authority; a name is malformed; the key can't be made.
    pub fn issue(&self, subject: &Subject, now: i64, days: i64) -> Result<Issued, PkiError> {
        let most = self.days_left(now);
        if most < 1 {
            return Err(PkiError::AuthorityEnded);
        }
        if !(1..=most).contains(&days) {
            return Err(PkiError::Days { days, most });
        }
        self.issue_between(subject, now, now + days * DAY)
    }

    /// Issues a certificate for tests and the laboratory that is valid at any time.
    ///
    /// # Errors
    /// A name is malformed; the key can't be made.
    pub fn issue_timeless(&self, subject: &Subject) -> Result<Issued, PkiError> {
        let (starts, ends) = TIMELESS;
        self.issue_between(subject, starts, ends)
    }

    /// Issues a certificate with the given validity, which may be in the past, for tests of expiry.
    ///
    /// # Errors
    /// A name is malformed; the key can't be made.
    pub fn issue_between(&self, subject: &Subject, starts: i64, ends: i64) -> Result<Issued, PkiError> {
        let names = subject.names()?;
        let issued = make_key(subject.keys())
            .and_then(|key| to_pem(&self.certify(subject, &names, &key, starts, ends)?, &key));
        issued.map_err(|source| PkiError::OpenSsl { doing: "signing the certificate", source })
    }

    fn certify(
        &self,
        subject: &Subject,
        names: &[String],
        key: &PKey<impl HasPublic>,
        starts: i64,
        ends: i64,
    ) -> Result<X509, ErrorStack> {
        let common_name = subject.common_name();
        // Open vSwitch's IPsec monitor finds the common name only if another attribute follows it in RFC 4514
        // order, which is the reverse of this one.
        let organization =
            matches!(subject, Subject::Host { .. }).then_some((Nid::ORGANIZATIONNAME, "Asterism"));
        let parts: Vec<_> =
            organization.into_iter().chain([(Nid::COMMONNAME, common_name.as_str())]).collect();
        let mut new = begin(&*distinguished_name(&parts)?, key, starts, ends)?;
        new.set_issuer_name(self.certificate.subject_name())?;
        new.append_extension(BasicConstraints::new().critical().build()?)?;
        let mut usage = KeyUsage::new();
        // Only RSA keys can encrypt.
        if key.id() == Id::RSA {
            usage.key_encipherment();
        }
        new.append_extension(usage.critical().digital_signature().build()?)?;
        let mut purposes = ExtendedKeyUsage::new();
        if subject.serves() {
            purposes.server_auth();
        }
        new.append_extension(purposes.client_auth().build()?)?;
        if !names.is_empty() {
            let mut alternatives = SubjectAlternativeName::new();
            for name in names {
                if name.parse::<IpAddr>().is_ok() {
                    alternatives.ip(name)
                } else {
                    alternatives.dns(name)
                };
            }
            new.append_extension(alternatives.build(&new.x509v3_context(None, None))?)?;
        }
        self.sign_with_key_id(new)
    }

    fn sign_with_key_id(&self, mut new: X509Builder) -> Result<X509, ErrorStack> {
        if self.certificate.subject_key_id().is_some() {
            let context = new.x509v3_context(Some(&self.certificate), None);
            new.append_extension(AuthorityKeyIdentifier::new().keyid(true).build(&context)?)?;
        }
        sign(new, &self.key)
    }
}

impl std::fmt::Debug for Authority {
    /// Omits the key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").field("ends", &self.ends).finish_non_exhaustive()
    }
}

impl std::fmt::Debug for Issued {
    /// Never the key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Issued(..)")
    }
}

fn distinguished_name(parts: &[(Nid, &str)]) -> Result<X509Name, ErrorStack> {
    let mut name = X509Name::builder()?;
    for (field, text) in parts {
        name.append_entry_by_nid_with_type(*field, text, Asn1Type::UTF8STRING)?;
    }
    Ok(name.build())
}

/// The fields that all certificates have, except the issuer.
fn begin(
    subject: &X509NameRef,
    key: &PKey<impl HasPublic>,
    starts: i64,
    ends: i64,
) -> Result<X509Builder, ErrorStack> {
    let mut serial = BigNum::new()?;
    serial.rand(SERIAL_BITS, MsbOption::MAYBE_ZERO, false)?;
    let mut new = X509::builder()?;
    new.set_version(2)?;
    new.set_serial_number(&*serial.to_asn1_integer()?)?;
    new.set_subject_name(subject)?;
    new.set_pubkey(key)?;
    new.set_not_before(&*Asn1Time::from_unix(starts - BEFORE)?)?;
    new.set_not_after(&*Asn1Time::from_unix(ends)?)?;
    new.append_extension(SubjectKeyIdentifier::new().build(&new.x509v3_context(None, None))?)?;
    Ok(new)
}

fn begin_authority(
    name: &X509NameRef,
    key: &PKey<Private>,
    starts: i64,
    ends: i64,
) -> Result<X509Builder, ErrorStack> {
    let mut new = begin(name, key, starts, ends)?;
    new.set_issuer_name(name)?;
    new.append_extension(BasicConstraints::new().critical().ca().pathlen(0).build()?)?;
    new.append_extension(KeyUsage::new().critical().key_cert_sign().crl_sign().build()?)?;
    Ok(new)
}

fn sign(mut new: X509Builder, key: &PKey<Private>) -> Result<X509, ErrorStack> {
    let digest = match key.id() {
        Id::ED25519 => MessageDigest::null(),
        Id::EC if key.bits() > 256 => MessageDigest::sha384(),
        _ => MessageDigest::sha256(),
    };
    new.sign(key, digest)?;
    Ok(new.build())
}

fn make_key(keys: Keys) -> Result<PKey<Private>, ErrorStack> {
    match keys {
        Keys::Ecdsa => {
            PKey::from_ec_key(EcKey::generate(&*EcGroup::from_curve_name(Nid::X9_62_PRIME256V1)?)?)
        }
        Keys::Rsa { bits, exponent } => {
            PKey::from_rsa(Rsa::generate_with_e(bits, &*BigNum::from_u32(exponent)?)?)
        }
    }
}

fn to_pem(certificate: &X509, key: &PKey<Private>) -> Result<Issued, ErrorStack> {
    let text = |pem: Vec<u8>| String::from_utf8(pem).expect("PEM is ASCII");
    Ok(Issued {
        certificate_pem: text(certificate.to_pem()?),
        key_pem: text(key.private_key_to_pem_pkcs8()?),
    })
}
