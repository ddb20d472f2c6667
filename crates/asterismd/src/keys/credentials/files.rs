//! The files of `[tls]`, `[ovsdb.tls]` and `[secrets]`: where they are, and what they hold.
//!
//! The content is normalised ([`asterism_pki::Chain`]). [`super::Credentials`] checks that the files match.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use asterism_file::{Existing, Readers};
use asterism_ovsdb::{Identity, TlsConfig as OvsdbTls, Trust};
use asterism_pki::{Certificate, Chain, PkiError, files};

use super::HostIdentity;
use crate::keys::secrets::Keyring;

/// The absolute paths of the files.
#[derive(Debug, Clone)]
pub struct CredentialFiles {
    pub ca: PathBuf,
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub hosts: Option<HostFiles>,
    /// The cluster's keys for secrets.
    pub secrets: Option<PathBuf>,
    /// Longer-lived certificates from `asterctl pki extend`. They are in the data directory, because the
    /// daemon can't write its configuration.
    pub extended: PathBuf,
}

/// The files under `[ovsdb.tls]`.
#[derive(Debug, Clone)]
pub struct HostFiles {
    /// The CA of hosts with `ssl:` endpoints.
    pub ca: Option<PathBuf>,
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// The CA that signed our certificate, unless the file of that has it.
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
        self.read_with(Vec::new())
    }

    /// Keeps the offered certificates that outlast this node's. Returns those that it now has, by
    /// configuration key.
    ///
    /// # Errors
    /// A file can't be read or written.
    pub fn extend(&self, offered: Vec<Certificate>) -> anyhow::Result<Vec<(&'static str, Certificate)>> {
        let (old, new) = (self.read()?, self.read_with(offered)?);
        let for_hosts = new.hosts.as_ref().map(|hosts| ("ovsdb.tls.cert", &hosts.certificate));
        let mut own = Vec::new();
        for (key, pem) in [("tls.cert", &new.tls.certificate)].into_iter().chain(for_hosts) {
            own.push((key, Certificate::from_pem(key, pem)?));
        }
        if (old.tls, old.hosts) != (new.tls, new.hosts) {
            let pem = String::from_iter(own.iter().map(|(_, certificate)| certificate.to_pem()));
            asterism_file::write(&self.extended, pem.as_bytes(), Readers::All, Existing::Replace)
                .with_context(|| format!("writing {}", self.extended.display()))?;
        }
        Ok(own)
    }

    fn read_with(&self, mut extended: Vec<Certificate>) -> anyhow::Result<CredentialTexts> {
        // Without a usable file, the configured certificates apply, and their expiry raises the alarm.
        extended.extend(files::read_certificates(&self.extended).unwrap_or_default());
        let ca = files::read_certificates(&self.ca).context("tls.ca")?;
        let (chain, key) = read_pair("tls", &self.certificate, &self.key, &extended, &ca)?;
        let tls = TlsTexts { ca: to_pem(&ca), certificate: chain.to_pem().into(), key };
        let hosts = self.hosts.as_ref().map(|hosts| hosts.read(&extended)).transpose()?;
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
    fn read(&self, extended: &[Certificate]) -> anyhow::Result<HostTexts> {
        let mut authority = files::read_certificates(&self.authority).context("ovsdb.tls.authority")?;
        let (mut chain, key) = read_pair("ovsdb.tls", &self.certificate, &self.key, extended, &authority)?;
        authority.extend(chain.take_roots());
        let certificate = chain.to_pem().into();
        let ca = self.ca.as_deref().map(files::read_certificates).transpose().context("ovsdb.tls.ca")?;
        Ok(HostTexts { ca: ca.as_deref().map(to_pem), certificate, key, authority: to_pem(&authority) })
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
fn read_pair(
    section: &str,
    certificate: &Path,
    key: &Path,
    extended: &[Certificate],
    authorities: &[Certificate],
) -> anyhow::Result<(Chain, Vec<u8>)> {
    let key = files::read_key(key).with_context(|| format!("{section}.key"))?;
    let mut chain = files::read_chain(certificate, Some(&key)).with_context(|| format!("{section}.cert"))?;
    chain.extend(extended, authorities);
    Ok((chain, key.to_pem().into()))
}

fn to_pem(certificates: &[Certificate]) -> Vec<u8> {
    certificates.iter().map(Certificate::to_pem).collect::<String>().into()
}
