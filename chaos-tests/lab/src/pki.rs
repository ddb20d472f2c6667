//! Certificates of a laboratory: one authority for the controllers' mutual TLS, one for the hosts' OVSDB.
//!
//! Keys are generated at each start and stay on the sandbox's tmpfs, so none outlives a run.

use std::{
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use asterism_pki::{PkiError, Subject};

use crate::{
    error::{LabError, Result},
    files,
};

/// Files of one identity, PEM.
#[derive(Clone, Debug)]
pub struct Identity {
    pub ca: PathBuf,
    pub cert: PathBuf,
    pub key: PathBuf,
}

/// A certificate authority with its files in one directory.
pub struct Authority {
    dir: PathBuf,
    authority: asterism_pki::Authority,
    keys: Keys,
}

/// Which kind of keys an authority and its certificates have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    /// P-256: quick to make; for the controllers' own gRPC.
    Ecdsa,
    /// RSA: what cipher suites with RSA key exchange need; for OVSDB.
    Rsa,
}

impl Authority {
    /// Creates an authority and writes its `ca.pem` into `dir`.
    ///
    /// # Errors
    /// When keys cannot be created or files not be written.
    pub fn create(dir: &Path, name: &str, keys: Keys) -> Result<Self> {
        files::create_dir(dir)?;
        let authority = asterism_pki::Authority::create_timeless(name, keys.kind())
            .map_err(failed("creating the authority"))?;
        files::write(&dir.join("ca.pem"), authority.certificate_pem())?;
        Ok(Self { dir: dir.to_owned(), authority, keys })
    }

    /// Creates a certificate for server and client use and writes it as `<file>.pem` and `<file>.key`.
    ///
    /// # Errors
    /// When keys cannot be created or files not be written.
    pub fn issue(&self, file: &str, names: &[String], addresses: &[Ipv4Addr]) -> Result<Identity> {
        let addresses = addresses.iter().map(Ipv4Addr::to_string);
        let subject = Subject::Other {
            name: names.first().map_or(file, String::as_str).to_owned(),
            names: names.iter().cloned().chain(addresses).collect(),
            keys: self.keys.kind(),
        };
        self.issue_to(file, &subject)
    }

    /// Like [`Self::issue`], for a subject that the controllers authenticate.
    ///
    /// # Errors
    /// As above.
    pub fn issue_to(&self, file: &str, subject: &Subject) -> Result<Identity> {
        let issued = self.authority.issue_timeless(subject).map_err(failed("creating a certificate"))?;
        let identity = Identity {
            ca: self.dir.join("ca.pem"),
            cert: self.dir.join(format!("{file}.pem")),
            key: self.dir.join(format!("{file}.key")),
        };
        files::write(&identity.cert, &issued.certificate_pem)?;
        files::write_secret(&identity.key, &issued.key_pem)?;
        Ok(identity)
    }
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Authority({}, {:?})", self.dir.display(), self.keys)
    }
}

impl Keys {
    fn kind(self) -> asterism_pki::Keys {
        match self {
            Self::Ecdsa => asterism_pki::Keys::Ecdsa,
            Self::Rsa => asterism_pki::Keys::RSA_FOR_TESTS,
        }
    }
}

fn failed(doing: &str) -> impl FnOnce(PkiError) -> LabError {
    let doing = doing.to_owned();
    move |source| LabError::Certificate { doing, source: Box::new(source) }
}
