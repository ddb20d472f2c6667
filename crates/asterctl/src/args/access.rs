//! Options for connecting to a pool's XAPI: addresses, credentials and trusted certificates.

use std::path::PathBuf;

use anyhow::Result;
use asterism_api::v1::{self, xapi_trust::By};
use asterism_model::{CertificateFingerprint, XapiAddress, chain};
use asterism_pki::{Certificate, files};
use clap::Args;

use super::password;
use crate::exit::usage;

/// The default user, which exists in every pool.
const DEFAULT_USER: &str = "root";
/// The heading of these options in the help.
const HEADING: &str = "XAPI";

#[derive(Debug, Clone, Default, Args)]
pub struct AccessArgs {
    /// XAPI address, https://HOST or https://HOST:PORT; for a new pool, that of its master. Repeat for more
    /// addresses
    #[arg(long = "xapi", value_name = "ADDRESS", help_heading = HEADING)]
    addresses: Vec<XapiAddress>,

    /// XAPI user [default for a new pool: root]
    #[arg(long, help_heading = HEADING)]
    user: Option<String>,

    /// File with the password in its first line [default: ASTERISM_XAPI_PASSWORD, or a prompt]
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    password_file: Option<PathBuf>,

    /// Trust hosts whose certificates this CA signed, PEM
    #[arg(long, value_name = "FILE", conflicts_with_all = ["fingerprints", "trust_on_first_use"], help_heading = HEADING)]
    xapi_ca: Option<PathBuf>,

    /// Trust the host certificate with this SHA-256 fingerprint. Repeat for more certificates
    #[arg(long = "fingerprint", value_name = "HEX", conflicts_with = "trust_on_first_use", help_heading = HEADING)]
    fingerprints: Vec<CertificateFingerprint>,

    /// Trust the certificates that the hosts present now, without verification
    #[arg(long, help_heading = HEADING)]
    trust_on_first_use: bool,
}

impl AccessArgs {
    pub fn is_given(&self) -> bool {
        !self.addresses.is_empty()
    }

    pub fn trust_on_first_use(&self) -> bool {
        self.trust_on_first_use
    }

    /// Whether any of these options is given.
    pub fn is_any_given(&self) -> bool {
        self.is_given()
            || self.user.is_some()
            || self.password_file.is_some()
            || self.xapi_ca.is_some()
            || !self.fingerprints.is_empty()
            || self.trust_on_first_use
    }

    /// The complete connection settings, for a pool that is not added yet.
    ///
    /// # Errors
    /// A required option is missing, or a file can't be read.
    pub fn to_proto(&self) -> Result<v1::XapiAccess> {
        let Some(first) = self.addresses.first() else {
            return Err(usage("no address; use --xapi https://HOST with the pool's master"));
        };
        let Some(trust) = self.trust()? else {
            return Err(usage(format!(
                "the pool's certificate can't be verified; use --xapi-ca FILE, --fingerprint HEX or \
                --trust-on-first-use; `openssl x509 -in /etc/xensource/xapi-ssl.pem -noout -fingerprint -sha256` on \
                {} prints its fingerprint",
                first.authority()
            )));
        };
        let user = self.user.clone().unwrap_or_else(|| DEFAULT_USER.to_owned());
        let password = password::get(self.password_file.as_deref(), &user, first)?;
        Ok(v1::XapiAccess {
            addresses: self.addresses(),
            user,
            password: Some(v1::Secret { text: password }),
            trust: Some(trust),
        })
    }

    /// The settings to change. The password is included only if a password file is given or `asks` is set.
    ///
    /// # Errors
    /// A file can't be read, or no password is available.
    pub fn change(&self, pool: &str, asks: bool) -> Result<v1::XapiAccess> {
        let password = match &self.password_file {
            Some(file) => Some(password::from_file(file)?),
            None if asks => {
                let user = self.user.as_deref().unwrap_or("the pool's user");
                Some(password::get(None, user, &pool)?)
            }
            None => None,
        };
        Ok(v1::XapiAccess {
            addresses: self.addresses(),
            user: self.user.clone().unwrap_or_default(),
            password: password.map(|text| v1::Secret { text }),
            trust: self.trust()?,
        })
    }

    fn addresses(&self) -> Vec<String> {
        self.addresses.iter().map(ToString::to_string).collect()
    }

    fn trust(&self) -> Result<Option<v1::XapiTrust>> {
        let by = if let Some(file) = &self.xapi_ca {
            let authorities = files::read_certificates(file);
            let authorities = authorities.map_err(|error| usage(format!("--xapi-ca: {}", chain(&error))))?;
            By::AuthorityPem(authorities.iter().map(Certificate::to_pem).collect())
        } else if self.trust_on_first_use {
            By::FirstUse(v1::TrustOnFirstUse {})
        } else if self.fingerprints.is_empty() {
            return Ok(None);
        } else {
            let sha256 = self.fingerprints.iter().map(ToString::to_string).collect();
            By::Fingerprints(v1::Fingerprints { sha256 })
        };
        Ok(Some(v1::XapiTrust { by: Some(by) }))
    }
}
