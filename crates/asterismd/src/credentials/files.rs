//! The files of `[tls]`, `[ovsdb.tls]` and `[secrets]`: where they are, and what they hold.
//!
//! The content is normalised ([`asterism_pki::Chain`]). [`super::Credentials`] checks that the files match.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use asterism_ovsdb::{Identity, TlsConfig as OvsdbTls, Trust};
use asterism_pki::{Certificate, PkiError, files};

use crate::{pools::HostIdentity, secrets::Keyring};

/// The absolute paths of the files.
#[derive(Debug, Clone)]
pub struct CredentialFiles {
    pub ca: PathBuf,
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub hosts: Option<HostFiles>,
    /// The cluster's keys for secrets.
    pub secrets: Option<PathBuf>,
}

/// The files under `[ovsdb.tls]`.
#[derive(Debug, Clone)]
pub struct HostFiles {
    /// The CA of hosts with `ssl:` endpoints.
    pub ca: Option<PathBuf>,
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// The CA that signed our certificate.
    pub authority: PathBuf,
}

/// What the files hold.
#[derive(Clone)]
pub struct CredentialTexts {
    pub tls: TlsTexts,
    pub(super) hosts: Option<HostTexts>,
    pub keys: Option<Keyring>,
    /// Warnings about keys that other users can read.
    pub(super) exposed: Vec<String>,
}

/// The content of the files under `[tls]`, in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct TlsTexts {
    pub ca: Vec<u8>,
    pub certificate: Vec<u8>,
    pub key: Vec<u8>,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) struct HostTexts {
    ca: Option<Vec<u8>>,
    pub(super) certificate: Vec<u8>,
    pub(super) key: Vec<u8>,
    pub(super) authority: Vec<u8>,
}

impl std::fmt::Debug for CredentialTexts {
    /// Omits the keys.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("CredentialTexts")
    }
}

impl CredentialFiles {
    /// # Errors
    /// A sentence that names the key and the file.
    pub fn read(&self) -> anyhow::Result<CredentialTexts> {
        let (certificate, key) = read_pair(["tls.cert", "tls.key"], &self.certificate, &self.key)?;
        let tls = TlsTexts { ca: read_authorities("tls.ca", &self.ca)?, certificate, key };
        let hosts = self.hosts.as_ref().map(HostFiles::read).transpose()?;
        let keys =
            self.secrets.as_ref().map(|file| Keyring::read(file).context("secrets.key")).transpose()?;
        Ok(CredentialTexts { tls, hosts, keys, exposed: self.exposed() })
    }

    /// For compatibility, these keys are accepted with any file mode. A cluster key that others can read is
    /// refused.
    fn exposed(&self) -> Vec<String> {
        let hosts = self.hosts.as_ref().map(|hosts| ("ovsdb.tls.key", &hosts.key));
        let keys = [("tls.key", &self.key)].into_iter().chain(hosts);
        let exposed = keys.filter_map(|(key, path)| match files::require_private(path) {
            Err(error @ PkiError::Exposed { .. }) => Some(format!("{key}: {error}")),
            // A missing file was reported when it was read.
            Ok(()) | Err(_) => None,
        });
        exposed.collect()
    }
}

impl HostFiles {
    fn read(&self) -> anyhow::Result<HostTexts> {
        let names = ["ovsdb.tls.cert", "ovsdb.tls.key"];
        let (certificate, key) = read_pair(names, &self.certificate, &self.key)?;
        let ca = self.ca.as_ref().map(|ca| read_authorities("ovsdb.tls.ca", ca)).transpose()?;
        let authority = read_authorities("ovsdb.tls.authority", &self.authority)?;
        Ok(HostTexts { ca, certificate, key, authority })
    }
}

impl CredentialTexts {
    /// For sessions with hosts of static pools.
    pub fn static_hosts(&self) -> Option<OvsdbTls> {
        let hosts = self.hosts.as_ref()?;
        let trust = Trust::Authority { pem: hosts.ca.clone()? };
        Some(OvsdbTls { trust, identity: Some(hosts.identity()), required_name: None })
    }

    /// This node's client certificate for hosts of XCP-ng pools. Its CA is installed in these pools.
    ///
    /// # Errors
    /// Certificate and authority don't belong together.
    pub fn identity(&self) -> anyhow::Result<Option<HostIdentity>> {
        let Some(hosts) = &self.hosts else { return Ok(None) };
        let identity = HostIdentity::new(hosts.identity(), &hosts.authority);
        let expected = "ovsdb.tls.authority: expected the CA that signed ovsdb.tls.cert";
        identity.map(Some).context(expected)
    }
}

impl HostTexts {
    fn identity(&self) -> Identity {
        Identity { certificate_pem: self.certificate.clone(), key_pem: self.key.clone() }
    }
}

/// The key selects the leaf certificate in the file.
fn read_pair(names: [&str; 2], certificate: &Path, key: &Path) -> anyhow::Result<(Vec<u8>, Vec<u8>)> {
    let [certificate_name, key_name] = names.map(str::to_owned);
    let key = files::read_key(key).context(key_name)?;
    let chain = files::read_chain(certificate, Some(&key)).context(certificate_name)?;
    Ok((chain.to_pem().into(), key.to_pem().into()))
}

fn read_authorities(name: &str, path: &Path) -> anyhow::Result<Vec<u8>> {
    let certificates = files::read_certificates(path).with_context(|| name.to_owned())?;
    Ok(certificates.iter().map(Certificate::to_pem).collect::<String>().into())
}
