//! The files that the holder of a join token receives.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use asterism_file::{Existing, Readers};
use asterism_model::{HostPort, Name, NodeId, hex};
use asterism_pki::{Authority, CLUSTER_KEY, Issued, PkiError, Subject, cluster_key_id, files};
use serde::{Deserialize, Serialize};

/// What all nodes get from the CA's directory. `ovsdb-ca.pem` is optional.
const SHARED_FILES: [&str; 5] = ["ca.pem", CLUSTER_KEY, "ovsdb.pem", "ovsdb.key", "ovsdb-ca.pem"];

#[derive(Serialize, Deserialize)]
pub struct Payload {
    pub cluster: Name,
    /// `None` for a person.
    pub node: Option<NodeId>,
    /// The content of each file, by its name.
    pub files: BTreeMap<String, String>,
}

impl Payload {
    /// The files that all nodes get from the CA's directory, and the keys of the CAs if they are wanted.
    pub fn read(cluster: Name, dir: &Path, with_ca_keys: bool) -> Result<Self, PkiError> {
        let mut files = BTreeMap::new();
        let keys = ["ca.key", "ovsdb-ca.key"].into_iter().filter(|_| with_ca_keys);
        for name in SHARED_FILES.into_iter().chain(keys) {
            let path = dir.join(name);
            if path.exists() || !name.starts_with(files::OVSDB_AUTHORITY) {
                let text = fs::read_to_string(&path);
                files.insert(
                    name.into(),
                    text.map_err(|source| PkiError::Io { doing: "reading", path, source })?,
                );
            }
        }
        Ok(Self { cluster, node: None, files })
    }

    pub fn has_cluster_key(&self, id: &str) -> bool {
        let words = self
            .files
            .get(CLUSTER_KEY)
            .into_iter()
            .flat_map(|it| it.split(|it: char| !it.is_ascii_hexdigit()));
        words.filter_map(hex::decode).any(|key| cluster_key_id(&key) == id)
    }

    pub fn pair(&self, name: &str) -> Result<Issued> {
        let [certificate, key] =
            ["pem", "key"].map(|kind| self.files.get(&format!("{name}.{kind}")).cloned());
        let (certificate_pem, key_pem) =
            certificate.zip(key).with_context(|| format!("the token has no certificate for {name}"))?;
        Ok(Issued { certificate_pem, key_pem })
    }

    pub fn add(&mut self, name: &str, Issued { certificate_pem, key_pem }: Issued) {
        self.files.extend([(format!("{name}.pem"), certificate_pem), (format!("{name}.key"), key_pem)]);
    }

    /// The shared files of this payload, and a new certificate for a node.
    pub fn for_node(
        &self,
        authority: &Authority,
        node: NodeId,
        address: &HostPort,
        now: i64,
    ) -> Result<Self> {
        let mut payload = Self { cluster: self.cluster.clone(), node: Some(node), files: self.files.clone() };
        payload.files.retain(|name, _| SHARED_FILES.contains(&name.as_str()));
        let subject = Subject::Node { node, addresses: vec![address.host().to_string()] };
        payload.add(&subject.common_name(), authority.issue(&subject, now, authority.days_left(now))?);
        Ok(payload)
    }

    /// Creates the directory for a payload, and checks it. Call this before the token is used up.
    pub fn prepare(dir: &Path) -> Result<()> {
        Self::require_writable(dir)?;
        ensure!(
            fs::read_dir(dir)?.next().is_none(),
            "{} is not empty, and keys are never overwritten; move its files away",
            dir.display()
        );
        Ok(())
    }

    /// Like [`Self::prepare`], for a directory that may have files.
    pub fn require_writable(dir: &Path) -> Result<()> {
        let (shown, probe) = (dir.display(), dir.join("probe"));
        fs::create_dir_all(dir).with_context(|| format!("creating {shown}"))?;
        asterism_file::write(&probe, &vec![0; super::MAX_PAYLOAD], Readers::Owner, Existing::Refuse)
            .and_then(|()| fs::remove_file(&probe))
            .with_context(|| format!("writing in {shown}"))
    }

    /// Writes the files, for their owner only, and returns their paths.
    pub fn unpack(&self, dir: &Path) -> Result<Vec<PathBuf>> {
        let write = |(name, text): (&String, &String)| {
            let path = dir.join(Path::new(name).file_name().context("a file of the token has no name")?);
            asterism_file::write(&path, text.as_bytes(), Readers::Owner, Existing::Refuse)
                .with_context(|| format!("writing {}", path.display()))?;
            Ok(path)
        };
        self.files.iter().map(write).collect()
    }
}
