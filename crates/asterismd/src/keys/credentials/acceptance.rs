//! Checks this node's certificate with the same code that its peers use.

use std::{sync::Arc, time::Duration};

use anyhow::Context as _;
use asterism_client::time::second_text;
use asterism_pki::Certificate;
use tokio_rustls::rustls::{
    CertificateError, Error, RootCertStore,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier as _},
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _},
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
};

use super::TlsTexts;

/// The algorithms of TLS between controllers and their clients.
#[expect(deprecated, reason = "tonic uses ring too; it lacks only post-quantum key exchange")]
pub(super) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// The trusted CAs.
pub(super) fn roots(ca: &[u8]) -> anyhow::Result<Arc<RootCertStore>> {
    let mut roots = RootCertStore::empty();
    for authority in CertificateDer::pem_slice_iter(ca) {
        let authority = authority.context("tls.ca: it can't be read")?;
        roots.add(authority).context("tls.ca: it is not a CA certificate")?;
    }
    Ok(roots.into())
}

/// The verifier of client certificates.
pub(super) fn client_verifier(roots: Arc<RootCertStore>) -> anyhow::Result<Arc<dyn ClientCertVerifier>> {
    WebPkiClientVerifier::builder_with_provider(roots, provider())
        .build()
        .context("tls.ca: it can't be trusted")
}

/// Verifies the node's certificate both as a client and as a server, at `now` (seconds since the Unix epoch).
///
/// # Errors
/// The reason for the rejection, and the remedy.
#[expect(clippy::wildcard_enum_match_arm, reason = "other errors keep the library's text")]
pub(super) fn require_accepted(tls: &TlsTexts, own: &Certificate, now: i64) -> Result<(), String> {
    let refused = match verify(tls, now) {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(refused)) => refused,
        Err(error) => return Err(format!("{error:#}")),
    };
    let why = match &refused {
        Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. }) => {
            format!("it expired at {}; create another with `asterctl pki renew`", second_text(own.ends()))
        }
        Error::InvalidCertificate(
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. },
        ) => format!("it is not valid before {}; check this machine's clock, and that of its issuer", second_text(own.starts())),
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            "the CA that signed it is not in tls.ca; expected it there, and intermediate certificates in tls.cert".to_owned()
        }
        _ => refused.to_string(),
    };
    Err(format!("tls.cert: no other controller accepts it: {why}"))
}

fn verify(tls: &TlsTexts, now: i64) -> anyhow::Result<Result<(), Error>> {
    let roots = roots(&tls.ca)?;
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&tls.certificate).collect();
    let chain = chain.context("tls.cert: it can't be read")?;
    let (own, between) = chain.split_first().context("tls.cert: it contains no certificate")?;
    let now = UnixTime::since_unix_epoch(Duration::from_secs(u64::try_from(now).unwrap_or_default()));
    if let Err(refused) = client_verifier(roots.clone())?.verify_client_cert(own, between, now) {
        return Ok(Err(refused));
    }
    let verifier = WebPkiServerVerifier::builder_with_provider(roots, provider()).build()?;
    let name = ServerName::try_from(asterism_pki::NODE).context("the name of all nodes")?;
    Ok(verifier.verify_server_cert(own, between, &name, &[], now).map(drop))
}
