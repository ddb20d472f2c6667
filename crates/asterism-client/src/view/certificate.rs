//! The view of certificates.

use asterism_pki::{Certificate, Holder};
use schemars::JsonSchema;
use serde::Serialize;

use super::{Row, View, time, time_short};
use crate::output::table::{list, table};

generated!("certificate");

#[derive(Debug, Serialize, JsonSchema)]
pub struct CertificatesView {
    pub certificates: Vec<CertificateView>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct CertificateView {
    pub file: String,
    /// The common name.
    pub subject: String,
    /// `viewer`, `operator`, `admin`, `node 1`, `ovsdb`, `authority` or `none`.
    pub role: String,
    /// DNS names and IP addresses.
    pub names: Vec<String>,
    pub starts: String,
    pub ends: String,
    /// Whole days; negative after expiry.
    pub days_left: i64,
    pub standing: Standing,
    pub serial: String,
    /// SHA-256, hexadecimal.
    pub fingerprint: String,
}

/// Whether a certificate is valid, and whether it needs renewal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Standing {
    Valid,
    #[strum(to_string = "expires soon")]
    EndsSoon,
    /// Expired, or not valid yet.
    #[strum(to_string = "not valid")]
    NotValid,
}

impl CertificateView {
    /// `now` in seconds since the Unix epoch.
    pub fn new(file: String, certificate: &Certificate, now: i64) -> Self {
        let role = match certificate.holder() {
            Holder::Node(node) => format!("node {}", node.0),
            Holder::Caller { role, .. } => role.to_string(),
            Holder::Ovsdb => "ovsdb".to_owned(),
            Holder::Host { .. } => "host".to_owned(),
            Holder::Authority => "authority".to_owned(),
            Holder::Other => "none".to_owned(),
        };
        let standing = match (certificate.is_valid_at(now), certificate.ends_soon(now)) {
            (false, _) => Standing::NotValid,
            (true, true) => Standing::EndsSoon,
            (true, false) => Standing::Valid,
        };
        let moment = |seconds: i64| time(u64::try_from(seconds).unwrap_or(0).saturating_mul(1000));
        Self {
            file,
            subject: certificate.common_name().to_owned(),
            role,
            names: certificate.names().to_vec(),
            starts: moment(certificate.starts()),
            ends: moment(certificate.ends()),
            days_left: certificate.days_left(now),
            standing,
            serial: certificate.serial(),
            fingerprint: certificate.fingerprint(),
        }
    }

    fn row(&self) -> Vec<String> {
        vec![
            self.file.clone(),
            self.subject.clone(),
            self.role.clone(),
            self.names.join(", "),
            time_short(&self.ends),
            self.days_left.to_string(),
            self.standing.to_string(),
        ]
    }
}

impl View for CertificatesView {
    const KIND: &'static str = "Certificates";

    fn text(&self) -> String {
        let rows: Vec<Vec<String>> = self.certificates.iter().map(CertificateView::row).collect();
        table(&["FILE", "SUBJECT", "ROLE", "NAMES", "EXPIRES", "DAYS", "STATUS"], &rows)
    }
}

/// How many digits of a key's id are shown, and are enough to name the key.
pub const KEY_DIGITS: usize = 12;

impl Row for KnownCertificateView {
    const COLUMNS: &'static [&'static str] = &["NAME", "ROLE", "KEY", "VALID FROM", "EXPIRES", "STATUS"];

    fn cells(&self) -> Vec<String> {
        vec![
            self.name.clone(),
            self.role.clone(),
            self.key_id.chars().take(KEY_DIGITS).collect(),
            time_short(&self.starts),
            time_short(&self.ends),
            if self.is_revoked { "revoked" } else { "valid" }.into(),
        ]
    }
}

impl View for KnownCertificateView {
    const KIND: &'static str = "KnownCertificate";

    fn text(&self) -> String {
        list(std::slice::from_ref(self))
    }
}
