//! The TLS client for the OVSDB and the XAPI of hosts (ADR 2), and the server for their bridges.
//!
//! The caller owns the socket. It runs the handshake on a [`TlsConnector::session`], and then calls
//! [`TlsConnector::verify`].

use std::{
    collections::BTreeSet,
    fmt,
    sync::{Mutex, PoisonError},
};

use asterism_model::{CertificateFingerprint, host_access::HostKey};
use openssl::{
    error::ErrorStack,
    hash::MessageDigest,
    pkey::PKey,
    sha::sha256,
    ssl::{
        Ssl, SslContext, SslContextBuilder, SslMethod, SslMode, SslOptions, SslRef, SslSessionCacheMode,
        SslVerifyMode, SslVersion,
    },
    x509::{X509, X509Ref, X509VerifyResult, store::X509StoreBuilder},
};

/// The settings of a [`TlsConnector`].
pub struct TlsOptions<'a> {
    /// The cipher suites for TLS 1.2, in OpenSSL's notation.
    pub ciphers: &'a str,
    pub accept: Accept,
    pub identity: Option<&'a Identity>,
    /// A DNS name or IP address that the certificate must contain. Only [`Accept::SignedBy`] checks it.
    pub required_name: Option<&'a str>,
}

/// Which certificates of a host are accepted.
#[derive(Debug, Clone)]
pub enum Accept {
    /// Certificates with a chain to one of these CAs (PEM).
    SignedBy(Vec<u8>),
    /// Exactly these certificates, regardless of issuer and expiry.
    Pinned(BTreeSet<CertificateFingerprint>),
    /// Every certificate, for trust on first use.
    Any,
}

/// The controller's own certificate (PEM, with its chain) and private key (PEM).
#[derive(Clone, PartialEq, Eq)]
pub struct Identity {
    pub certificate_pem: Vec<u8>,
    pub key_pem: Vec<u8>,
}

/// Never shows the key.
impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Identity(..)")
    }
}

