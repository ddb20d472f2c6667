//! The certificates that a cluster under test starts with.

use std::{
    env,
    fs::{self, File},
    path::Path,
    process,
    time::UNIX_EPOCH,
};

use asterism_model::NodeId;
use asterism_pki::{InitialPki, Issued, Subject, files};

/// As `asterctl pki init` makes them for these nodes, with an admin called admin.
pub fn make(dir: &Path, ids: impl IntoIterator<Item = u64>) {
    let node = |id| Subject::Node { node: NodeId(id), addresses: vec!["127.0.0.1".to_owned()] };
    let nodes = ids.into_iter().map(node).collect();
    InitialPki { nodes, admin: "admin".parse().unwrap(), days: 90 }.make(dir, now()).unwrap();
}

/// The same files for nodes 1 to 4. All tests of a run get copies, since RSA keys take a second to make.
pub(crate) fn copy_shared(to: &Path) {
    // nextest starts a process for each test.
    let run = env::var("NEXTEST_RUN_ID").unwrap_or_else(|_| format!("{}-{}", process::id(), now() / 3600));
    let cache = crate::profile_dir().join("test-certificates");
    fs::create_dir_all(&cache).unwrap();
    let lock = File::open(&cache).unwrap();
    lock.lock().unwrap();
    let shared = cache.join(run);
    if !shared.exists() {
        make(&shared, 1..=4);
    }
    for file in fs::read_dir(shared).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), to.join(file.file_name())).unwrap();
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
