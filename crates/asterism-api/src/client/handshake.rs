//! Explains a failed TLS handshake as a certificate problem with its fix.

use std::{error::Error, io};

/// A certificate that one side does not accept.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CertificateProblem {
    pub text: String,
    /// The client's own certificate is at fault, so the other controllers would refuse it too.
    pub is_own: bool,
}

/// The rustls error text, its meaning, and whether it concerns this client's certificate. Alerts come from
/// the controller; the others are this client's own verdict. HTTP/2 passes on the text of an error and drops
/// its type.
const KNOWN: [(&str, &str, bool); 13] = [
    (
        "alert: CertificateExpired",
        "the controller refuses this client's certificate: it has expired, or is not valid yet",
        true,
    ),
    ("alert: UnknownCA", "the controller refuses this client's certificate: another CA signed it", true),
    ("alert: DecryptError", "the controller refuses this client's certificate: another CA signed it", true),
    ("alert: BadCertificate", "the controller refuses this client's certificate: it is malformed", true),
    ("alert: CertificateRevoked", "the controller refuses this client's certificate: it was revoked", true),
    ("alert: CertificateUnknown", "the controller refuses this client's certificate", true),
    (
        "alert: UnsupportedCertificate",
        "the controller refuses this client's certificate: it is not for clients",
        true,
    ),
    ("peer certificate: UnknownIssuer", OTHER_AUTHORITY, false),
    ("peer certificate: BadSignature", OTHER_AUTHORITY, false),
    (
        "peer certificate: certificate expired",
        "the controller's certificate has expired, according to this machine's clock",
        false,
    ),
    (
        "peer certificate: Expired",
        "the controller's certificate has expired, according to this machine's clock",
        false,
    ),
    ("peer certificate: certificate not valid yet", NOT_YET, false),
    ("peer certificate: NotValidYet", NOT_YET, false),
];

const OTHER_AUTHORITY: &str =
    "the controller's certificate was signed by a CA that this client does not trust";
const NOT_YET: &str = "the controller's certificate is not valid yet: this machine's clock is behind, or its issuer's was ahead";

/// The certificate problem behind an error, if any. rustls reports these as `InvalidData`.
pub(super) fn certificate_problem(error: &(dyn Error + 'static)) -> Option<CertificateProblem> {
    let mut cause = Some(error);
    while let Some(error) = cause {
        let io = error.downcast_ref::<io::Error>();
        if let Some(io) = io.filter(|io| io.kind() == io::ErrorKind::InvalidData) {
            return Some(classify(&io.to_string()));
        }
        cause = error.source();
    }
    None
}

fn classify(message: &str) -> CertificateProblem {
    match KNOWN.iter().find(|(sign, ..)| message.contains(sign)) {
        Some((_, text, is_own)) => CertificateProblem { text: (*text).to_owned(), is_own: *is_own },
        None => CertificateProblem { text: format!("TLS: {message}"), is_own: false },
    }
}
