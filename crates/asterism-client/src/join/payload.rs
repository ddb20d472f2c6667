//! The files that the holder of a join token receives.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use asterism_file::{Existing, Readers};
use asterism_model::{HostPort, Name, NodeId};
use asterism_pki::{Authority, CLUSTER_KEY, Issued, Subject};
use serde::{Deserialize, Serialize};

/// What all nodes get from the CA's directory. `ovsdb-ca.pem` is optional.
pub const SHARED_FILES: [&str; 5] = ["ca.pem", CLUSTER_KEY, "ovsdb.pem", "ovsdb.key", "ovsdb-ca.pem"];

#[derive(Serialize, Deserialize)]
pub struct Payload {
    pub cluster: Name,
    /// `None` for an admin.
    pub node: Option<NodeId>,
    /// The content of each file, by its name.
    pub files: BTreeMap<String, String>,
}

impl Payload {
    pub fn add(&mut self, name: &str, Issued { certificate_pem, key_pem }: Issued) {
        self.files.extend([(format!("{name}.pem"), certificate_pem), (format!("{name}.key"), key_pem)]);
    }

    /// The [`SHARED_FILES`] of this payload, and a new certificate for a node.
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
        let (shown, probe) = (dir.display(), dir.join("probe"));
        let entries = fs::create_dir_all(dir).and_then(|()| fs::read_dir(dir));
        ensure!(
            entries.with_context(|| format!("creating {shown}"))?.next().is_none(),
            "{shown} is not empty, and keys are never overwritten; move its files away"
        );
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
