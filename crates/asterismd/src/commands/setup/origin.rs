//! What `asterismd init` starts from: new keys, or a backup and the keys of its cluster.

use std::{fs, path::Path};

use anyhow::{Context as _, Result};
use asterism_api::client::RestoreBackup;
use asterism_client::join::Payload;
use asterism_model::{ClusterId, Name, backup::Backup};
use asterism_pki::{AUTHORITY_DAYS, Authority, CLUSTER_KEY, HostCa, Keys, Subject, files};

use crate::base::clock::Clock;

pub struct Origin {
    pub(super) id: ClusterId,
    pub(super) authority: Authority,
    /// The files for the admin.
    pub(super) all: Payload,
    pub(super) first_node: u64,
    pub(super) backup: Option<RestoreBackup>,
    /// The last paragraph of the command's output.
    pub(super) advice: String,
}

impl Origin {
    pub fn create(cluster: Name) -> Result<Self> {
        let now = Clock::start().seconds();
        let mut all = Payload {
            cluster,
            node: None,
            files: [(CLUSTER_KEY.into(), asterism_pki::cluster_key()?)].into(),
        };
        let authority = Authority::create("Asterism authority", Keys::Ecdsa, now, AUTHORITY_DAYS)?;
        let for_hosts = HostCa::create(now, AUTHORITY_DAYS)?;
        all.add(files::AUTHORITY, authority.pair());
        all.add(files::OVSDB_AUTHORITY, for_hosts.authority);
        all.add(&Subject::Ovsdb.common_name(), for_hosts.ovsdb);
        let advice = "Nothing but this last token gives access to the cluster.\n".into();
        Ok(Self { id: ClusterId(rand::random()), authority, all, first_node: 1, backup: None, advice })
    }

    /// The CAs stay, since hosts trust them.
    pub fn restore(file: &Path, dir: &Path) -> Result<Self> {
        let about_file = || format!("--restore: {}", file.display());
        let bytes = fs::read(file).with_context(about_file)?;
        let Backup { head, state } = Backup::decode(&bytes).with_context(about_file)?;
        let expected = "--dir: expected a copy of the CA's directory; without one, see \"The CA's key is lost\" in CERTIFICATES.md";
        let authority = files::open_authority(dir).context(expected)?;
        let all = Payload::read(head.cluster.name, dir, true).context(expected)?;

        // Former controllers may still run. The directory also knows those that joined after the backup.
        let membership = state.membership();
        let known = head.members.keys().chain(membership.retired()).chain(membership.invited().keys());
        let issued =
            [dir.to_owned(), dir.join("revoked")].into_iter().flat_map(fs::read_dir).flatten().flatten();
        let issued = issued
            .filter_map(|it| it.file_name().to_str()?.strip_prefix("node")?.split('.').next()?.parse().ok());
        let last = known.map(|node| node.0).chain(issued).max().unwrap_or(0);
        let first_node = last.checked_add(1).context("--restore: no higher id is left for a controller")?;

        let mut advice = format!(
            "The backup is restored. Delete {} now: it has the CA's key.\n\
            If hosts may be newer than the backup, they stay as they are until you run \
            `asterctl cluster accept-data-loss`, which first shows what would change.\n\
            Then run `asterctl verify`, and revoke the former controllers, which `asterctl pki list` names.\n",
            dir.display()
        );
        if let Some((_, secret)) = state.secrets().find(|(_, secret)| !all.has_cluster_key(&secret.key)) {
            advice += &format!(
                "Warning: the backup's secrets need the key {}, which {CLUSTER_KEY} lacks. Add it on each controller, \
                or enter the secrets again.\n",
                secret.key
            );
        }
        let backup = Some(RestoreBackup(bytes.into()));
        Ok(Self { id: head.cluster.id, authority, all, first_node, backup, advice })
    }
}
