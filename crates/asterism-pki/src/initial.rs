//! All that a cluster starts with: its authority, its nodes' certificates, an admin's, the hosts' CA with
//! the certificate toward hosts, and the key that seals pools' passwords.

use std::path::Path;

use asterism_model::{AccessRole, Name, hex};
use openssl::{rand::rand_bytes, sha::sha256};

use crate::{Authority, HostCa, Keys, PkiError, Subject, files};

/// The file of the key that seals pools' passwords.
pub const CLUSTER_KEY: &str = "cluster.key";
/// The length of a cluster key.
const CLUSTER_KEY_BYTES: usize = 32;

/// What to make.
#[derive(Debug, Clone)]
pub struct InitialPki {
    pub nodes: Vec<Subject>,
    pub admin: Name,
    /// How long the authority and these certificates last.
    pub days: i64,
}

impl InitialPki {
    /// Creates all files in a directory, and returns the certificates' names; `now` is Unix time in seconds.
    ///
    /// # Errors
    /// Some of it is there already, or can't be made; then nothing was written, unless the disk failed.
    pub fn make(&self, dir: &Path, now: i64) -> Result<Vec<String>, PkiError> {
        let admin = Subject::Caller { name: self.admin.clone(), role: AccessRole::Admin };
        let subjects: Vec<&Subject> = self.nodes.iter().chain([&admin]).collect();
        let mut names = vec![files::AUTHORITY.to_owned()];
        names.extend(subjects.iter().map(|subject| subject.common_name()));
        names.extend([Subject::Ovsdb.common_name(), files::OVSDB_AUTHORITY.to_owned()]);
        require_free(dir, &names)?;
        let authority = Authority::create("Asterism authority", Keys::Ecdsa, now, self.days)?;
        let issue = |subject: &&Subject| authority.issue(subject, now, self.days);
        let mut issued = subjects.iter().map(issue).collect::<Result<Vec<_>, _>>()?;
        let HostCa { authority: for_hosts, ovsdb } = HostCa::create(now, self.days)?;
        issued.extend([ovsdb, for_hosts]);
        let key = cluster_key()?;
        files::write_authority(dir, &authority)?;
        for (name, pair) in names.iter().skip(1).zip(&issued) {
            files::write_pair(dir, name, pair)?;
        }
        files::write_secret(&dir.join(CLUSTER_KEY), &key)?;
        Ok(names)
    }
}

fn require_free(dir: &Path, names: &[String]) -> Result<(), PkiError> {
    for (place, name) in names.iter().enumerate() {
        if names[..place].contains(name) {
            return Err(PkiError::Twice { name: name.clone() });
        }
    }
    let pairs =
        names.iter().flat_map(|name| [files::certificate_path(dir, name), files::key_path(dir, name)]);
    match pairs.chain([dir.join(CLUSTER_KEY)]).find(|path| path.exists()) {
        Some(path) => Err(PkiError::Exists { path }),
        None => Ok(()),
    }
}

/// Names a cluster key without revealing it.
pub fn cluster_key_id(key: &[u8]) -> String {
    hex::encode(&sha256(key)[..4])
}

/// The content of a new [`CLUSTER_KEY`].
///
/// # Errors
/// OpenSSL has no randomness.
pub fn cluster_key() -> Result<String, PkiError> {
    let mut key = [0; CLUSTER_KEY_BYTES];
    rand_bytes(&mut key)
        .map_err(|source| PkiError::OpenSsl { doing: "generating the cluster's key", source })?;
    Ok(hex::encode(&key) + "\n")
}
