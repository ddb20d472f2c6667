//! The certificates that a cluster under test starts with.

use std::{
    ffi::OsString, fs, os::unix::fs::PermissionsExt as _, path::Path, sync::LazyLock, time::UNIX_EPOCH,
};

use asterism_model::NodeId;
use asterism_pki::{InitialPki, Issued, Subject, files};

/// As `asterctl pki init` makes them for these nodes, with an admin called admin.
pub fn make(dir: &Path, ids: impl IntoIterator<Item = u64>) {
    let node = |id| Subject::Node { node: NodeId(id), addresses: vec!["127.0.0.1".to_owned()] };
    let nodes = ids.into_iter().map(node).collect();
    InitialPki { nodes, admin: "admin".parse().unwrap(), days: 90 }.make(dir, now()).unwrap();
}

/// The same files for nodes 1 to 4. All tests of a process get copies, since RSA keys take a second to make.
pub(crate) fn copy_shared(to: &Path) {
    static FILES: LazyLock<Vec<(OsString, Vec<u8>)>> = LazyLock::new(|| {
        let dir = tempfile::tempdir().unwrap();
        make(dir.path(), 1..=4);
        let files = fs::read_dir(&dir).unwrap().map(Result::unwrap);
        files.map(|file| (file.file_name(), fs::read(file.path()).unwrap())).collect()
    });
    for (name, content) in &*FILES {
        fs::write(to.join(name), content).unwrap();
        fs::set_permissions(to.join(name), fs::Permissions::from_mode(0o600)).unwrap();
    }
}

pub fn read(dir: &Path, name: &str) -> Issued {
    let read = |path| fs::read_to_string(path).unwrap();
    Issued {
        certificate_pem: read(files::certificate_path(dir, name)),
        key_pem: read(files::key_path(dir, name)),
    }
}

/// Seconds since the Unix epoch.
pub fn now() -> i64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed()
}