/// The configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsConfigError {
    #[error("the CA file holds no usable certificate: expected one or more in PEM")]
    Authority(#[source] ErrorStack),
    #[error("the CA file is empty: expected one or more certificates in PEM")]
    NoAuthority,
    #[error("the client certificate is unusable: expected a certificate and its chain in PEM")]
    Certificate(#[source] ErrorStack),
    #[error("the client certificate file is empty: expected a certificate and its chain in PEM")]
    NoCertificate,
    #[error(
        "the client key is unusable: expected the certificate's own private key in PEM, without passphrase"
    )]
    Key(#[source] ErrorStack),
    #[error("`{0}` cannot be required of a certificate: expected a DNS name or an IP address")]
    RequiredName(String),
    #[error("OpenSSL cannot be set up")]
    Setup(#[source] ErrorStack),
}

/// Why a TLS connection to a host failed.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("the host's certificate is not trusted: {0}")]
    Untrusted(X509VerifyResult),
    #[error("the host's certificate has fingerprint {found}, expected {}", listed(expected))]
    Fingerprint { found: CertificateFingerprint, expected: BTreeSet<CertificateFingerprint> },
    #[error("the host presented no certificate")]
    NoCertificate,
    #[error("the TLS handshake failed")]
    Handshake(#[source] openssl::ssl::Error),
    #[error("OpenSSL failed")]
    Library(#[source] ErrorStack),
}

/// Validated [`TlsOptions`], for any number of connections.
#[derive(Clone)]
pub struct TlsConnector {
    context: SslContext,
    accept: Accept,
    required_name: Option<String>,
}

impl TlsConnector {
    pub fn new(options: TlsOptions<'_>) -> Result<Self, TlsConfigError> {
        let TlsOptions { ciphers, accept, identity, required_name } = options;
        let authority = match &accept {
            Accept::SignedBy(pem) => Some(pem.clone()),
            Accept::Pinned(_) | Accept::Any => None,
        };
        let context =
            ClientSettings { ciphers: ciphers.into(), authority, identity: identity.cloned() }.context()?;
        let connector = Self { context, accept, required_name: required_name.map(str::to_owned) };
        if let Some(name) = required_name {
            connector.session().map_err(|_| TlsConfigError::RequiredName(name.to_owned()))?;
        }
        Ok(connector)
    }

    /// Creates the state of one connection, before its handshake.
    pub fn session(&self) -> Result<Ssl, ErrorStack> {
        let mut ssl = Ssl::new(&self.context)?;
        if let Some(name) = &self.required_name {
            match name.parse() {
                Ok(ip) => ssl.param_mut().set_ip(ip)?,
                Err(_) => ssl.param_mut().set_host(name)?,
            }
        }
        Ok(ssl)
    }

    /// Checks the host's certificate and returns its fingerprint. Call it after the handshake, before any
    /// data is sent.
    pub fn verify(&self, ssl: &SslRef) -> Result<CertificateFingerprint, TlsError> {
        let certificate = ssl.peer_certificate().ok_or(TlsError::NoCertificate)?;
        let found = fingerprint(&certificate).map_err(TlsError::Library)?;
        match &self.accept {
            Accept::Any => Ok(found),
            Accept::Pinned(expected) if expected.contains(&found) => Ok(found),
            Accept::Pinned(expected) => Err(TlsError::Fingerprint { found, expected: expected.clone() }),
            Accept::SignedBy(_) => match ssl.verify_result() {
                X509VerifyResult::OK => Ok(found),
                untrusted => Err(TlsError::Untrusted(untrusted)),
            },
        }
    }

    /// Classifies a failed handshake.
    pub fn explain(&self, ssl: &SslRef, error: openssl::ssl::Error) -> TlsError {
        match (&self.accept, ssl.verify_result()) {
            (Accept::SignedBy(_), untrusted) if untrusted != X509VerifyResult::OK => {
                TlsError::Untrusted(untrusted)
            }
            (Accept::SignedBy(_) | Accept::Pinned(_) | Accept::Any, _) => TlsError::Handshake(error),
        }
    }
}

/// All that the context of a client depends on.
#[derive(PartialEq, Eq)]
struct ClientSettings {
    ciphers: String,
    authority: Option<Vec<u8>>,
    identity: Option<Identity>,
}

impl ClientSettings {
    /// A context takes milliseconds to make, and most hosts need the same one as the host before them.
    fn context(self) -> Result<SslContext, TlsConfigError> {
        static LAST: Mutex<Option<(ClientSettings, SslContext)>> = Mutex::new(None);
        let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, context)) = last.as_ref().filter(|(settings, _)| *settings == self) {
            return Ok(context.clone());
        }
        let mut builder =
            base_context(SslMethod::tls_client(), &self.ciphers).map_err(TlsConfigError::Setup)?;
        match &self.authority {
            Some(pem) => trust_authority(&mut builder, pem)?,
            // Chain, names and dates do not matter. `verify` checks the certificate after the handshake has
            // proven that the host has its key.
            None => builder.set_verify_callback(SslVerifyMode::PEER, |_, _| true),
        }
        if let Some(identity) = &self.identity {
            present(&mut builder, identity)?;
        }
        let context = builder.build();
        *last = Some((self, context.clone()));
        Ok(context)
    }
}

/// A server whose clients must prove that they have the key of some certificate. The caller must check the
/// [`fingerprint`] of that certificate.
pub fn server_context(identity: &Identity) -> Result<SslContext, TlsConfigError> {
    let mut builder = base_context(SslMethod::tls_server(), "ECDHE+AESGCM:ECDHE+CHACHA20:@SECLEVEL=2")
        .map_err(TlsConfigError::Setup)?;
    builder.set_verify_callback(SslVerifyMode::PEER | SslVerifyMode::FAIL_IF_NO_PEER_CERT, |_, _| true);
    builder.set_session_cache_mode(SslSessionCacheMode::OFF);
    builder.set_options(SslOptions::NO_TICKET);
    builder.set_num_tickets(0).map_err(TlsConfigError::Setup)?;
    present(&mut builder, identity)?;
    Ok(builder.build())
}

/// The fingerprint of the first certificate in a PEM text.
pub fn fingerprint_of_pem(pem: &(impl AsRef<[u8]> + ?Sized)) -> Result<CertificateFingerprint, ErrorStack> {
    fingerprint(&*X509::from_pem(pem.as_ref())?)
}

fn base_context(method: SslMethod, ciphers: &str) -> Result<SslContextBuilder, ErrorStack> {
    let mut builder = SslContext::builder(method)?;
    builder.set_min_proto_version(Some(SslVersion::TLS1_2))?;
    builder.set_cipher_list(ciphers)?;
    // An interrupted write is repeated from a buffer that may have grown and moved meanwhile.
    builder
        .set_mode(SslMode::ENABLE_PARTIAL_WRITE | SslMode::ACCEPT_MOVING_WRITE_BUFFER | SslMode::AUTO_RETRY);
    // Most connections are idle, apart from short messages. These then cost one read, and no memory.
    builder.set_mode(SslMode::RELEASE_BUFFERS);
    builder.set_read_ahead(true);
    builder.set_verify(SslVerifyMode::PEER);
    Ok(builder)
}

/// Trusts only these certificates, not the system's CAs.
fn trust_authority(builder: &mut SslContextBuilder, pem: &[u8]) -> Result<(), TlsConfigError> {
    let certificates = X509::stack_from_pem(pem).map_err(TlsConfigError::Authority)?;
    if certificates.is_empty() {
        return Err(TlsConfigError::NoAuthority);
    }
    let mut store = X509StoreBuilder::new().map_err(TlsConfigError::Setup)?;
    for certificate in certificates {
        store.add_cert(certificate).map_err(TlsConfigError::Authority)?;
    }
    builder.set_cert_store(store.build());
    Ok(())
}

fn present(builder: &mut SslContextBuilder, identity: &Identity) -> Result<(), TlsConfigError> {
    let mut chain =
        X509::stack_from_pem(&identity.certificate_pem).map_err(TlsConfigError::Certificate)?.into_iter();
    let certificate = chain.next().ok_or(TlsConfigError::NoCertificate)?;
    builder.set_certificate(&certificate).map_err(TlsConfigError::Certificate)?;
    for issuer in chain {
        builder.add_extra_chain_cert(issuer).map_err(TlsConfigError::Certificate)?;
    }
    let key = PKey::private_key_from_pem_passphrase(&identity.key_pem, b"").map_err(TlsConfigError::Key)?;
    builder.set_private_key(&key).map_err(TlsConfigError::Key)?;
    builder.check_private_key().map_err(TlsConfigError::Key)
}

/// The key of the peer of a connection, if a trusted CA vouches for it.
pub fn host_key(ssl: &SslRef) -> Option<HostKey> {
    let chain = ssl.verified_chain().filter(|_| ssl.verify_result() == X509VerifyResult::OK)?;
    let digest =
        |it: &X509Ref| Some(CertificateFingerprint(sha256(&it.public_key().ok()?.public_key_to_der().ok()?)));
    // A certificate that is trusted by itself is its own issuer.
    Some(HostKey { own: digest(chain.get(0)?)?, issuer: digest(chain.get(1).or(chain.get(0))?)? })
}

pub fn fingerprint(certificate: &X509Ref) -> Result<CertificateFingerprint, ErrorStack> {
    let digest = certificate.digest(MessageDigest::sha256())?;
    let mut bytes = [0; 32];
    bytes.copy_from_slice(&digest);
    Ok(CertificateFingerprint(bytes))
}

fn listed(fingerprints: &BTreeSet<CertificateFingerprint>) -> String {
    let texts: Vec<String> = fingerprints.iter().map(ToString::to_string).collect();
    texts.join(" or ")
}
